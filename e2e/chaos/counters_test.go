package chaos

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestCountersMustBeLinearizable(t *testing.T) {
	call := func(token string, began, answered int64, value, rung int) Count {
		return Count{token, time.Unix(began, 0), time.Unix(answered, 0), value, rung}
	}
	a, unknown := call("a", 1, 4, 1, 0), Count{Token: "b", Began: time.Unix(5, 0)}
	for _, test := range []struct {
		stored, want string
		calls        []Count
	}{
		{"a b", "<nil>", []Count{a, unknown, call("", 2, 9, 0, 0), call("", 6, 7, 1, 1), call("", 8, 9, 2, 1)}},
		{"a", "<nil>", []Count{a, unknown}},
		{"b", "is not stored", []Count{a, unknown}},
		{"a", "is not stored", []Count{a, unknown, call("", 6, 7, 2, 0)}},
		{"a b b", "twice", []Count{a, unknown}},
		{"a b", "sent later", []Count{a, unknown, call("", 2, 3, 2, 0)}},
		{"a", "behind", []Count{a, call("", 5, 6, 0, 0)}},
		{"a", "behind", []Count{a, call("", 5, 6, 1, 1), call("", 7, 8, 1, 0)}},
	} {
		if got := fmt.Sprint(CheckCounter(test.calls, strings.Fields(test.stored))); !strings.Contains(got, test.want) {
			t.Errorf("%v with %q: %s, want %s", test.calls, test.stored, got, test.want)
		}
	}
}

package modules

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestHashCanBeAbbreviated(t *testing.T) {
	a, b := hashPrefix+"abcd1"+strings.Repeat("0", 59), hashPrefix+"abcd2"+strings.Repeat("0", 59)
	known := []string{a, b}
	for _, test := range []struct {
		ref, want string
		code      rpc.Code
	}{
		{a, a, ""},
		{"abcd1", a, ""},
		{hashPrefix + "abcd2", b, ""},
		{"abcd", "", rpc.InvalidRequest},
		{"abc", "", rpc.ModuleNotFound},
		{hashPrefix, "", rpc.ModuleNotFound},
		{"abcd3", "", rpc.ModuleNotFound},
		{"ABCD1", "", rpc.InvalidRequest},
		{a + "0", "", rpc.InvalidRequest},
	} {
		got, err := resolveModule(test.ref, known, nil)
		if got != test.want || rpc.CodeOf(err) != test.code {
			t.Errorf("%s is %q, %v", test.ref, got, err)
		}
	}
}

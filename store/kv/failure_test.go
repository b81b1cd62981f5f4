package kv

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// Guests see these errors. Redis repeats the arguments of a command that it doesn't know.
func TestPasswordThatAServerRepeatsIsHidden(t *testing.T) {
	err := wrap(t.Context(), parse(t, "redis://:s3cret@127.0.0.1"), errors.New("ERR unknown command 'AUTH', with args 's3cret'"))
	if text := fmt.Sprint(err, errors.Unwrap(err)); strings.Contains(text, "s3cret") || !strings.Contains(text, "AUTH") {
		t.Error(text)
	}
}

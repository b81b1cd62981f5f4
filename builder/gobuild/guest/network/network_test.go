package network

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

// A program's guard against forged requests was skipped for host names, with only a note.
func TestPoolRefusesAHostThatControlCannotCheck(t *testing.T) {
	guarded := &net.Dialer{Control: func(string, string, syscall.RawConn) error { return nil }}
	resolving := &net.Dialer{Resolver: &net.Resolver{Dial: new(net.Dialer).DialContext}}
	for _, c := range []struct {
		dialer  *net.Dialer
		address string
		want    error
	}{
		{guarded, "shop.test:443", errUnchecked},
		{guarded, "192.0.2.1:443", nil},
		{new(net.Dialer), "shop.test:443", nil},
		{resolving, "shop.test:443", errOwnResolver},
		{resolving, "192.0.2.1:443", nil},
	} {
		var trial Trial
		_, err := Dial(WithTrial(t.Context(), &trial), c.dialer, "tcp", c.address)
		if !errors.Is(err, ErrTrial) || !errors.Is(trial.Refusal, c.want) {
			t.Errorf("%s: got %v and the refusal %v", c.address, err, trial.Refusal)
		}
	}
}

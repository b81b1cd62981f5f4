package world

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// refusals counts the calls that a session has denied.
type refusals struct {
	capability.Observer

	count int
}

func (*refusals) Calling(ctx context.Context, _, _ string) context.Context { return ctx }

func (*refusals) Called(context.Context, string, string, string, capability.Status, time.Duration) {}

func (r *refusals) Denied(capability.Caller, string, string, *capability.Error) { r.count++ }

func TestGuestMayUseTCPOnlyWhileItHasTheGrant(t *testing.T) {
	c := Call{Access: &Access{}, Context: t.Context()}
	if c.mayUseTCP() {
		t.Error("a guest without a session may use TCP")
	}
	var denied refusals
	c.Session = capability.NewSession(capability.Caller{}, nil, nil, &denied)
	grant := func(id, providerType, permission string) []*capability.Grant {
		return []*capability.Grant{{CapabilityId: id, ProviderType: providerType, Permissions: []string{permission}}}
	}
	for _, step := range []struct {
		name   string
		grants []*capability.Grant
		want   bool
	}{
		{"no grant", nil, false},
		{"a grant for keys", grant("kv", capability.TypeKV, "kv:read"), false},
		{"the grant", grant(tcpCapability, capability.TypeTCP, "tcp:connect:example.com:5432"), true},
		{"a revoked grant", nil, false},
	} {
		c.Session.SetGrants(step.grants)
		if got := c.mayUseTCP(); got != step.want {
			t.Errorf("with %s, mayUseTCP reports %t", step.name, got)
		}
	}
	if denied.count != 3 {
		t.Errorf("the guest's owner learns of %d refusals, want 3", denied.count)
	}
}

func TestDependencyMayNotListenOnASocketOfItsGuest(t *testing.T) {
	guest, s := &Guest{}, &Socket{process: &Process{}, state: bound}
	if err := s.StartListen(Call{Guest: guest, Access: &Access{}}); !errors.Is(err, errAccessDenied) {
		t.Errorf("the dependency gets %v", err)
	}
	if err := s.StartListen(Call{Guest: guest, Access: &guest.Granted}); err != nil {
		t.Errorf("the guest gets %v", err)
	}
}

func TestConnectionsWithinAGuestCountAgainstItsLimit(t *testing.T) {
	p := &Process{guest: &Guest{}, sockets: maxSockets}
	client, listener := &Socket{process: p, local: netip.MustParseAddrPort("127.0.0.1:2")}, &Socket{process: p}
	err := client.connectTo(listener, netip.MustParseAddrPort("127.0.0.1:1"))
	if !errors.Is(err, errTooManySockets) || len(listener.pending) > 0 {
		t.Errorf("got %v, and %d connections", err, len(listener.pending))
	}
}

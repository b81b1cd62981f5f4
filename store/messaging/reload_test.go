package messaging

import (
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"
)

// NATS checks every client again when routes change, also those that are still connecting. Run with
// -race, this test finds an admission check that reads what such a client is still sending.
func TestRoutesChangeWhileClientsConnect(t *testing.T) {
	s := start(t, Config{ServerName: "a"})
	peer := start(t, Config{ServerName: "b"})

	const clients = 300
	var connecting atomic.Int32
	connecting.Store(2)
	var g errgroup.Group
	g.Go(func() error {
		defer connecting.Add(-1)
		for range clients {
			c, err := Open(t.Context(), ConnConfig{Dial: s.Dial, OfNode: true})
			if err != nil {
				return err
			}
			c.Close()
		}
		return nil
	})
	g.Go(func() error {
		defer connecting.Add(-1)
		for range clients {
			nc, err := nats.Connect("nats://"+s.ClientAddr(), nats.Token("anything"))
			if err != nil {
				return err
			}
			nc.Close()
		}
		return nil
	})
	for routes := []string(nil); connecting.Load() > 0; {
		if routes = append(routes, peer.RouteAddr()); len(routes) > 1 {
			routes = nil
		}
		if err := s.SetRoutes(routes); err != nil {
			t.Fatal(err)
		}
	}
	if err := g.Wait(); err != nil {
		t.Fatal(err)
	}
}

// applicant is a client as NATS shows it to admission. Each call of GetName returns the next name.
type applicant struct {
	server.ClientAuthentication

	names []string
	user  *server.User
}

func (c *applicant) GetName() string {
	name := c.names[0]
	if len(c.names) > 1 {
		c.names = c.names[1:]
	}
	return name
}

func (c *applicant) RegisterUser(u *server.User) { c.user = u }

// When routes change, NATS may check a client at the moment at which it logs in. That check must
// not replace the permissions that the client gets by its name.
func TestOnlyTheNameOfTheNodeGivesPermissions(t *testing.T) {
	for _, c := range []struct {
		names      []string
		restricted bool
	}{
		{[]string{""}, true},
		{[]string{"node"}, true},
		{[]string{nodeConn}, false},
		{[]string{"", nodeConn}, false},
		{[]string{"", "node"}, true},
	} {
		client := &applicant{names: c.names}
		if !new(admission).Check(client) {
			t.Errorf("%q was rejected", c.names)
		}
		if restricted := client.user.Permissions != nil; restricted != c.restricted {
			t.Errorf("%q got %+v", c.names, client.user)
		}
	}
}

//go:build all

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// NATS clients sign in at any node with the token of an operator. They reach guests and see
// events, but can't forge them. Revoking the token ends their connections.
func TestNATSClientsNeedAToken(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2, "--voters", "1", "--nats-port", "7403")
	voter := c.Leader()
	worker := voter.Run("--name", "worker", "--restart", "always",
		"--capability", "messaging=msg:subscribe:jobs.*", caller(t), "--", "serve", "jobs.*")[0].InstanceID
	waitPrinted(t, voter, worker, "serve jobs.* = ", 0)

	ca := authorityOf(t, voter)
	token := func(role string) string {
		var created struct{ Token string }
		voter.JSON(&created, "token", "create", "--name", role, "--role", role)
		return created.Token
	}
	operator, viewer := token("operator"), token("viewer")
	connect := func(n *rig.Node, token string, more ...nats.Option) (*nats.Conn, error) {
		options := append([]nats.Option{
			nats.Secure(&tls.Config{RootCAs: ca, MinVersion: tls.VersionTLS13}), nats.NoReconnect(), nats.Timeout(10 * time.Second),
		}, more...)
		return nats.Connect("tls://"+token+"@"+n.IP+":7403", options...)
	}
	for _, n := range c.Nodes() { // the second one passes its clients on
		for what, wrong := range map[string]string{"no token": "", "a viewer's token": viewer, "a wrong token": operator + "x"} {
			if nc, err := connect(n, wrong); !errors.Is(err, nats.ErrAuthorization) {
				t.Errorf("%s: a client with %s connects: %v, %v", n.Name, what, nc, err)
			}
		}
		if nc, err := nats.Connect("nats://"+operator+"@"+n.IP+":7403", nats.NoReconnect()); err == nil {
			t.Errorf("%s: a client that doesn't know the authority connects: %v", n.Name, nc)
		}

		lost, denied := make(chan struct{}), make(chan error, 10)
		nc, err := connect(n, operator,
			nats.ClosedHandler(func(*nats.Conn) { close(lost) }),
			nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { denied <- err }))
		if err != nil {
			t.Fatalf("%s: an operator can't connect: %v", n.Name, err)
		}
		if others := nc.DiscoveredServers(); len(others) > 0 {
			t.Errorf("%s: the client learned of unreachable servers: %v", n.Name, others)
		}
		answer, err := nc.Request("jobs.hello", []byte("hello"), 10*time.Second)
		if err != nil || string(answer.Data) != "hello" {
			t.Errorf("%s: the guest answers %v, %v", n.Name, answer, err)
		}

		events, err := nc.SubscribeSync("wasmatrix.events.>")
		if err == nil {
			err = nc.Publish("wasmatrix.events.node.lost", []byte("forged"))
		}
		if err != nil {
			t.Fatal(err)
		}
		select {
		case err := <-denied:
			if !strings.Contains(strings.ToLower(err.Error()), "permissions violation for publish") {
				t.Errorf("%s: %v, want that the event is denied", n.Name, err)
			}
		case <-time.After(10 * time.Second):
			t.Errorf("%s: the forged event was not denied", n.Name)
		}
		voter.Run("--name", "event", "--restart", "never", actor(t), "--", "say", "x")
		if m, err := events.NextMsg(10 * time.Second); err != nil || string(m.Data) == "forged" {
			t.Errorf("%s: the next event is %v, %v", n.Name, m, err)
		}

		voter.JSON(&struct{}{}, "token", "revoke", "operator")
		select {
		case <-lost:
		case <-time.After(5 * time.Second):
			t.Errorf("%s: the connection survives that its token was revoked", n.Name)
		}
		if nc, err := connect(n, operator); !errors.Is(err, nats.ErrAuthorization) {
			t.Errorf("%s: a revoked token still works: %v, %v", n.Name, nc, err)
		}
		operator = token("operator")
	}
}

// authorityOf returns the certificate authority of a node's cluster.
func authorityOf(t *testing.T, n *rig.Node) *x509.CertPool {
	t.Helper()
	var authority struct{ Certificate string }
	n.JSON(&authority, "token", "ca")
	ca := x509.NewCertPool()
	if !ca.AppendCertsFromPEM([]byte(authority.Certificate)) {
		t.Fatal("`token ca` prints no certificate")
	}
	return ca
}

// to dials an address, whatever name the client asks for.
type to string

func (addr to) Dial(string, string) (net.Conn, error) { return net.Dial("tcp", string(addr)) }

func TestNATSClientsVerifyTheNameOfANode(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2, "--voters", "1", "--nats-port", "7403")
	ca := authorityOf(t, c.Leader())
	var operator struct{ Token string }
	c.Leader().JSON(&operator, "token", "create", "--name", "client", "--role", "operator")
	for _, n := range c.Nodes() { // the second one passes its clients on
		for _, host := range []string{n.IP, n.Name, "nats.example.com"} {
			secure := &tls.Config{RootCAs: ca, MinVersion: tls.VersionTLS13, VerifyConnection: func(s tls.ConnectionState) error {
				// Some clients verify a name without asking for it.
				return errors.Join(s.PeerCertificates[0].VerifyHostname(n.Name), s.PeerCertificates[0].VerifyHostname("127.0.0.1"))
			}}
			nc, err := nats.Connect("tls://"+operator.Token+"@"+host+":7403", nats.Secure(secure), nats.NoReconnect(),
				nats.Timeout(10*time.Second), nats.SetCustomDialer(to(n.IP+":7403")))
			if err != nil {
				t.Errorf("%s as %s: %v", n.Name, host, err)
				continue
			}
			nc.Close()
		}
	}
}

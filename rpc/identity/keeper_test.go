package identity

import (
	"bufio"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

func admit(t *testing.T, a *Authority, n Node) *Keeper {
	t.Helper()
	id, err := a.Admit(n, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return NewKeeper(id)
}

// handshake returns the errors of both sides.
func handshake(client, server *tls.Config) error {
	a, b := net.Pipe()
	var g errgroup.Group
	g.Go(func() error {
		defer b.Close()
		return tls.Server(b, server).Handshake()
	})
	_, err := io.ReadAll(tls.Client(bufferedConn{a, bufio.NewReader(a)}, client))
	return errors.Join(err, a.Close(), g.Wait())
}

// bufferedConn reads all that the other end of a pipe writes at once, so that it can send an alert.
type bufferedConn struct {
	net.Conn

	buffer *bufio.Reader
}

func (c bufferedConn) Read(p []byte) (int, error) { return c.buffer.Read(p) }

func TestConnectionNeedsTheRightCertificateOnBothSides(t *testing.T) {
	a := newAuthority(t)
	voter, agent, revoked := admit(t, a, Node{"v", Voter}), admit(t, a, Node{"a", Agent}), admit(t, a, Node{"r", Voter})
	voter.Revoke([]string{"r"})
	for what, c := range map[string]struct {
		client, server *tls.Config
		works          bool
	}{
		"agent to voter":      {agent.Client("v"), voter.Server(), true},
		"voter among voters":  {voter.BetweenVoters(), voter.BetweenVoters(), true},
		"user to voter":       {ToCluster(a.Fingerprint()), voter.Server(), true},
		"user to agent":       {ToCluster(a.Fingerprint()), agent.Server(), false},
		"agent among voters":  {agent.BetweenVoters(), voter.BetweenVoters(), false},
		"from a revoked node": {revoked.Client("v"), voter.Server(), false},
		"to a revoked node":   {voter.Client("r"), revoked.Server(), false},
	} {
		if err := handshake(c.client, c.server); (err == nil) != c.works {
			t.Errorf("%s: %v", what, err)
		}
	}
	if err := voter.accept("r", nil); !errors.Is(err, ErrRevoked) {
		t.Errorf("a node that was revoked during its handshake: %v", err)
	}
}

func TestCertificateCountsOnlyWithItsAuthorityAndItsKey(t *testing.T) {
	a := newAuthority(t)
	own, foreign := admit(t, a, Node{"n1", Voter}).Current(), admit(t, newAuthority(t), Node{"n1", Voter}).Current()
	client, server := connect(t, own.tlsCertificate())
	for what, c := range map[string]struct{ cert, key *Identity }{
		"valid": {own, own}, "another authority": {foreign, foreign}, "another key": {own, foreign},
	} {
		signature, err := c.key.Sign(client.ConnectionState())
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = a.Recognize(c.cert.Certificate.Raw, signature, server.ConnectionState())
		if (err == nil) != (what == "valid") {
			t.Errorf("%s: Recognize returns %v", what, err)
		}
		if _, err := New(c.cert.Certificate.Raw, a.cert.Raw, own.GossipKeys, c.key.key); (err == nil) != (what == "valid") {
			t.Errorf("%s: New returns %v", what, err)
		}
	}
}

// Version 0.7 dated an authority by its founder's clock. If that was ahead, no certificate was
// valid after the clock's correction.
func TestAuthorityFromTheFutureVouchesOnlyForCurrentCertificates(t *testing.T) {
	a, now := newAuthority(t), time.Now()
	template := *a.cert
	template.NotBefore = now.AddDate(1, 0, 0)
	der, err := x509.CreateCertificate(rand.Reader, &template, &template, a.key.Public(), a.key)
	if err != nil {
		t.Fatal(err)
	}
	if a.cert, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	current := admit(t, a, Node{"current", Voter})
	for _, c := range []struct {
		by    *Authority
		at    time.Time
		valid bool
	}{{a, now, true}, {a, now.AddDate(1, 0, 1), false}, {a, now.Add(-validFor), false}, {newAuthority(t), now, false}} {
		id, err := c.by.Admit(Node{"other", Voter}, c.at)
		if err != nil {
			t.Fatal(err)
		}
		id.Authority = a.cert // so only the other side can refuse
		other := NewKeeper(id)
		for caller, err := range map[string]error{
			"a node calls it": handshake(current.Client("other"), other.Server()),
			"it calls a node": handshake(other.Client("current"), current.Server()),
			"a user calls it": handshake(ToCluster(a.Fingerprint()), other.Server()),
		} {
			if (err == nil) != c.valid {
				t.Errorf("a certificate from %s, by the authority: %t; %s: %v", c.at, c.by == a, caller, err)
			}
		}
	}
}

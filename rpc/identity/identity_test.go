package identity

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

func newAuthority(t testing.TB) *Authority {
	t.Helper()
	a, err := NewAuthority()
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := a.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	if a, err = ParseAuthority(cert, key); err != nil { // as a later leader reads it
		t.Fatal(err)
	}
	return a
}

// certify returns a node's certificate, followed by the authority's.
func certify(t *testing.T, a *Authority, n Node, now time.Time) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := a.Issue(n, key.Public(), now)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der, a.cert.Raw}, PrivateKey: key}
}

// connect returns both ends of a TLS connection. The client checks nothing.
func connect(t testing.TB, cert tls.Certificate) (client, server *tls.Conn) {
	t.Helper()
	a, b := net.Pipe()
	client = tls.Client(a, &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13})
	server = tls.Server(b, &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS13})
	t.Cleanup(func() { _ = a.Close(); _ = b.Close() })
	var g errgroup.Group
	g.Go(client.Handshake)
	g.Go(server.Handshake)
	if err := g.Wait(); err != nil {
		t.Fatal(err)
	}
	return client, server
}

func TestTokensSurviveCopying(t *testing.T) {
	for _, role := range []Role{Voter, Agent} {
		want := NewJoinToken(role)
		got, err := ParseJoinToken("\n" + want.Reveal() + " \n")
		if err != nil || got != want {
			t.Errorf("%s: got %v, %v", want, got, err)
		}
	}
	want := NewUserToken(newAuthority(t).Fingerprint())
	text := want.Reveal()
	got, err := ParseUserToken("\ufeff" + text[:30] + "\r\n" + text[30:] + "\r\n") // a file from Windows, a line break in a mail
	if err != nil || got != want || got.Hash() != want.Hash() {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestDamagedTokensAreExplained(t *testing.T) {
	join, user := NewJoinToken(Agent).Reveal(), NewUserToken(Fingerprint{}).Reveal()
	swapped := strings.Replace(join, string(Agent), string(Voter), 1)
	for text, want := range map[string]string{
		"":                              "not a join token",
		"secret":                        "not a join token",
		joinPrefix + "admin-" + join:    "not a join token",
		join[:len(join)-1]:              "incomplete",
		join + "A":                      "incomplete",
		strings.ToUpper(join[:20]) + "": "not a join token",
		swapped:                         "incomplete", // the role is part of the checksum
		user:                            "a user's token",
	} {
		if _, err := ParseJoinToken(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	for text, want := range map[string]string{"": "not a user's token", user[:20]: "incomplete", join: "lets nodes join"} {
		if _, err := ParseUserToken(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func FuzzParseTokens(f *testing.F) {
	f.Add(NewJoinToken(Voter).Reveal())
	f.Add(NewUserToken(Fingerprint{1}).Reveal())
	f.Fuzz(func(t *testing.T, text string) {
		if join, err := ParseJoinToken(text); err == nil && join.Reveal() != printed(text) {
			t.Errorf("%q became %q", text, join.Reveal())
		}
		if user, err := ParseUserToken(text); err == nil && user.Reveal() != printed(text) {
			t.Errorf("%q became %q", text, user.Reveal())
		}
	})
}

func TestTokensAreNeverLogged(t *testing.T) {
	join, user := NewJoinToken(Voter), NewUserToken(Fingerprint{})
	var out bytes.Buffer
	for _, h := range []slog.Handler{slog.NewTextHandler(&out, nil), slog.NewJSONHandler(&out, nil)} {
		slog.New(h).Info("tokens", "join", join, "user", user, "error", fmt.Errorf("join with %v: %+v", join, user))
	}
	fmt.Fprintf(&out, "%v %+v %#v %s %q", join, join, join, join, join)
	fmt.Fprintf(&out, "%v %+v %#v %s %q", user, user, user, user, user)
	for _, secret := range [][]byte{join.secret[:], user.secret[:]} {
		for _, form := range []string{"%x", "%d", "%v", "%s"} {
			if text := strings.Trim(fmt.Sprintf(form, secret), "[]"); strings.Contains(out.String(), text[:8]) {
				t.Errorf("a secret is in %s", out.String())
			}
		}
	}
	if !strings.Contains(out.String(), join.ID()) || !strings.Contains(out.String(), user.ID()) {
		t.Errorf("the ids are missing in %s", out.String())
	}
}

func TestProofIsValidForOneSideOfOneConnection(t *testing.T) {
	a := newAuthority(t)
	cert := certify(t, a, Node{ID: "n1", Role: Voter}, time.Now())
	token := NewJoinToken(Voter)
	client, server := connect(t, cert)
	proof, err := token.Proof(client.ConnectionState(), Client)
	if err != nil {
		t.Fatal(err)
	}
	if err := token.Check(server.ConnectionState(), Client, proof); err != nil {
		t.Errorf("the right proof is rejected: %v", err)
	}
	reject := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, ErrWrongToken) {
			t.Errorf("%s: %v", what, err)
		}
	}
	reject("sent back to the client", token.Check(client.ConnectionState(), Server, proof))
	reject("another token", NewJoinToken(Voter).Check(server.ConnectionState(), Client, proof))
	other := token
	other.Role = Agent
	reject("another role", other.Check(server.ConnectionState(), Client, proof))
	reject("no proof", token.Check(server.ConnectionState(), Client, nil))
	// A man in the middle has one connection to the client and another one to the server.
	_, behind := connect(t, cert)
	reject("passed on by a man in the middle", token.Check(behind.ConnectionState(), Client, proof))
}

func TestCertificatesSayWhoANodeIs(t *testing.T) {
	a, now := newAuthority(t), time.Now()
	roots := x509.NewCertPool()
	roots.AddCert(a.cert)
	for _, c := range []struct {
		node  Node
		name  string
		at    time.Duration
		valid bool
	}{
		{Node{"n1", Voter}, "n1", 0, true},
		{Node{"n1", Voter}, VoterName, 0, true},
		{Node{"n1", Agent}, "n1", 0, true},
		{Node{"n1", Agent}, VoterName, 0, false},
		{Node{"n1", Voter}, "n2", 0, false},
		{Node{"n1", Voter}, "n1", -50 * time.Minute, true}, // a slow clock
		{Node{"n1", Voter}, "n1", -2 * time.Hour, false},
		{Node{"n1", Voter}, "n1", validFor - 2*time.Hour, true},
		{Node{"n1", Voter}, "n1", validFor, false},
	} {
		cert, err := x509.ParseCertificate(certify(t, a, c.node, now).Certificate[0])
		if err != nil {
			t.Fatal(err)
		}
		_, err = cert.Verify(x509.VerifyOptions{Roots: roots, DNSName: c.name, CurrentTime: now.Add(c.at)})
		if (err == nil) != c.valid {
			t.Errorf("%+v as %s after %s: %v", c.node, c.name, c.at, err)
		}
		if got, err := NodeOf(cert); err != nil || got != c.node {
			t.Errorf("%+v became %+v, %v", c.node, got, err)
		}
		if len(cert.IPAddresses) > 0 || !RenewAt(cert).Before(cert.NotAfter.Add(-validFor/2)) {
			t.Errorf("certificate for %v until %s is renewed at %s", cert.IPAddresses, cert.NotAfter, RenewAt(cert))
		}
	}
	if _, err := NodeOf(a.cert); err == nil {
		t.Error("the authority is a node")
	}
}

func TestIssueRejectsUnknownRolesAndKeys(t *testing.T) {
	a := newAuthority(t)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		node Node
		key  crypto.PublicKey
	}{
		{Node{"", Voter}, key.Public()}, {Node{"n1", ""}, key.Public()}, {Node{"n1", "admin"}, key.Public()}, {Node{"n1", Voter}, nil},
		{Node{"n1", Voter}, make(ed25519.PublicKey, ed25519.PublicKeySize)},
	} {
		if _, err := a.Issue(c.node, c.key, time.Now()); err == nil {
			t.Errorf("%+v with key %T got a certificate", c.node, c.key)
		}
	}
	cert, _, err := a.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	_, stranger, err := newAuthority(t).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ParseAuthority(cert, stranger); err == nil {
		t.Error("an authority with another one's key was accepted")
	}
}

func TestUsersRecognizeTheVotersOfTheirCluster(t *testing.T) {
	ours, theirs, now := newAuthority(t), newAuthority(t), time.Now()
	bare := certify(t, ours, Node{"n1", Voter}, now)
	bare.Certificate = bare.Certificate[:1]
	forged := certify(t, theirs, Node{"n1", Voter}, now)
	forged.Certificate[1] = ours.cert.Raw // which is public
	for name, c := range map[string]struct {
		cert tls.Certificate
		at   time.Time
		want string
	}{
		"voter":             {certify(t, ours, Node{"n1", Voter}, now), now, ""},
		"agent":             {certify(t, ours, Node{"n1", Agent}, now), now, "not " + VoterName},
		"other cluster":     {certify(t, theirs, Node{"n1", Voter}, now), now, ErrOtherCluster.Error()},
		"forged":            {forged, now, ErrOtherCluster.Error()},
		"expired":           {certify(t, ours, Node{"n1", Voter}, now), now.Add(validFor), "expired"},
		"without authority": {bare, now, ErrOtherCluster.Error()},
	} {
		client, _ := connect(t, c.cert)
		err := VerifyVoter(client.ConnectionState(), ours.Fingerprint(), c.at)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// Strangers choose the certificate and the signature with which a node asks to be admitted again.
func FuzzRecognize(f *testing.F) {
	a := newAuthority(f)
	now := time.Now()
	known, err := a.Admit(Node{ID: "n1", Role: Voter}, now)
	if err != nil {
		f.Fatal(err)
	}
	client, server := connect(f, known.tlsCertificate())
	signature, err := known.Sign(client.ConnectionState())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(known.Certificate.Raw, signature)
	f.Add(a.cert.Raw, signature)
	f.Add(known.Certificate.Raw[:100], []byte{})
	f.Fuzz(func(t *testing.T, certificate, signature []byte) {
		node, _, err := a.Recognize(certificate, signature, server.ConnectionState())
		if err == nil && node != known.Node {
			t.Errorf("%x became %v", certificate, node)
		}
	})
}

// A single invalid name would make clients reject the certificate.
func TestClientsAcceptCertificatesWithoutInvalidNames(t *testing.T) {
	a := newAuthority(t)
	hosts := []string{
		"host-1.example.com", "b_3", "", "a..b", "end.", ".start", "space d", "ü",
		strings.Repeat("x", 64), strings.Repeat("x.", 127) + "x",
	}
	issued, err := a.IssueForClients(hosts, []netip.Addr{netip.MustParseAddr("10.0.0.7"), netip.IPv6Loopback()}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(issued.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{VoterName, "host-1.example.com", "b_3"}; !slices.Equal(cert.DNSNames, want) {
		t.Errorf("the certificate has the names %q, want %q", cert.DNSNames, want)
	}
	for _, name := range []string{"host-1.example.com", "b_3", "10.0.0.7", "::1"} {
		if err := cert.VerifyHostname(name); err != nil {
			t.Error(err)
		}
	}
}

func TestNothingIsProvenWithoutAHandshake(t *testing.T) {
	a, none := newAuthority(t), tls.ConnectionState{}
	for what, err := range map[string]error{
		"a voter":      ToCluster(a.Fingerprint()).VerifyConnection(none),
		"a node":       admit(t, a, Node{"n1", Voter}).ToAny().VerifyConnection(none),
		"a join token": NewJoinToken(Voter).Check(none, Client, nil),
	} {
		if err == nil {
			t.Errorf("%s is accepted", what)
		}
	}
}

func TestIdentityNeedsAllItsKeys(t *testing.T) {
	id := admit(t, newAuthority(t), Node{"n1", Voter}).Current()
	raw, err := id.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	for end := 0; end < len(raw)-1; end += 100 {
		if _, err := Parse(raw[:end]); err == nil {
			t.Errorf("the first %d of %d bytes are accepted", end, len(raw))
		}
	}
	if _, err := Parse(raw); err != nil {
		t.Error(err)
	}
	if _, err := New(id.Certificate.Raw, id.Authority.Raw, [][]byte{NewGossipKey()[:16]}, id.Key()); err == nil {
		t.Error("half a gossip key is accepted")
	}
}

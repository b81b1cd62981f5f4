package destination

import (
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

func TestNodeAddressesMayLackThePort(t *testing.T) {
	for typed, want := range map[string]string{
		"":                    "",
		"host-5":              "host-5:7401",
		"10.0.0.5":            "10.0.0.5:7401",
		"10.0.0.5:8000":       "10.0.0.5:8000",
		"\ufeff 10.0.0.5\r\n": "10.0.0.5:7401",
		"fd00::5":             "[fd00::5]:7401",
		"[fd00::5]":           "[fd00::5]:7401",
		"[fd00::5]:8000":      "[fd00::5]:8000",
		"unix:/run/node.sock": "unix:/run/node.sock",
		"http://10.0.0.5/":    "http://10.0.0.5/", // is rejected
	} {
		if got := NodeAddr(typed); got != want {
			t.Errorf("%q: %q, want %q", typed, got, want)
		}
	}
}

// A login that has failed leaves a laptop in this state.
func TestUserWithoutLoginOrAgentIsToldAboutBoth(t *testing.T) {
	err := Destination{Addr: DefaultAddr, By: ByDefault}.Advise(rpc.Errorf(rpc.CommunicationFailure, "connection refused"))
	for _, want := range []string{"`wasmatrix login`", "`wasmatrix agent`", "--addr"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("the advice lacks %s: %v", want, err)
		}
	}
}

// newKeeper returns the identity of the only node of a new cluster.
func newKeeper(t *testing.T) *identity.Keeper {
	t.Helper()
	authority, err := identity.NewAuthority()
	if err != nil {
		t.Fatal(err)
	}
	id, err := authority.Admit(identity.Node{ID: "n", Role: identity.Voter}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return identity.NewKeeper(id)
}

// openPort returns the address of a node's RPC port. Without an identity, it doesn't use TLS.
func openPort(t *testing.T, id *identity.Keeper) string {
	t.Helper()
	port, err := rpc.Listen("127.0.0.1:0", id, nil)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- port.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return port.Addr().String()
}

func TestLoginWorksForAllNodesOfItsCluster(t *testing.T) {
	atHome(t)
	own, other := newKeeper(t), newKeeper(t)
	plainAddr, ownAddr, otherAddr := openPort(t, nil), openPort(t, own), openPort(t, other)
	token := identity.NewUserToken(own.Current().Fingerprint())
	check := func(addr string, signedIn bool, says string) {
		t.Helper()
		to, err := Of(addr, "")
		if err != nil {
			t.Fatal(err)
		}
		err = to.FindToken(t.Context())
		if says == "" && (err != nil || to.signedIn != signedIn || signedIn != (to.Token != nil && *to.Token == token)) {
			t.Errorf("%s: %+v, %v", addr, to, err)
		}
		if says != "" && (rpc.CodeOf(err) != rpc.Unauthenticated || !strings.Contains(err.Error(), says)) {
			t.Errorf("%s: %v, want %q", addr, err, says)
		}
	}
	check(plainAddr, false, "")
	check(ownAddr, false, "needs a token: sign in with `wasmatrix login "+ownAddr)
	writeLogin(t, Session{Addr: "10.0.0.5:7401", Token: token.Reveal()})
	check(plainAddr, false, "")
	check(ownAddr, true, "")
	check(otherAddr, false, "belongs to another cluster than your login at 10.0.0.5:7401")
}

//go:build all

package e2e

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

func TestClusterWithAuthenticationSurvivesFailures(t *testing.T) {
	t.Parallel()
	c := product.New(t, "--bootstrap-expect", "3")
	first := c.Node("n1")
	first.Start()
	for _, name := range []string{"n2", "n3"} {
		c.Node(name).Start("--join", first.IP)
	}
	c.WaitFormed(3)
	waitVoters(t, c, 3)
	waitProvider(t, first, "kv", "running")
	first.Run("--name", "writer", "--restart", "always", "--capability", "kv=kv:read,kv:write", actor(t), "--", "forever")

	leader := c.Leader()
	leader.Kill()
	rig.Wait(t, "the guest to run", 2*movedWithin, func() error {
		running, err := c.Any().TryPS("--name", "writer")
		if err == nil && len(running) != 1 {
			err = fmt.Errorf("%d instances run", len(running))
		}
		return err
	})
	for _, n := range c.Running() { // a power cut
		n.Kill()
	}
	for _, n := range c.Nodes() {
		n.Restart()
	}
	c.WaitFormed(3)
}

// foreigner returns a node with a certificate of another cluster.
func foreigner(t *testing.T, nodeID string) *identity.Keeper {
	t.Helper()
	authority, err := identity.NewAuthority()
	if err != nil {
		t.Fatal(err)
	}
	id, err := authority.Admit(identity.Node{ID: nodeID, Role: identity.Voter}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return identity.NewKeeper(id)
}

// nodeIdentity returns the identity that a node keeps on its disk.
func nodeIdentity(t *testing.T, n *rig.Node) *identity.Identity {
	t.Helper()
	id, err := n.Identity()
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// answer sends a request to a port and returns the answer, which is empty if the port closes the
// connection. With cfg, it uses TLS.
func answer(t *testing.T, addr string, cfg *tls.Config, request string) (string, error) {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(15 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if cfg != nil {
		conn = tls.Client(conn, cfg)
	}
	if _, err := io.WriteString(conn, request); err != nil {
		return "", err
	}
	got := make([]byte, 512)
	n, err := conn.Read(got)
	return string(got[:n]), err
}

func TestPortsRejectStrangers(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	n := c.Nodes()[0]
	own := nodeIdentity(t, n)
	foreign := foreigner(t, own.Node.ID)
	accept := func(cfg *tls.Config) *tls.Config { // accept every server
		cfg.VerifyConnection = nil
		return cfg
	}
	// The beginnings of gRPC, both Raft groups, messaging and gossip.
	preface := "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	for _, port := range []struct {
		name, addr string
		requests   []string
	}{
		{"rpc", n.RPC(), []string{
			preface, "R\x00\x00\x00\x00\x00\x00\x00\x00\x00A?", "K\x00\x00\x00\x00\x00\x00\x00\x00\x00A?", "MPING\r\n",
		}},
		{"gossip", n.Gossip(), []string{"\x06\x83\xa5Nodes\x00\xacUserStateLen\x00\xa4Join\xc3"}},
	} {
		for _, request := range port.requests {
			if got, err := answer(t, port.addr, nil, request); err == nil {
				t.Errorf("the %s port answers %q to plain text %q", port.name, got, request)
			}
			if got, err := answer(t, port.addr, accept(foreign.Client(own.Node.ID, "h2")), request); err == nil {
				t.Errorf("the %s port answers %q to a certificate of another cluster (%q)", port.name, got, request)
			}
			old := &tls.Config{ServerName: own.Node.ID, MaxVersion: tls.VersionTLS12, InsecureSkipVerify: true}
			if got, err := answer(t, port.addr, old, request); err == nil {
				t.Errorf("the %s port answers %q over TLS 1.2", port.name, got)
			}
		}
	}
	// NATS greets in plain text, and then requires a certificate.
	greeting, err := answer(t, n.IP+":7404", nil, "CONNECT {}\r\nSUB > 1\r\nPING\r\n")
	if err == nil && !strings.Contains(greeting, `"tls_required":true`) {
		t.Errorf("the NATS route port doesn't require TLS: %q, %v", greeting, err)
	}
	for path, want := range map[string]int{
		"/healthz": http.StatusOK, "/readyz": http.StatusOK, "/metrics": http.StatusOK,
		"/v1/status": http.StatusPermanentRedirect, "/": http.StatusPermanentRedirect, "/v1/instances": http.StatusPermanentRedirect,
	} {
		client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
		resp, err := client.Get(n.PlainHTTP() + path)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%s without TLS: %s, want %d", path, resp.Status, want)
		}
	}
}

// A connection that sends nothing is closed after five seconds. Until then, an address can hold
// 512 of them.
func TestStrangersCannotHoldAllGossipConnections(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Nodes()[0]
	const more = 20
	closed := make(chan struct{}, 512+more)
	for range 512 + more {
		conn, err := net.Dial("tcp", n.Gossip())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		go func() {
			_, _ = conn.Read(make([]byte, 1))
			closed <- struct{}{}
		}()
	}
	for i := range more {
		select {
		case <-closed:
		case <-time.After(3 * time.Second):
			t.Fatalf("only %d of %d connections were closed at once", i, more)
		}
	}
}

func TestUsersNeedATokenWithTheRightRole(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	token := func(args ...string) string {
		var created struct{ Token string }
		c.Followers()[0].JSON(&created, append([]string{"token", "create"}, args...)...) // it forwards to the leader
		return created.Token
	}
	viewer, operator := token("--name", "vera", "--role", "viewer"), token("--name", "otto", "--role", "operator")
	for _, n := range c.Nodes() { // a token is confirmed when most voters have it
		rig.Wait(t, "the tokens on "+n.Name, time.Minute, func() error { return n.CLIAs(operator, "ps").Err() })
	}
	refused := func(what string, err error, code string) {
		t.Helper()
		if e, ok := errors.AsType[*rig.Error](err); !ok || e.Code != code {
			t.Errorf("%s: %v, want %s", what, err, code)
		}
	}
	for _, n := range c.Nodes() {
		if err := n.CLIAs(viewer, "ps").Err(); err != nil {
			t.Errorf("a viewer can't list instances through %s: %v", n.Name, err)
		}
		refused("a viewer starts an instance", n.CLIAs(viewer, "run", actor(t), "--", "exit").Err(), "PERMISSION_DENIED")
		refused("an operator creates a token", n.CLIAs(operator, "token", "create").Err(), "PERMISSION_DENIED")
	}
	if err := c.Nodes()[1].CLIAs(operator, "run", "--name", "his", actor(t)).Err(); err != nil {
		t.Errorf("an operator can't start an instance: %v", err)
	}
	var authority struct{ Certificate string }
	c.Any().JSON(&authority, "token", "ca")
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, []byte(authority.Certificate), 0o600); err != nil {
		t.Fatal(err)
	}
	curl := exec.Command("curl", "-fsS", "--cacert", ca, "--connect-to", "wasmatrix::"+c.Any().IP+":",
		"-H", "Authorization: Bearer "+viewer, "https://wasmatrix:7402/v1/status")
	if out, err := curl.CombinedOutput(); err != nil || !strings.Contains(string(out), `"cluster_id"`) {
		t.Errorf("curl: %v\n%s", err, out)
	}
	foreign := identity.NewUserToken(identity.Fingerprint{1}).Reveal()
	refused("a token of another cluster", c.Any().CLIAs(foreign, "ps", "--timeout", "1s").Err(), "COMMUNICATION_FAILURE")
	audited := ""
	for _, n := range c.Nodes() {
		raw, err := os.ReadFile(filepath.Join(n.DataDir, "audit.log"))
		if err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
		audited += string(raw)
	}
	for _, want := range []string{
		`"msg":"done","caller":"user \"otto\" with role operator","method":"StartInstance","target":"name=his `,
		`"msg":"failed","caller":"user \"vera\" with role viewer","method":"StatModule"`, // before she could upload the module
	} {
		if !strings.Contains(audited, want) {
			t.Errorf("the audit logs lack %s:\n%s", want, audited)
		}
	}
	c.Any().JSON(&struct{}{}, "token", "revoke", "vera")
	for _, n := range c.Nodes() {
		rig.Wait(t, "the token to be revoked on "+n.Name, 10*time.Second, func() error {
			if e, ok := errors.AsType[*rig.Error](n.CLIAs(viewer, "ps").Err()); !ok || e.Code != "UNAUTHENTICATED" {
				return errors.New("it still works")
			}
			return nil
		})
	}
	waitEvents(t, c.Any(), map[string]string{
		"token.created": "vera", "token.revoked": "vera", "auth.denied": "vera", // and strangers have no name
	})
}

// waitEvents waits until a node shows an event of each type with a name.
func waitEvents(t *testing.T, n *rig.Node, want map[string]string) {
	t.Helper()
	rig.Wait(t, "the events", 10*time.Second, func() error {
		events := n.Events()
		for kind, name := range want {
			if !slices.ContainsFunc(events, func(e rig.Event) bool { return e.Type == kind && e.Name == name }) {
				return fmt.Errorf("%s of %q is missing", kind, name)
			}
		}
		return nil
	})
}

func TestNodesJoinOnlyWithTheRightToken(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	founder := c.Nodes()[0]

	wrong := c.Node("wrong")
	wrong.Start("--join", founder.IP, "--join-token", identity.NewJoinToken(identity.Voter).Reveal())
	code := wrong.WaitExit(20 * time.Second)
	if code == 0 || !strings.Contains(wrong.Log(), "the join token is wrong or was replaced") {
		t.Errorf("a wrong token: exit code %d\n%s", code, wrong.Log())
	}

	// Agents run instances, but never learn the cluster's secrets.
	var agents struct{ Token string }
	founder.JSON(&agents, "join-token", "--role", "agent")
	for _, name := range []string{"a1", "a2"} {
		c.Node(name).Start("--join", founder.IP, "--join-token", agents.Token)
	}
	c.WaitFormed(3)
	if voters := founder.Status().Voters; !slices.Equal(voters, []string{"n1"}) {
		t.Errorf("the voters are %v", voters)
	}
	agent := c.Get("a1")
	if _, err := os.Stat(filepath.Join(agent.DataDir, "security.json")); !os.IsNotExist(err) {
		t.Errorf("an agent has the cluster's secrets: %v", err)
	}
	agent.Kill()
	agent.Restart() // with its certificate: the token isn't needed any more
	c.WaitFormed(3)
	ran := byID(founder.Run("--name", "web", "--count", "6", "--restart", "always", actor(t), "--", "forever"))
	founder.JSON(&struct{}{}, "node", "revoke", "a1")
	waitEvents(t, founder, map[string]string{"node.revoked": "a1", "auth.denied": ""}) // the node "wrong" was denied
	rig.Wait(t, "the instances of the revoked node to run elsewhere", movedWithin, func() error {
		listed, err := founder.TryPS("-a")
		if err != nil {
			return err
		}
		return movedOrKept(byID(listed), ran, "a1")
	})
	logged := 0
	for range 2 { // it is also rejected after a restart
		if code := agent.WaitExit(time.Minute); code == 0 || !strings.Contains(agent.Log()[logged:], identity.ErrRevoked.Error()) {
			t.Fatalf("the revoked node: exit code %d\n%s", code, agent.Log()[logged:])
		}
		logged = len(agent.Log())
		agent.Restart()
	}
	if alive := founder.Status().Members.Alive; alive != 2 {
		t.Errorf("%d nodes are alive, want 2", alive)
	}
}

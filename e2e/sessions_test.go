//go:build all

package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// openStreams opens all streams of a node that a user can follow. When it returns, they are open.
// Each one sends how it ended. They live until the test ends, unless the node ends them.
func openStreams(t *testing.T, n *rig.Node, token identity.UserToken, instance string, ended chan<- error) (streams int) {
	t.Helper()
	conn, err := rpc.Dial(n.RPC(), &token)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	control := pb.NewControlPlaneServiceClient(conn)
	events, err := control.WatchEvents(t.Context(), &pb.WatchEventsRequest{Follow: true})
	if err != nil {
		t.Fatal(err)
	}
	logs, err := control.FollowLogs(t.Context(), &pb.FollowLogsRequest{Ref: instance, Follow: true})
	if err != nil {
		t.Fatal(err)
	}
	for what, next := range map[string]func() error{
		"events": func() error { _, err := events.Recv(); return err },
		"logs":   func() error { _, err := logs.Recv(); return err },
	} {
		if err := next(); err != nil {
			t.Fatalf("%s of %s: %v", what, n.Name, err)
		}
		go func() {
			err := next()
			for err == nil {
				err = next()
			}
			if rpc.CodeOf(err) != rpc.Unauthenticated {
				ended <- fmt.Errorf("%s of %s: %w", what, n.Name, err)
				return
			}
			ended <- nil
		}()
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: identity.ToCluster(token.Authority)}}
	for _, path := range []string{"/v1/events", "/live?view=" + url.QueryEscape("/")} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.HTTP()+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+token.Reveal())
		resp, err := client.Do(req)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("%s of %s: %v, %v", path, n.Name, resp, err)
		}
		go func() {
			defer resp.Body.Close()
			for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
			}
			ended <- nil
		}()
	}
	return 4
}

// Streams may last for months. They must not outlive the token that opened them.
func TestStreamsEndWithTheirToken(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	guest := c.Any().Run("--name", "guest", "--restart", "always", actor(t), "--", "tick", "100")[0].InstanceID
	create := func(name string, flags ...string) identity.UserToken {
		var created struct{ Token string }
		c.Any().JSON(&created, append([]string{"token", "create", "--name", name}, flags...)...)
		token, err := identity.ParseUserToken(created.Token)
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	kept, revoked := create("kept"), create("revoked")
	for _, n := range c.Nodes() { // a token is confirmed when most voters have it
		rig.Wait(t, "the tokens on "+n.Name, time.Minute, func() error { return n.CLIAs(revoked.Reveal(), "ps").Err() })
	}
	short := create("short", "--ttl", "5s")
	expired := make(chan error, 1)
	go func() { expired <- c.Followers()[0].CLIAs(short.Reveal(), "events", "-f").Err() }()

	stays, ended := make(chan error, 100), make(chan error, 100)
	streams := 0
	for _, n := range c.Nodes() {
		openStreams(t, n, kept, guest, stays)
		streams += openStreams(t, n, revoked, guest, ended)
	}
	c.Any().JSON(&struct{}{}, "token", "revoke", "revoked")
	for n := range streams {
		select {
		case err := <-ended:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(10 * time.Second):
			t.Fatalf("only %d of %d streams ended", n, streams)
		}
	}
	if e, ok := errors.AsType[*rig.Error](<-expired); !ok || e.Code != "UNAUTHENTICATED" {
		t.Errorf("the token expired: %v", e)
	}
	select {
	case err := <-stays:
		t.Errorf("a stream with a valid token ended: %v", err)
	default:
	}
}

package messaging

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// A user can't send a second command that way, or choose the name of the node's own connections.
func FuzzConnectOfUser(f *testing.F) {
	f.Add([]byte(`CONNECT {"auth_token":"secret","name":"me","echo":false}` + "\r\n"))
	f.Add([]byte(`connect {"AUTH_TOKEN":"a\r\nSUB > 1","lang":"\r\nSUB > 1\r\n"}` + "\n"))
	f.Add([]byte("CONNECT {}\r\n"))
	f.Add([]byte("PING\r\n"))
	f.Fuzz(func(t *testing.T, line []byte) {
		connect, _, err := asUser(line)
		if err != nil {
			return
		}
		if bytes.IndexByte(connect, '\n') != len(connect)-1 {
			t.Fatalf("%q has several lines", connect)
		}
		sent := server.ClientOpts{}
		if err := json.Unmarshal(connect[len(connectVerb):], &sent); err != nil {
			t.Fatal(err)
		}
		if sent.Name != "" || sent.Token != "" || sent.Account != "" {
			t.Fatalf("%q has rights of its own", connect)
		}
	})
}

// Guests may have a permission for events, so the server must not reject their subscription.
func TestGuestsCanSubscribeToEvents(t *testing.T) {
	s := start(t, Config{ServerName: "a", NoClients: true})
	node, guests := open(t, ConnConfig{Dial: s.Dial, OfNode: true}), connect(t, s)
	came, _ := hear(t, guests, capability.ClusterSubject+".events.>", "")
	reaches(t, node, capability.ClusterSubject+".events.test", came)
}

// NATS warns that it doesn't verify the certificates of routes. We do.
func TestServerDoesNotWarnOfVerifiedRoutes(t *testing.T) {
	authority, err := identity.NewAuthority()
	if err != nil {
		t.Fatal(err)
	}
	id, err := authority.Admit(identity.Node{ID: "a", Role: identity.Voter}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	logged := &bytes.Buffer{}
	s := start(t, Config{
		ServerName: "a", RouteTLS: identity.NewKeeper(id).BetweenVoters(), Log: slog.New(slog.NewTextHandler(logged, nil)),
	})
	s.Close()
	if strings.Contains(logged.String(), "verified") {
		t.Errorf("the server logs %s", logged)
	}
}

func TestOnlyAClientWithAValidTokenIsGreeted(t *testing.T) {
	authority, err := identity.NewAuthority()
	if err != nil {
		t.Fatal(err)
	}
	id, err := authority.Admit(identity.Node{ID: "a", Role: identity.Voter}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	secure := identity.NewKeeper(id).BetweenVoters()
	secure.SessionTicketsDisabled = true // a pipe has no buffer for them
	for command, valid := range map[string]bool{
		`CONNECT {"auth_token":"right"}`: true, `CONNECT {"auth_token":"wrong"}`: false, `PUBLISH {"auth_token":"right"}`: false,
	} {
		t.Run(command, func(t *testing.T) {
			client, conn := net.Pipe()
			defer conn.Close()
			go func() { // if one of these steps fails, Greet does
				_, _ = bufio.NewReader(client).ReadString('\n')
				secured := tls.Client(client, secure)
				_, _ = io.WriteString(secured, command+"\r\n")
				_, _ = io.Copy(io.Discard, secured)
			}()
			_, began, err := Greet(conn, secure, func(token string) error {
				if token != "right" {
					return os.ErrPermission
				}
				return nil
			})
			if (err == nil) != valid || (began != nil) != valid {
				t.Errorf("the server would get %q, %v", began, err)
			}
		})
	}
}

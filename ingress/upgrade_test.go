package ingress

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/websocket"
)

// processPair is like pair, for the route of a process.
func processPair(t *testing.T, answer guest) []*node {
	t.Helper()
	first, second := pair(t, answer)
	for _, n := range []*node{first, second} {
		n.Config.Handler.(*Server).table.Load().routes["/"].process = true
	}
	return []*node{first, second}
}

func TestProcessGetsTheURLAsItWasSent(t *testing.T) {
	t.Parallel()
	for _, n := range processPair(t, func(w http.ResponseWriter, r *http.Request) error {
		_, err := fmt.Fprint(w, r.URL.RawPath, "?", r.URL.RawQuery)
		return err
	}) {
		const target = `/a%2Fb/<c>|ü?filter=n>5&q={"a":"<b>"}`
		if _, got := n.send(t, "GET "+target+" HTTP/1.1\r\nHost: example.com\r\n\r\n"); got != target {
			t.Errorf("the process got %s", got)
		}
	}
}

func upgradeTo(protocol string) string {
	return "POST / HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: " + protocol + "\r\nContent-Length: 2\r\n\r\nhi"
}

func TestOtherProtocolPassesUnchangedUntilItsNodeStops(t *testing.T) {
	t.Parallel()
	for entry := range 2 {
		nodes := processPair(t, func(w http.ResponseWriter, _ *http.Request) error {
			w.Header().Set("Upgrade", "echo/2")
			conn, err := w.(*response).Upgrade()
			if err != nil {
				return err
			}
			defer conn.Close()
			_, err = io.Copy(conn, conn)
			return err
		})
		conn, err := net.Dial("tcp", nodes[entry].Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		sent := string(websocket.Frame(websocket.OpClose, nil)) + "no frame"
		fmt.Fprint(conn, upgradeTo("echo/1, echo/2"), sent)
		from := bufio.NewReader(conn)
		resp, err := http.ReadResponse(from, nil)
		if err != nil || resp.StatusCode != http.StatusSwitchingProtocols || resp.Header.Get("Upgrade") != "echo/2" {
			t.Fatal(resp, err)
		}
		if _, err := from.Peek(len(sent)); err != nil {
			t.Fatal(err)
		}
		go nodes[0].Config.Handler.(*Server).webSockets.close()
		if got, err := io.ReadAll(from); string(got) != sent || err != nil {
			t.Errorf("the client got %q, %v", got, err)
		}
		if resp, text := nodes[entry].send(t, upgradeTo("echo/2")); resp.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("a node that stops answers %s: %s", resp.Status, text)
		}
	}
}

func TestUpgradeNeedsAProcessAndCannotBypassRoutes(t *testing.T) {
	t.Parallel()
	accept := func(w http.ResponseWriter, r *http.Request) error {
		if r.Header["Upgrade"] != nil {
			t.Errorf("the guest got %v", r.Header)
		}
		_, err := w.(*response).Upgrade()
		return err
	}
	first, second := pair(t, accept)
	process := processPair(t, accept)
	for protocol, nodes := range map[string][]*node{
		"echo": {first, second}, "h2c": process, "echo, H2C": process, "TLS/1.2": process, "websocket": process,
	} {
		for _, n := range nodes {
			if resp, _ := n.send(t, upgradeTo(protocol)); resp.StatusCode != http.StatusUpgradeRequired {
				t.Errorf("%s: %s", protocol, resp.Status)
			}
		}
	}
}

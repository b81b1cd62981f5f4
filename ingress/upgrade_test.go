package ingress

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/websocket"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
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

// Clients went on writing to an app while its data was migrated.
func TestMaintenanceEndsUpgradedConnectionsAtOnce(t *testing.T) {
	t.Parallel()
	const handshake = "GET / HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n" +
		"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
	message := append(websocket.Header{Opcode: websocket.OpText, Final: true, Masked: true, Length: 4}.Append(nil), "late"...)
	for request, goodbye := range map[string][]byte{
		handshake: websocket.Frame(websocket.OpClose, inMaintenance.Payload()), upgradeTo("echo"): nil,
	} {
		for entry := range 2 {
			read := make(chan []byte, 1)
			n := processPair(t, func(w http.ResponseWriter, _ *http.Request) error {
				conn, err := w.(*response).Upgrade()
				if err != nil {
					return err
				}
				defer conn.Close()
				all, err := io.ReadAll(conn)
				read <- all
				return err
			})[entry]
			conn, err := net.Dial("tcp", n.Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			fmt.Fprint(conn, request)
			from := bufio.NewReader(conn)
			if resp, err := http.ReadResponse(from, nil); err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
				t.Fatal(resp, err)
			}
			s := n.Config.Handler.(*Server)
			routes := []*pb.Route{{Route: &pb.HTTPRoute{Path: "/"}, Maintenance: true}}
			if _, err := s.SetRoutes(t.Context(), &pb.SetRoutesRequest{Version: 1, Routes: routes}); err != nil {
				t.Fatal(err)
			}
			fmt.Fprint(conn, string(message))
			if err := conn.SetReadDeadline(time.Now().Add(15 * time.Second)); err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(from); !bytes.Equal(got, goodbye) || err != nil {
				t.Fatalf("the client got %q, %v", got, err)
			}
			_ = conn.Close() // it ends the read of the guest
			if got := <-read; bytes.Contains(got, []byte("late")) {
				t.Errorf("the guest got %q", got)
			}
		}
	}
}

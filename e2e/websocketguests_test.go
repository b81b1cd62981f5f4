//go:build all

package e2e

import (
	"bytes"
	"crypto/rand"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

func TestWebSocketsOfRustAndComponents(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	for name, module := range map[string]string{
		"rust":      guest.Rust(t, filepath.Join("testdata", "websocket.rs"), "--crate-type", "cdylib"),
		"component": guest.ComponentC(t, filepath.Join("testdata", "websocket.c")),
	} {
		n.Run("--name", name, "--http", "/"+name, "--capability", chatGrant, module)
	}
	rust, component := socketTo(t, n, "/rust"), socketTo(t, n, "/component")
	if got := component.response.Header.Get("Set-Cookie"); got != "language=c" {
		t.Errorf("the component's cookie is %q", got)
	}
	for _, text := range []string{"Grüße", strings.Repeat("long ", 100)} {
		rust.echoes(text)
		component.expect(text)
	}
	component.echoes("only for itself")

	large := make([]byte, 4<<20)
	_, _ = rand.Read(large)
	for name, s := range map[string]socket{"rust": rust, "component": component} {
		parts, err := s.Writer(s.ctx, websocket.MessageBinary)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = parts.Write(large[:1000]) // Close returns the error
		_, _ = parts.Write(large[1000:])
		if err := parts.Close(); err != nil {
			t.Fatal(err)
		}
		if kind, got, err := s.Read(s.ctx); err != nil || kind != websocket.MessageBinary || !bytes.Equal(got, large) {
			t.Errorf("%s returns %d other bytes of type %v, %v", name, len(got), kind, err)
		}
		s.send("wait")
		s.expect("timeout")
		s.send("close")
		s.endsWith(4001)

		s = socketTo(t, n, "/"+name)
		s.send("\xff")
		s.endsWith(websocket.StatusInvalidFramePayloadData)

		s = socketTo(t, n, "/"+name)
		s.CloseRead(s.ctx)
		if err := s.Ping(s.ctx); err != nil {
			t.Errorf("ping %s: %v", name, err)
		}
		if err := s.Close(4002, "enough"); err != nil {
			t.Errorf("close %s: %v", name, err)
		}
		awaitOutput(t, n, name, "closed with 4002 enough")

		if resp, body := exchange(t, n, request(t, http.MethodGet, "/"+name, nil)); resp.StatusCode != http.StatusUpgradeRequired {
			t.Errorf("%s answers a plain request with %s: %s", name, resp.Status, body)
		}
		old := handshake(t, "/"+name, true)
		old.Header.Set("Sec-WebSocket-Version", "8")
		if resp, body := exchange(t, n, old); resp.StatusCode != http.StatusBadRequest || !strings.Contains(body, "Version: 13") {
			t.Errorf("%s answers an old version of the protocol with %s: %s", name, resp.Status, body)
		}
	}
	foreign := handshake(t, "/rust", true)
	foreign.Header.Set("Origin", "https://elsewhere.example")
	if resp, body := exchange(t, n, foreign); resp.StatusCode != http.StatusForbidden {
		t.Errorf("a page of another site gets %s: %s", resp.Status, body)
	}
	dialSocket(t, "ws://"+n.IP+":8080/rust", &websocket.DialOptions{HTTPHeader: http.Header{"Origin": {"http://" + n.IP + ":8080"}}})
}

package jsnet_test

import (
	"bufio"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coder/websocket"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

func TestScriptsConnectWithinTheirGrants(t *testing.T) {
	var session atomic.Pointer[capability.Session]
	web, secure := httptest.NewServer(http.HandlerFunc(answer)), httptest.NewUnstartedServer(http.HandlerFunc(answer))
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer web.Close()
	defer secure.Close()
	roots := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})
	echo := startEcho(t, secure.TLS, func() { session.Load().SetGrants(nil) })
	env := map[string]string{
		"ECHO": echo, "WEB": web.Listener.Addr().String(), "SECURE": secure.Listener.Addr().String(), "CLOSED": freeport.Addr(t),
	}
	tcp := "tcp="
	for _, address := range env {
		tcp += "tcp:connect:" + address + ","
	}
	onlyHTTP := httptest.NewServer(http.HandlerFunc(answer))
	defer onlyHTTP.Close()
	env["HTTP"], env["ROOTS"], env["HYPERDRIVE"] = onlyHTTP.Listener.Addr().String(), string(roots), "postgres://u:p%40@"+echo+"/d\n"
	p := jstest.OpenProviders(t, false)
	p.Grants = []string{strings.TrimSuffix(tcp, ","),
		"http=http:request,http:domain:" + env["HTTP"] + ",http:domain:" + env["CLOSED"]}
	jstest.Suite(t, "testdata/net.js", jstest.App{
		Spec: runtime.Spec{Env: env},
		Session: func() *capability.Session {
			session.Store(p.Session())
			return session.Load()
		},
		Settings: script.Settings{
			Node: true, Modules: []string{script.WebSocketClient},
			Bindings: []script.Binding{{Name: "HYPERDRIVE", Kind: script.Hyperdrive}},
		},
	})
}

// startEcho starts a server that repeats what follows a line with a command.
func startEcho(t *testing.T, config *tls.Config, revoke func()) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	serve := func(conn net.Conn) {
		defer func() { conn.Close() }()
		from := bufio.NewReader(conn)
		switch command, _ := from.ReadString('\n'); command {
		case "STARTTLS\n":
			fmt.Fprint(conn, "OK")
			conn = tls.Server(conn, config)
			from.Reset(conn)
		case "REVOKE\n":
			revoke()
		}
		_, _ = io.Copy(conn, from)
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()
	return l.Addr().String()
}

func answer(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/socket":
		c, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{"chat"}})
		for err == nil {
			kind, data, failed := c.Read(r.Context())
			if err = failed; string(data) == "close" {
				err = c.Close(4001, r.Header.Get("Reason"))
			} else if err == nil {
				err = c.Write(r.Context(), kind, data)
			}
		}
	case "/cut":
		fmt.Fprint(w, strings.Repeat("a", 10_000))
		panic(http.ErrAbortHandler)
	default:
		size, _ := io.Copy(io.Discard, r.Body)
		w.Header()["Set-Cookie"] = []string{"a=1", "b=2"}
		fmt.Fprint(w, r.Method, " ", r.URL, " ", r.ContentLength, size)
	}
}

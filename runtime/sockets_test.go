//go:build all

//test:warmup

package runtime

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// tcpServer is a server on this host that reports its connections.
type tcpServer struct {
	net.Listener

	port   string
	opened chan struct{}
	closed chan int64 // with the number of received bytes
}

// serveTCP starts a server that returns all that it receives, or nothing.
func serveTCP(t *testing.T, echo bool) *tcpServer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	s := &tcpServer{Listener: l, opened: make(chan struct{}, 1000), closed: make(chan int64, 1000)}
	_, s.port, _ = net.SplitHostPort(l.Addr().String())
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.opened <- struct{}{}
			go func() {
				defer conn.Close()
				to := io.Discard
				if echo {
					to = conn
				}
				n, _ := io.Copy(to, conn) // guests may reset it
				s.closed <- n
			}()
		}
	}()
	return s
}

func (s *tcpServer) grant() string { return "tcp=tcp:connect:localhost:" + s.port }

// tcpClient is a guest in Go that talks to a server.
type tcpClient struct {
	t    *testing.T
	pool *Pool
	spec Spec
}

func newTCPClient(t *testing.T, e *Engine, s *tcpServer, reuse bool) *tcpClient {
	t.Helper()
	spec := Spec{MemoryLimit: 128 * mib, Env: map[string]string{"SERVER": "localhost:" + s.port}, Reuse: reuse, Stderr: t.Output()}
	c := &tcpClient{t, newPool(t, e, compile(t, e, guest.Go(t, "testdata/sockets/go", "-buildmode=c-shared")), spec), spec}
	return c.with(s.grant())
}

// with begins a new session, as each request does.
func (c *tcpClient) with(grants ...string) *tcpClient {
	c.spec.Session = newEngines().session(c.t, "guest", grants...)
	return c
}

func (c *tcpClient) answers(path, want string) {
	c.t.Helper()
	exit, answer, err := post(c.t.Context(), c.pool, c.spec, path, "")
	if err != nil || !strings.Contains(answer.Body.String(), want) {
		c.t.Fatalf("%s: %q, %+v, %v; want %q", path, answer.Body, exit, err, want)
	}
}

func TestSocketsOfGoGuests(t *testing.T) {
	e := newEngine(t)
	t.Run("behave like those of package net", func(t *testing.T) {
		s := serveTCP(t, true)
		c := newTCPClient(t, e, s, false)
		for path, want := range map[string]string{
			"/ping": "ping", "/large": "true", "/deadline": "ping", "/close": "true", "/canceled": "true",
			"/remote": s.Addr().String(), "/many": "255 true",
		} {
			c.answers(path, want)
		}
	})
	t.Run("need the right permission", func(t *testing.T) {
		s := serveTCP(t, true)
		c := newTCPClient(t, e, s, false)
		c.with().answers("/ping", `no grant of capability "tcp"`)
		c.with("tcp=tcp:connect:localhost:1").answers("/ping", "lacks permission tcp:connect:localhost:"+s.port)
		c.with("tcp=tcp:connect:localhost:*").answers("/ping", "this host's address; grant tcp:connect:localhost:"+s.port)
		if len(s.opened) > 0 {
			t.Error("the guest has connected")
		}
		_ = s.Close()
		c.with(s.grant()).answers("/ping", "connect: ")
	})
	t.Run("send their last bytes after the guest has ended", func(t *testing.T) {
		s := serveTCP(t, false)
		newTCPClient(t, e, s, false).answers("/last", "100000")
		if n := <-s.closed; n != 100_000 {
			t.Errorf("the server has received %d bytes", n)
		}
	})
	t.Run("end with their permission", func(t *testing.T) {
		s := serveTCP(t, true)
		c := newTCPClient(t, e, s, false)
		go func() {
			<-s.opened
			c.spec.Session.SetGrants(nil)
		}()
		c.answers("/wait", "denied: ")
		<-s.closed
	})
	t.Run("end with a guest that is stopped", func(t *testing.T) {
		s := serveTCP(t, true)
		c := newTCPClient(t, e, s, true)
		ctx, stop := context.WithCancel(t.Context())
		go func() {
			<-s.opened
			stop()
		}()
		if exit, _, err := post(ctx, c.pool, c.spec, "/wait", ""); err != nil || !exit.Interrupted {
			t.Errorf("%+v, %v", exit, err)
		}
		<-s.closed
	})
	t.Run("stay open for reused guests until they are revoked", func(t *testing.T) {
		s := serveTCP(t, true)
		c := newTCPClient(t, e, s, true)
		for range 3 {
			c.with(s.grant()).answers("/ping", "ping")
			c.spec.Session.Close()
		}
		c.with().answers("/ping", "denied: write")
		if n := <-s.closed; n != 12 {
			t.Errorf("the first connection has carried %d bytes, want those of three requests", n)
		}
	})
}

func TestSocketsBlockLikeThoseOfPOSIX(t *testing.T) {
	e, s := newEngine(t), serveTCP(t, true)
	for _, path := range []string{guest.C(t, "testdata/sockets/blocking.c"), guest.Rust(t, "testdata/sockets/blocking.rs")} {
		m := compile(t, e, path)
		exit, out := run(t, e, m, Spec{Session: newEngines().session(t, "guest", s.grant())}, "localhost:"+s.port)
		if exit != (Exit{HasCode: true}) || out != "one two" {
			t.Errorf("%s: %+v, %q", path, exit, out)
		}
	}
}

func TestComponentsUseSocketsOfBothVersions(t *testing.T) {
	e, s := newEngine(t), serveTCP(t, true)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/sockets.c"))
	spec := Spec{Env: map[string]string{"PORT": s.port}, Session: newEngines().session(t, "guest", s.grant())}
	want := "resolve: ok\naddress: ok\nearly shutdown: failed\nconnect: ok\ntwo\n" +
		"resolve: ok\nearly send: failed\nconnect: ok\nsend: ok\nthree\nsecond receive: failed\n"
	if exit, out := run(t, e, m, spec); exit != (Exit{HasCode: true}) || out != want {
		t.Errorf("%+v\n%s", exit, out)
	}
	spec.Session = newEngines().session(t, "guest")
	const withoutGrant = "resolve: ok\naddress: ok\nearly shutdown: failed\nconnect: failed\n" +
		"resolve: ok\nearly send: failed\nconnect: failed\n"
	if exit, out := run(t, e, m, spec); exit != (Exit{HasCode: true}) || out != withoutGrant {
		t.Errorf("without a grant: %+v\n%s", exit, out)
	}
}

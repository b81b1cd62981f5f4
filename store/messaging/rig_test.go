package messaging

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/wasmatrix/wasmatrix/capability"
)

// patience is how long a test waits for a condition. It is long because the machine may be busy.
const patience = 20 * time.Second

// start starts a server.
func start(tb testing.TB, cfg Config) *Server {
	tb.Helper()
	cfg.Listen = "127.0.0.1"
	if cfg.ClusterName == "" {
		cfg.ClusterName = "test"
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	s, err := NewServer(cfg)
	if err != nil {
		tb.Fatal(err)
	}
	if err := s.Start(); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(s.Close)
	return s
}

// startMany starts n connected servers.
func startMany(tb testing.TB, n int) []*Server {
	tb.Helper()
	servers := make([]*Server, n)
	for i := range servers {
		servers[i] = start(tb, Config{ServerName: fmt.Sprintf("n%d", i)})
	}
	route(tb, servers...)
	return servers
}

// route connects all servers and waits until they are connected.
func route(tb testing.TB, servers ...*Server) {
	tb.Helper()
	var addrs []string
	for _, s := range servers {
		addrs = append(addrs, s.RouteAddr())
	}
	for _, s := range servers {
		if err := s.SetRoutes(addrs); err != nil {
			tb.Fatal(err)
		}
	}
	for _, s := range servers {
		eventually(tb, "all routes are there", func() bool { return s.Routes() == len(servers)-1 })
	}
}

func open(tb testing.TB, cfg ConnConfig) *Conn {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), patience)
	defer cancel()
	c, err := Open(ctx, cfg)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(c.Close)
	return c
}

// connect opens a connection to a running server.
func connect(tb testing.TB, s *Server) *Conn {
	tb.Helper()
	c := open(tb, ConnConfig{Dial: s.Dial})
	if err := c.Check(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	return c
}

// linked returns a function that connects to a server as other nodes do.
func linked(tb testing.TB, s *Server) func() (net.Conn, error) {
	tb.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			inside, err := s.Dial()
			if err != nil {
				_ = conn.Close()
				return
			}
			for _, way := range [][2]net.Conn{{conn, inside}, {inside, conn}} {
				serving.Go(func() {
					_, _ = io.Copy(way[0], way[1]) // until one side closes
					_ = way[0].Close()
				})
			}
		}
	})
	tb.Cleanup(func() {
		_ = ln.Close()
		s.Close() // ends the connections
		serving.Wait()
	})
	return func() (net.Conn, error) { return net.Dial("tcp", ln.Addr().String()) }
}

// external connects a plain NATS client.
func external(tb testing.TB, addr string) *nats.Conn {
	tb.Helper()
	nc, err := nats.Connect("nats://" + addr)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(nc.Close)
	return nc
}

// hear subscribes to a subject and returns its messages.
func hear(tb testing.TB, c *Conn, subject, queue string) (<-chan capability.Message, capability.Subscription) {
	tb.Helper()
	came := make(chan capability.Message, 10_000)
	sub, err := c.Subscribe(tb.Context(), subject, queue, func(m capability.Message) { came <- m })
	if err != nil {
		tb.Fatal(err)
	}
	return came, sub
}

// answer subscribes to a subject and replies to each message.
func answer(tb testing.TB, c *Conn, subject, name string) {
	tb.Helper()
	_, err := c.Subscribe(tb.Context(), subject, "", func(m capability.Message) {
		if m.Reply != "" {
			_ = c.Reply(context.Background(), m.Reply, []byte(name+" heard "+string(m.Data)))
		}
	})
	if err != nil {
		tb.Fatal(err)
	}
}

func next(tb testing.TB, came <-chan capability.Message) capability.Message {
	tb.Helper()
	select {
	case m := <-came:
		return m
	case <-time.After(patience):
		tb.Fatalf("no message within %s", patience)
		return capability.Message{}
	}
}

// reaches waits until a published message arrives: servers learn of subscriptions with a delay.
func reaches(tb testing.TB, from *Conn, subject string, came <-chan capability.Message) {
	tb.Helper()
	eventually(tb, "a message passes", func() bool {
		if from.Publish(tb.Context(), subject, []byte("is anybody there")) != nil {
			return false
		}
		select {
		case <-came:
			return true
		case <-time.After(50 * time.Millisecond):
			return false
		}
	})
	if err := from.Check(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	for quiet := false; !quiet; { // drain messages in flight
		select {
		case <-came:
		case <-time.After(100 * time.Millisecond):
			quiet = true
		}
	}
}

func eventually(tb testing.TB, what string, ok func() bool) {
	tb.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); <-tick.C {
		if ok() {
			return
		}
	}
	tb.Fatalf("waited %s for this: %s", patience, what)
}

func want(tb testing.TB, err error, status capability.Status) {
	tb.Helper()
	if e := capability.FromError(err); e == nil || e.Status != status {
		tb.Fatalf("got %v, want %v", err, status)
	}
}

func portOf(tb testing.TB, addr string) int {
	tb.Helper()
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		tb.Fatal(err)
	}
	n, err := strconv.Atoi(port)
	if err != nil {
		tb.Fatal(err)
	}
	return n
}

func parse(tb testing.TB, url string) capability.Backend {
	tb.Helper()
	b, err := capability.ParseBackend(capability.TypeMessaging, url)
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

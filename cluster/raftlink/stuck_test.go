package raftlink

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// pipeHost is a stream layer in memory, whose link can lose or delay large writes.
type pipeHost struct {
	name      string
	hosts     map[string]*pipeHost
	accepted  chan net.Conn
	done      chan struct{}
	raft      atomic.Pointer[raft.Raft]
	transport *Transport

	loses, slow atomic.Bool
	breaks      atomic.Int32 // how many of the next writes find their connection broken
}

func (h *pipeHost) Addr() net.Addr { return &net.UnixAddr{Name: h.name} }
func (h *pipeHost) Close() error   { return nil }

func (h *pipeHost) Accept() (net.Conn, error) {
	select {
	case conn := <-h.accepted:
		return conn, nil
	case <-h.done:
		return nil, net.ErrClosed
	}
}

func (h *pipeHost) Dial(to raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	ours, theirs := net.Pipe()
	go func() { <-h.done; _ = ours.Close() }()
	select {
	case h.hosts[string(to)].accepted <- theirs:
		return pipeLink{ours, h, h.hosts[string(to)]}, nil
	case <-h.done:
		return nil, net.ErrClosed
	}
}

type pipeLink struct {
	net.Conn

	from, to *pipeHost
}

func (l pipeLink) Write(p []byte) (int, error) {
	switch {
	case l.from.breaks.Add(-1) >= 0:
		return 0, net.ErrClosed
	case len(p) <= 1400:
	case l.from.loses.Load() || l.to.loses.Load():
		return len(p), nil
	case l.from.slow.Load():
		time.Sleep(9 * time.Second)
	}
	return l.Conn.Write(p)
}

// startOnPipes starts three voters, and returns a function that finds their leader.
func startOnPipes(t *testing.T) (leader func() *pipeHost) {
	t.Helper()
	hosts := map[string]*pipeHost{}
	var all raft.Configuration
	for _, name := range []string{"a", "b", "c"} {
		hosts[name] = &pipeHost{name: name, hosts: hosts, accepted: make(chan net.Conn), done: make(chan struct{})}
		all.Servers = append(all.Servers, raft.Server{ID: raft.ServerID(name), Address: raft.ServerAddress(name)})
	}
	for name, h := range hosts {
		cfg, store := raft.DefaultConfig(), raft.NewInmemStore()
		cfg.LocalID, cfg.Logger, cfg.CommitTimeout = raft.ServerID(name), hclog.NewNullLogger(), 5*time.Second
		transport := NewTransport(&raft.NetworkTransportConfig{Stream: h, Timeout: 10 * time.Second, Logger: cfg.Logger},
			Member{NodeID: name, Done: h.done, Raft: h.raft.Load})
		r, err := raft.NewRaft(cfg, stateless{}, store, store, raft.NewInmemSnapshotStore(), transport)
		if err == nil {
			err = r.BootstrapCluster(all).Error()
		}
		if err != nil {
			t.Fatal(err)
		}
		h.raft.Store(r)
		h.transport = transport
		t.Cleanup(func() {
			close(h.done)
			if err := r.Shutdown().Error(); err != nil {
				t.Error(err)
			}
		})
	}
	time.Sleep(10 * time.Second)
	return func() *pipeHost {
		for _, h := range hosts {
			if h.raft.Load().State() == raft.Leader {
				return h
			}
		}
		t.Fatal("no node leads")
		return nil
	}
}

func (h *pipeHost) writeLarge() raft.Future { return h.raft.Load().Apply(make([]byte, 2000), 0) }

// A leader behind a tunnel with a wrong MTU kept its leadership, and no write succeeded again.
func TestLeaderWhoseEntriesAreLostStepsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := startOnPipes(t)
		sick := leader()
		sick.loses.Store(true)
		sick.writeLarge()
		time.Sleep(35 * time.Second)
		if leader() == sick {
			t.Fatal("the node still leads")
		}
		next := leader().raft.Load()
		term := next.CurrentTerm()
		if err := leader().writeLarge().Error(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		if next.CurrentTerm() != term {
			t.Fatal("one follower without entries has caused an election")
		}

		sick.loses.Store(false)
		time.Sleep(time.Minute)
		if err := next.LeadershipTransferToServer(raft.ServerID(sick.name), raft.ServerAddress(sick.name)).Error(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if err := sick.writeLarge().Error(); err != nil {
			t.Errorf("after the repair of its link, the node can't lead: %v", err)
		}
	})
}

func TestLeaderOutlastsASlowLinkAndShortLosses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startOnPipes(t)()
		h.slow.Store(true)
		for range 5 {
			h.loses.Store(true)
			written := h.writeLarge()
			time.Sleep(5 * time.Second)
			h.loses.Store(false)
			if err := written.Error(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second) // for the other follower
		}
	})
}

func TestPausesOfAHostDoNotCountAsLostEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &stuckWatch{timeout: 10 * time.Second}
		entries := &raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{{}}}
		for range 5 {
			if err := w.begin("b", entries); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			w.end("b", &raft.AppendEntriesRequest{Term: 1}, true)
			if w.end("b", entries, false) {
				t.Fatal("the follower counts as stuck")
			}
		}
	})
}

// After a rolling restart, the chosen voter asked for votes on its old connections, and lost.
func TestTransferSucceedsDespiteBrokenConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := startOnPipes(t)
		heir := leader().hosts["a"]
		if heir == leader() {
			heir = heir.hosts["b"]
		}
		heir.breaks.Store(2)
		leader().raft.Load().LeadershipTransferToServer(raft.ServerID(heir.name), raft.ServerAddress(heir.name))
		synctest.Wait()
		if leader() != heir {
			t.Errorf("node %s leads, want %s", leader().name, heir.name)
		}
	})
}

func TestIdleLeadersWithFaultyLinksStepDownOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := startOnPipes(t)
		stepsDown := func(faulty func(string) bool) bool {
			before := leader()
			before.transport.StepDownIf(faulty)
			time.Sleep(20 * time.Second)
			return leader() != before
		}
		for name := range leader().hosts {
			if stepsDown(func(id string) bool { return id == name }) {
				t.Fatal("one faulty link has ended the leadership")
			}
		}
		had := map[*pipeHost]bool{}
		for range 4 {
			h := leader()
			if got := stepsDown(func(string) bool { return true }); got == had[h] {
				t.Fatalf("node %s has stepped down before: %t; now: %t", h.name, had[h], got)
			}
			had[h] = true
		}
	})
}

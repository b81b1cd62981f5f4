package raftlink

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// tcpStream is a stream layer on loopback.
type tcpStream struct{ net.Listener }

func (tcpStream) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(to), timeout)
}

// heldLog is a log whose writes wait while the test has taken its token.
type heldLog struct {
	*raft.InmemStore

	token   chan struct{}
	writing *atomic.Bool
}

func newHeldLog() heldLog {
	l := heldLog{raft.NewInmemStore(), make(chan struct{}, 1), &atomic.Bool{}}
	l.token <- struct{}{}
	return l
}

func (l heldLog) StoreLogs(entries []*raft.Log) error {
	l.writing.Store(true)
	defer l.writing.Store(false)
	l.token <- <-l.token
	return l.InmemStore.StoreLogs(entries)
}

// stateless is a state machine that ignores its commands.
type stateless struct{}

func (stateless) Apply(*raft.Log) any                 { return nil }
func (stateless) Snapshot() (raft.FSMSnapshot, error) { return nil, raft.ErrNothingNewToSnapshot }
func (stateless) Restore(io.ReadCloser) error         { return nil }

// With Raft's pipeline, a follower got one batch for each wakeup of its sender. After a burst of
// writes, each further batch waited for the commit timeout, and a million keys took many minutes.
func TestBurstOfWritesDoesNotWaitForTheCommitTimeout(t *testing.T) {
	t.Parallel()
	follower := newHeldLog()
	leader, _ := startRaft(t, "leader", raft.NewInmemStore())
	_, addr := startRaft(t, "follower", follower)
	self := raft.Configuration{Servers: []raft.Server{{ID: "leader", Address: "127.0.0.1:1"}}}
	if err := leader.BootstrapCluster(self).Error(); err != nil {
		t.Fatal(err)
	}
	<-leader.LeaderCh()
	if err := leader.AddVoter("follower", addr, 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	if err := leader.Barrier(0).Error(); err != nil {
		t.Fatal(err)
	}

	<-follower.token
	var last raft.ApplyFuture
	for range 1000 {
		last = leader.Apply([]byte("x"), 0)
	}
	follower.token <- struct{}{}
	committed := make(chan error, 1)
	go func() { committed <- last.Error() }()
	select {
	case err := <-committed:
		if err != nil {
			t.Fatal(err)
		}
	case <-time.After(30 * time.Second):
		t.Fatalf("%d of %d entries are committed", leader.CommitIndex(), leader.LastIndex())
	}
}

// startRaft starts a node whose commit timeout never ends.
func startRaft(t *testing.T, id raft.ServerID, log raft.LogStore) (*raft.Raft, raft.ServerAddress) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cfg := raft.DefaultConfig()
	cfg.LocalID, cfg.Logger, cfg.CommitTimeout = id, hclog.NewNullLogger(), time.Hour
	cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaderLeaseTimeout = 3*time.Second, 3*time.Second, 3*time.Second
	var running atomic.Pointer[raft.Raft]
	done := make(chan struct{})
	transport := NewTransport(&raft.NetworkTransportConfig{Stream: tcpStream{ln}, Timeout: time.Minute, Logger: cfg.Logger},
		Member{NodeID: string(id), Done: done, Raft: running.Load})
	r, err := raft.NewRaft(cfg, stateless{}, log, raft.NewInmemStore(), raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	running.Store(r)
	t.Cleanup(func() {
		close(done)
		if err := r.Shutdown().Error(); err != nil {
			t.Error(err)
		}
	})
	return r, transport.LocalAddr()
}

package raftcopy

import (
	"io"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

// rotting is a log whose first entry can become damaged.
type rotting struct {
	*raft.InmemStore

	rotten atomic.Bool
}

func (r *rotting) GetLog(index uint64, l *raft.Log) error {
	if index == 1 && r.rotten.Load() {
		return damage.Errorf("log", "it has no intact entry 1")
	}
	return r.InmemStore.GetLog(index, l)
}

type stateless struct{}

func (stateless) Apply(*raft.Log) any                  { return nil }
func (stateless) Snapshot() (raft.FSMSnapshot, error)  { return stateless{}, nil }
func (stateless) Persist(sink raft.SnapshotSink) error { return sink.Close() }
func (stateless) Release()                             {}
func (stateless) Restore(r io.ReadCloser) error        { return r.Close() }

// leading returns the seat of a single voter. Nothing looks after its copy.
func leading(t *testing.T) (*Seat, *rotting) {
	t.Helper()
	return leadingWith(t, stateless{})
}

func leadingWith(t *testing.T, state raft.FSM) (*Seat, *rotting) {
	t.Helper()
	g, err := New(Config{NodeID: "n1", MarkPath: filepath.Join(t.TempDir(), "mark"), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	s, store := g.newSeat(Parts{Config: raft.DefaultConfig()}), &rotting{InmemStore: raft.NewInmemStore()}
	cfg, snapshots := s.Config, raft.NewInmemSnapshotStore()
	cfg.LocalID, cfg.Logger = "n1", hclog.NewNullLogger()
	addr, transport := raft.NewInmemTransport("")
	alone := raft.Configuration{Servers: []raft.Server{{ID: cfg.LocalID, Address: addr}}}
	if err := raft.BootstrapCluster(cfg, store, store, snapshots, transport, alone); err != nil {
		t.Fatal(err)
	}
	if s.Raft, err = raft.NewRaft(cfg, state, watched{store, s}, store, snapshots, transport); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		close(s.done)
		if err := s.Raft.Shutdown().Error(); err != nil {
			t.Error(err)
		}
	})
	s.running.Store(true)
	<-s.Raft.LeaderCh()
	if err := s.Raft.Barrier(0).Error(); err != nil {
		t.Fatal(err)
	}
	return s, store
}

// A disk that failed some of its reads passed the check of the log, and then ended the node.
func TestEntryThatCannotBeReadAtTheStartIsAnError(t *testing.T) {
	store, cfg := &rotting{InmemStore: raft.NewInmemStore()}, raft.DefaultConfig()
	cfg.LocalID, cfg.Logger = "n1", hclog.NewNullLogger()
	must(t, store.StoreLogs([]*raft.Log{{Index: 1}, {Index: 2}}))
	store.rotten.Store(true)
	_, transport := raft.NewInmemTransport("")
	if _, err := newRaft(cfg, stateless{}, store, store, raft.NewInmemSnapshotStore(), transport); !damage.Is(err) {
		t.Errorf("got %v", err)
	}
}

// A leader reads its oldest entry every ten seconds, for a metric. If that was damaged, a single
// node closed its copy and could not open it again, although its state was intact.
func TestDamageOfTheOldestEntryLeavesTheCopyOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, store := leading(t)
		store.rotten.Store(true)
		time.Sleep(time.Minute) // of the bubble
		if len(s.unfit) > 0 || len(s.suspected) == 0 {
			t.Errorf("the copy is given up: %t; it will be mended: %t", len(s.unfit) > 0, len(s.suspected) > 0)
		}
	})
}

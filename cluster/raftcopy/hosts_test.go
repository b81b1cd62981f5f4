package raftcopy

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/test/bufconn"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/cluster/raftlog"
	"github.com/wasmatrix/wasmatrix/cluster/succession"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
)

// hosts is a group in a synctest bubble, whose logs are on slow disks that lose unsynced data.
// The test fails if a host applies an entry that it could lose, or replaces an applied one.
type hosts struct {
	t       *testing.T
	all     []*host
	ports   sync.Map // *bufconn.Listener by node id
	applied sync.Map // the term by index

	evidence  sync.Map     // succession.Voter by node id
	transfers atomic.Int32 // of the leadership, counted when they begin
}

// host is one member, from a start until its power fails.
type host struct {
	*raftlog.Log
	raft.StableStore
	stateless

	of        *hosts
	id        string
	markDir   string
	snapshots raft.SnapshotStore
	disk      *disktest.Disk
	seat      *Seat
	syncTime  atomic.Int64
	voteTime  atomic.Int64 // for each write of the term or the vote
	off       atomic.Bool
	bars      atomic.Pointer[string] // the id of the node that it finds sick
	led       atomic.Uint64          // the last term in which it was seen to lead
}

func startHosts(t *testing.T, count int) *hosts {
	t.Helper()
	g := &hosts{t: t}
	var members raft.Configuration
	for n := range count {
		h := &host{
			of: g, id: strconv.Itoa(n), markDir: disktest.WithoutSyncs(t),
			StableStore: raft.NewInmemStore(), snapshots: raft.NewInmemSnapshotStore(),
		}
		h.start(t.TempDir())
		g.all = append(g.all, h)
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(h.id), Address: raft.ServerAddress(h.id)})
	}
	must(t, g.all[0].seat.Raft.BootstrapCluster(members).Error())
	return g
}

func (g *hosts) stop() {
	for _, h := range g.all {
		h.stop()
	}
	time.Sleep(time.Minute) // for the timers of requests in flight
}

// leader waits for a leader that has committed an entry.
func (g *hosts) leader() *host {
	g.t.Helper()
	for range 600 {
		for _, h := range g.all {
			if h.seat.Leads() && h.seat.Raft.Barrier(0).Error() == nil {
				return h
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	g.t.Fatal("there is no leader")
	return nil
}

func (g *hosts) judge(view *succession.View) {
	for id, voter := range g.evidence.Range {
		view.Voters[id.(string)] = voter.(succession.Voter)
	}
	view.LeastDistance = view.Voters[view.Leader].Distance
}

// cutPower restarts some hosts with what their disks have kept.
func (g *hosts) cutPower(hit func(*host) bool) {
	for _, h := range g.all {
		h.off.Store(hit(h))
	}
	var stopping sync.WaitGroup
	for _, h := range g.all {
		if h.off.Load() {
			stopping.Go(h.stop)
		}
	}
	stopping.Wait()
	for n, h := range g.all {
		if h.off.Load() {
			dir := g.t.TempDir()
			h.disk.AfterPowerFailure(dir, rand.Uint64N(3))
			g.all[n] = &host{of: g, id: h.id, markDir: h.markDir, StableStore: h.StableStore, snapshots: h.snapshots}
			g.all[n].start(dir)
		}
	}
}

func (h *host) start(dir string) {
	t, log := h.of.t, slog.New(slog.DiscardHandler)
	h.disk = disktest.New(t, dir)
	h.disk.BeforeSync(func(string) error {
		if h.off.Load() {
			return errors.New("no power")
		}
		return nil
	})
	var err error
	h.Log, err = raftlog.Open(filepath.Join(dir, "log"))
	must(t, err)
	timing := Timing{
		Heartbeat: time.Second, Election: time.Second, Lease: time.Second, LeaderPace: time.Second,
		Commit: time.Second, Request: 5 * time.Second, DiskHang: time.Hour,
	}
	life, end := context.WithCancel(t.Context())
	guard, stream := guardIn(t, h.markDir), memoryStream{bufconn.Listen(4096), h.of, life, end}
	guard.cfg.NodeID, guard.cfg.AskTimeout = h.id, time.Second
	h.of.ports.Store(h.id, stream.Listener)
	h.seat, err = guard.Start(Parts{
		Timing: timing, Config: timing.RaftConfig(h.id, raftlink.LineLog{Log: log}), Log: log,
		Store: h, Overlap: true, Snapshots: h.snapshots, State: h,
		Stream: stream, Gate: raftlink.NewGate(stream, raftlink.Founding{}, log), Addr: func(id string) string { return id },
		Barred: func(id string) bool { return h.bars.Load() != nil && *h.bars.Load() == id },
		Judge:  h.of.judge, BeforeHandOver: func(context.Context) { h.of.transfers.Add(1) },
	})
	must(t, err)
	if guard.Abstains() {
		t.Errorf("host %s has lost entries that it had committed", h.id)
	}
}

func (h *host) stop() {
	if err := errors.Join(h.seat.Stop(), h.Close()); err != nil {
		h.of.t.Error(err)
	}
}

func (h *host) StoreLogs(entries []*raft.Log) error {
	time.Sleep(time.Duration(h.syncTime.Load()))
	for _, e := range entries {
		if term, ok := h.of.applied.Load(e.Index); ok && term.(uint64) < e.Term {
			h.of.t.Errorf("host %s replaces entry %d, which was applied", h.id, e.Index)
		}
	}
	err := h.Log.StoreLogs(entries)
	if errors.Is(err, raftlink.ErrClosed) {
		h.of.t.Errorf("host %s writes after it has stopped", h.id)
	}
	return err
}

func (h *host) Set(key, value []byte) error {
	time.Sleep(time.Duration(h.voteTime.Load()))
	return h.StableStore.Set(key, value)
}

func (h *host) SetUint64(key []byte, value uint64) error {
	time.Sleep(time.Duration(h.voteTime.Load()))
	return h.StableStore.SetUint64(key, value)
}

func (h *host) Apply(e *raft.Log) any {
	if !h.has(e.Index) {
		h.of.t.Errorf("host %s applies entry %d, which isn't on its disk", h.id, e.Index)
	}
	if term, _ := h.of.applied.LoadOrStore(e.Index, e.Term); term != e.Term {
		h.of.t.Errorf("entry %d was applied with the terms %d and %d", e.Index, term, e.Term)
	}
	return nil
}

// has reports whether the host has synced an entry.
func (h *host) has(index uint64) bool { return h.GetLog(index, new(raft.Log)) == nil }

type memoryStream struct {
	*bufconn.Listener

	of   *hosts
	life context.Context // of its connections
	end  context.CancelFunc
}

func (m memoryStream) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(m.life, timeout)
	defer cancel()
	port, _ := m.of.ports.Load(string(to))
	return m.own(port.(*bufconn.Listener).DialContext(ctx))
}

func (m memoryStream) Accept() (net.Conn, error) { return m.own(m.Listener.Accept()) }

func (m memoryStream) own(conn net.Conn, err error) (net.Conn, error) {
	if err == nil {
		context.AfterFunc(m.life, func() { _ = conn.Close() })
	}
	return conn, err
}

func (m memoryStream) Close() error {
	m.end()
	return m.Listener.Close()
}

// Cut needn't do anything, because a disk fails only when its host stops.
func (memoryStream) Cut()     {}
func (memoryStream) Restore() {}

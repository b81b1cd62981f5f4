package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// seat is this node's part in one quorum: the log and snapshots on disk, and the Raft that uses
// them. When a new quorum is founded, the node gets a new seat, and everything else keeps running.
type seat struct {
	stores

	quorum Quorum
	gate   *raftlink.Gate
	raft   *raft.Raft
	copy   *raftcopy.Seat
	done   chan struct{} // closed before Raft is stopped
	end    func()        // closes done

	configuring sync.Mutex // held while Raft's settings change
}

// logFile is the name of Raft's log in its quorum's directory.
const logFile = "raft.db"

// stores is Raft's state on disk.
type stores struct {
	bolt      *raftlink.Bolt
	snapshots *raftlink.Snapshots
}

// seatKeeper holds this node's current seat. It changes the seat when a new quorum is founded, or
// the copy on disk is damaged.
type seatKeeper struct {
	cfg        Config
	fsm        *raftfsm.FSM
	openStream func() StreamLayer
	guard      *raftcopy.Guard
	peers      *peerFile
	metrics    *metrics
	changes    *changes
	news       signal // raised when the seat or diskFails has changed
	id         *idKeeper
	roster     *roster

	seat      atomic.Pointer[seat] // set by open
	diskFails atomic.Bool          // Raft can't write, so its connections are cut

	switching sync.Mutex // held while the seat changes; guards closed
	closed    bool
}

// open opens the seat in the quorum that this node belongs to.
func (k *seatKeeper) open() error {
	q, err := readQuorum(k.cfg.DataDir)
	if err != nil {
		return err
	}
	return k.sit(q)
}

// close closes the current seat, and prevents another one. A second call does nothing.
func (k *seatKeeper) close() error {
	k.switching.Lock()
	defer k.switching.Unlock()
	k.closed = true
	if s := k.current(); s != nil {
		return s.close()
	}
	return nil
}

// current returns the seat, or nil until open has succeeded.
func (k *seatKeeper) current() *seat { return k.seat.Load() }

func (k *seatKeeper) openStores(dir string) (s stores, err error) {
	if err := atomicfile.MkdirAll(dir); err != nil {
		return s, err
	}
	if s.bolt, err = raftlink.Open(raftboltdb.Options{Path: filepath.Join(dir, logFile)}); err != nil {
		return s, err
	}
	s.snapshots, err = raftlink.OpenSnapshots(dir, snapshotsKept, k.raftLogger())
	if err != nil {
		return s, errors.Join(fmt.Errorf("open the snapshots: %w", err), s.bolt.Close())
	}
	return s, nil
}

// openSeat opens the log and starts Raft. Without any state, Raft waits until the cluster is
// founded or the node is added.
func (k *seatKeeper) openSeat(q Quorum) (*seat, error) {
	dir := q.dir(k.cfg.DataDir)
	opened, err := k.openStores(dir)
	if err != nil {
		return nil, err
	}
	if err := k.guard.Compare(raftlink.Founding(q), dir, opened.bolt, opened.snapshots); err != nil {
		return nil, errors.Join(err, opened.bolt.Close())
	}
	has, err := raft.HasExistingState(opened.bolt, opened.bolt, opened.snapshots)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("read the log: %w", err), opened.bolt.Close())
	}
	stream := k.openStream()
	k.diskFails.Store(false)
	s := &seat{stores: opened, quorum: q, gate: raftlink.NewGate(stream, raftlink.Founding(q), k.cfg.Log)}
	s.done = make(chan struct{})
	s.end = sync.OnceFunc(func() { close(s.done) })
	t := k.cfg.timing()
	s.copy = k.guard.NewSeat(raftcopy.Parts{
		Founding: raftlink.Founding(q), Gate: s.gate, Addr: k.roster.addrOf, Read: s.read, Rewrite: s.rewrite, Done: s.done,
	})
	transport := raftlink.NewTransport(&raft.NetworkTransportConfig{
		Stream: s.gate, Timeout: raftIOTimeout, Logger: k.raftLogger(), ServerAddressProvider: addresses{k.roster, k},
	}, s.copy.Member())
	path := filepath.Join(dir, logFile)
	store := &raftlink.Watchdog{
		Store: s.copy.Watch(s.bolt), Limit: t.diskHang, Stream: stream, Log: k.cfg.Log.With("component", "raft"), Done: s.done,
		Wrote: func(took time.Duration) { k.metrics.wrote(path, took) }, Cut: k.cut,
	}
	snapshots := datedSnapshots{s.snapshots, k.metrics}
	if err = snapshots.look(); err == nil {
		s.raft, err = raft.NewRaft(k.raftConfig(t), k.fsm, store, s.copy.Votes(store), s.copy.WatchSnapshots(snapshots), transport)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start raft: %w", s.copy.Explain(err)), transport.Close(), s.bolt.Close())
	}
	s.copy.Start(s.raft)
	s.gate.Answer(s.raft)
	if has || q != (Quorum{}) {
		k.id.markFounded()
	}
	if !has || k.id.get() != "" {
		return s, nil
	}
	id, err := k.idInLog(s.bolt)
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	if id != "" {
		k.id.learn(id)
	}
	return s, nil
}

// cut records that Raft's connections were cut, because the disk hangs or fails, or restored. The
// leader replaces a voter that announces this.
func (k *seatKeeper) cut(cut bool) {
	if cut {
		k.metrics.hangs.Inc()
	}
	k.diskFails.Store(cut)
	k.news.raise()
}

// stop stops Raft. Its state on disk remains readable.
func (s *seat) stop() error {
	s.end()
	defer s.copy.Wait()
	return s.raft.Shutdown().Error()
}

// wait waits for a future of the seat's Raft until ctx ends or that Raft stops.
func (s *seat) wait(ctx context.Context, f raft.Future) error { return raftlink.Wait(ctx, f, s.done) }

// reconfigure changes settings of the running Raft.
func (s *seat) reconfigure(change func(*raft.ReloadableConfig)) error {
	s.configuring.Lock()
	defer s.configuring.Unlock()
	rc := s.raft.ReloadableConfig()
	if change(&rc); rc == s.raft.ReloadableConfig() {
		return nil
	}
	return s.raft.ReloadConfig(rc)
}

// close stops Raft and closes its log. A second call does nothing.
func (s *seat) close() error { return errors.Join(s.stop(), s.bolt.Close()) }

func (s *seat) shut() bool { return s.raft.State() == raft.Shutdown }

// raft returns the Raft of the current seat. After a switch, the old one returns ErrRaftShutdown.
func (k *seatKeeper) raft() *raft.Raft { return k.current().raft }

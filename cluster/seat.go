package cluster

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/wasmatrix/wasmatrix/cluster/diskwatch"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/cluster/succession"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// seat is this node's part in one quorum: the log and snapshots on disk, and the Raft that uses
// them. When a new quorum is founded, the node gets a new seat, and everything else keeps running.
type seat struct {
	stores

	quorum Quorum
	raft   *raft.Raft
	copy   *raftcopy.Seat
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
	news       chan struct{} // raised when the seat has changed, or was cut off
	disk       *diskwatch.Watch
	id         *idKeeper
	roster     *roster
	judge      func(*succession.View)

	seat atomic.Pointer[seat] // set by open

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
	s.snapshots, err = raftlink.OpenSnapshots(dir, snapshotsKept, k.raftLog().Logger())
	if err != nil {
		return s, errors.Join(fmt.Errorf("open the snapshots: %w", err), s.bolt.Close())
	}
	return s, nil
}

// hasState reports whether the node has been part of a cluster. It undoes an interrupted founding,
// which leaves term 1 without an entry. Nothing else does, because the first election is in term 2.
func (s stores) hasState() (bool, error) {
	termless := raft.NewInmemStore()
	if entries, err := raft.HasExistingState(s.bolt, termless, s.snapshots); entries || err != nil {
		return entries, err
	}
	key := []byte("CurrentTerm")
	if term, err := s.bolt.GetUint64(key); err == nil && term == 1 {
		return false, s.bolt.SetUint64(key, 0)
	}
	return raft.HasExistingState(s.bolt, s.bolt, s.snapshots)
}

// openSeat opens the log and starts Raft.
func (k *seatKeeper) openSeat(q Quorum) (*seat, error) {
	dir := q.dir(k.cfg.DataDir)
	opened, err := k.openStores(dir)
	if err != nil {
		return nil, err
	}
	has, err := opened.hasState()
	snapshots := datedSnapshots{opened.snapshots, k.metrics}
	if err = errors.Join(err, snapshots.look()); err != nil {
		return nil, errors.Join(fmt.Errorf("read the log: %w", err), opened.bolt.Close())
	}
	s, stream, founding := &seat{stores: opened, quorum: q}, k.openStream(), raftlink.Founding(q)
	s.copy, err = k.guard.Start(raftcopy.Parts{
		Founding: founding, Dir: dir, Timing: k.cfg.timing().Timing, Config: k.raftConfig(), Log: k.cfg.Log.With("component", "raft"),
		Store: s.bolt, Snapshots: snapshots, State: k.fsm, Read: s.read,
		Stream: stream, Gate: raftlink.NewGate(stream, founding, k.cfg.Log), Addr: k.roster.addrOf, Barred: k.barred,
		Wrote: func(took time.Duration) { k.metrics.wrote(filepath.Join(dir, logFile), took) }, Cut: k.cut,
		Probed: k.disk.Probed,
		Judge: func(view *succession.View) {
			if k.current() != nil { // Raft starts before the first seat is in place
				k.judge(view)
			}
		},
	})
	if err != nil {
		return nil, errors.Join(err, s.bolt.Close())
	}
	s.raft, has = s.copy.Raft, has || k.guard.Mark().Term > 0 // the mark has given a lost copy its term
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

// cut records that Raft's connections were cut, because the disk hangs or fails, or restored.
func (k *seatKeeper) cut(cut bool) {
	if cut {
		k.metrics.hangs.Inc()
	}
	k.disk.Report(raftcopy.Metadata, cut)
	wake.Up(k.news)
}

// close stops Raft and closes its log. A second call does nothing.
func (s *seat) close() error { return errors.Join(s.copy.Stop(), s.bolt.Close()) }

func (s *seat) shut() bool { return s.raft.State() == raft.Shutdown }

// raft returns the Raft of the current seat. After a switch, the old one returns ErrRaftShutdown.
func (k *seatKeeper) raft() *raft.Raft { return k.current().raft }

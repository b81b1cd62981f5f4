package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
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

func (c *Cluster) openStores(dir string) (s stores, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return s, err
	}
	if s.bolt, err = raftlink.Open(raftboltdb.Options{Path: filepath.Join(dir, logFile)}); err != nil {
		return s, err
	}
	s.snapshots, err = raftlink.OpenSnapshots(dir, snapshotsKept, c.raftLogger())
	if err != nil {
		return s, errors.Join(fmt.Errorf("open the snapshots: %w", err), s.bolt.Close())
	}
	return s, nil
}

// openSeat opens the log and starts Raft. Without any state, Raft waits until the cluster is
// founded or the node is added.
func (c *Cluster) openSeat(q Quorum) (*seat, error) {
	dir := q.dir(c.cfg.DataDir)
	opened, err := c.openStores(dir)
	if err != nil {
		return nil, err
	}
	if err := c.guard.Compare(raftlink.Founding(q), dir, opened.bolt, opened.snapshots); err != nil {
		return nil, errors.Join(err, opened.bolt.Close())
	}
	has, err := raft.HasExistingState(opened.bolt, opened.bolt, opened.snapshots)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("read the log: %w", err), opened.bolt.Close())
	}
	stream := c.openStream()
	c.diskFails.Store(false)
	s := &seat{stores: opened, quorum: q, gate: raftlink.NewGate(stream, raftlink.Founding(q), c.cfg.Log)}
	s.done = make(chan struct{})
	s.end = sync.OnceFunc(func() { close(s.done) })
	t := c.cfg.timing()
	s.copy = c.guard.NewSeat(raftcopy.Parts{
		Founding: raftlink.Founding(q), Gate: s.gate, Addr: c.addrOf, Read: s.read, Rewrite: s.rewrite, Done: s.done,
	})
	transport := raftlink.NewTransport(&raft.NetworkTransportConfig{
		Stream: s.gate, Timeout: raftIOTimeout, Logger: c.raftLogger(), ServerAddressProvider: addresses{c},
	}, s.copy.Member())
	path := filepath.Join(dir, logFile)
	store := &raftlink.Watchdog{
		Store: s.copy.Watch(s.bolt), Limit: t.diskHang, Stream: stream, Log: c.cfg.Log.With("component", "raft"), Done: s.done,
		Wrote: func(took time.Duration) { c.metrics.wrote(path, took) }, Cut: c.cut,
	}
	snapshots := datedSnapshots{s.snapshots, c.metrics}
	if err = snapshots.look(); err == nil {
		s.raft, err = raft.NewRaft(c.raftConfig(t), c.fsm, store, s.copy.Votes(store), s.copy.WatchSnapshots(snapshots), transport)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start raft: %w", s.copy.Explain(err)), transport.Close(), s.bolt.Close())
	}
	s.copy.Start(s.raft)
	s.gate.Answer(s.raft)
	c.mu.Lock()
	named := c.clusterID != ""
	c.founded = c.founded || has || named || q != (Quorum{})
	c.mu.Unlock()
	if !has || named {
		return s, nil
	}
	id, err := c.idInLog(s.bolt)
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	if id != "" {
		c.learnClusterID(id)
	}
	return s, nil
}

// cut records that Raft's connections were cut, because the disk hangs or fails, or restored. The
// leader replaces a voter that announces this.
func (c *Cluster) cut(cut bool) {
	if cut {
		c.metrics.hangs.Inc()
	}
	c.diskFails.Store(cut)
	select {
	case c.news <- struct{}{}:
	default: // there is already a token
	}
}

// stop stops Raft. Its state on disk remains readable.
func (s *seat) stop() error {
	s.end()
	defer s.copy.Wait()
	return s.raft.Shutdown().Error()
}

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
func (c *Cluster) raft() *raft.Raft { return c.seat.Load().raft }

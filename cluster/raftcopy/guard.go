package raftcopy

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The groups, by the names that operators see.
const (
	Metadata  = "metadata"
	Keys      = "keys"
	Databases = "databases"
)

// The parts of a copy that a guard lists as damaged.
const (
	wholeCopy = "the whole copy"
	markFile  = "the mark"
)

// Config configures a Guard.
type Config struct {
	NodeID        string
	Group         string // Metadata, Keys or Databases
	MarkPath      string // outside of the copy's directory, so that it isn't deleted with it
	QuarantineDir string // holds a damaged copy until the node has a new one
	// AskTimeout is how long another member may take to answer.
	AskTimeout time.Duration
	Log        *slog.Logger
	// Event records that damage was found or healed. nil for no events.
	Event func(kind string, details map[string]string)
}

// Guard remembers what a node has had of a group. It outlives the seats.
type Guard struct {
	// Damage lists the damaged parts of the copy.
	Damage damage.List

	cfg      Config
	mark     atomic.Pointer[Mark] // never changed in place; readers don't wait for the disk
	resigned atomic.Bool

	writing sync.Mutex // held while the mark changes; guards the fields below
	written Mark
	unknown bool // the file is damaged, so the mark counts for any founding
}

// New returns a guard with the mark from its file.
func New(cfg Config) (*Guard, error) {
	g := &Guard{cfg: cfg}
	g.Damage.Tell = g.tell
	m, err := readMark(cfg.MarkPath)
	g.written = m
	if damage.Is(err) {
		cfg.Log.Warn("the mark of a copy is damaged; writing it again", "err", err)
		m.Index, g.unknown, err = 1, true, nil // only a node that had entries writes the file
	}
	g.mark.Store(&m)
	return g, err
}

// Mark returns how far the log has been.
func (g *Guard) Mark() Mark { return *g.mark.Load() }

// Abstains reports whether the node must stay out of elections.
func (g *Guard) Abstains() bool { return g.mark.Load().Abstains }

// Unusable reports whether the copy as a whole is known to be damaged.
func (g *Guard) Unusable() bool {
	return slices.ContainsFunc(g.Damage.Open(), func(f damage.Finding) bool { return f.Part == wholeCopy })
}

// change edits the mark of a founding, and writes it unless the node has never had an entry. The
// edit takes effect even if it can't be written.
func (g *Guard) change(f raftlink.Founding, edit func(*Mark)) error {
	g.writing.Lock()
	defer g.writing.Unlock()
	m := g.Mark()
	if m.Founding != f && !g.unknown {
		m = Mark{}
	}
	m.Founding, g.unknown = f, false
	edit(&m)
	g.mark.Store(&m)
	if m.Index == 0 && !m.Abstains || reflect.DeepEqual(m, g.written) {
		return nil
	}
	if err := writeMark(g.cfg.MarkPath, m); err != nil {
		return err
	}
	g.written = m
	return nil
}

// Founded records that this node has founded the group, so that it never does that again.
func (g *Guard) Founded(f raftlink.Founding, dir string, voters []string) error {
	return g.change(f, func(m *Mark) { m.Dir, m.Index, m.Voters = dir, 1, voters })
}

// compare compares a copy with the mark, before Raft starts. If the copy lacks something, the node
// abstains. It returns a [*damage.Error] if Raft can't start with the copy.
func (g *Guard) compare(f raftlink.Founding, dir string, store raftlink.Store, snapshots raft.SnapshotStore) error {
	if err := raftlink.CheckWhole(dir, store, snapshots); err != nil {
		return err
	}
	index, term, err := endOf(store, snapshots)
	if err != nil {
		return fmt.Errorf("read the log in %s: %w", dir, err)
	}
	err = g.change(f, func(m *Mark) {
		m.Dir, m.Abstains = filepath.Base(dir), m.Abstains || index < m.Index || term < m.Term
	})
	m := g.Mark()
	switch {
	case !m.Abstains:
		g.Damage.Healed(wholeCopy)
		if err != nil { // a full disk must not keep the node from starting
			g.cfg.Log.Warn("could not write the mark of a copy; retrying", "err", err)
		}
		return nil
	case err != nil:
		return err
	}
	if !m.Released {
		g.found(m.Voters, damage.Errorf(dir, "it is missing or stale: it ends at entry %d in term %d, but has had entry %d and term %d",
			index, term, m.Index, m.Term))
	}
	if term < m.Term { // a deposed leader must not find a follower here
		return store.SetUint64(keyTerm, m.Term)
	}
	return nil
}

// endOf returns the newest entry and the term of a copy.
func endOf(store raftlink.Store, snapshots raft.SnapshotStore) (index, term uint64, err error) {
	if index, err = store.LastIndex(); err != nil {
		return 0, 0, err
	}
	all, err := snapshots.List()
	if err != nil {
		return 0, 0, err
	}
	if len(all) > 0 {
		index = max(index, all[0].Index)
	}
	term, err = storedTerm(store)
	return index, term, err
}

// found records that the whole copy of a group with these voters is damaged.
func (g *Guard) found(voters []string, cause error) {
	g.Damage.Found(wholeCopy, cause)
	if slices.Equal(voters, []string{g.cfg.NodeID}) {
		g.Damage.Lost(wholeCopy)
	}
}

// Refuse records that a copy can't be opened, and that no other voter could replace it.
func (g *Guard) Refuse(cause error) {
	g.Damage.Found(wholeCopy, cause)
	g.Damage.Lost(wholeCopy)
}

// Quarantine moves the files of a damaged copy away, so that the node starts without any. They are
// deleted when the node has a new copy. Raft must not be running.
func (g *Guard) Quarantine(f raftlink.Founding, cause error, paths ...string) error {
	g.found(g.Mark().Voters, cause)
	if err := g.change(f, func(m *Mark) { m.Abstains = true }); err != nil {
		return err
	}
	if err := atomicfile.MkdirAll(g.cfg.QuarantineDir); err != nil {
		return err
	}
	for _, path := range paths {
		target := filepath.Join(g.cfg.QuarantineDir, filepath.Base(path))
		_, err := os.Lstat(target)
		if err == nil { // the earlier copy has more than its unfinished replacement
			err = os.RemoveAll(path)
		} else if err = os.Rename(path, target); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err = errors.Join(err, atomicfile.SyncPath(g.cfg.QuarantineDir), atomicfile.SyncPath(filepath.Dir(path))); err != nil {
			return fmt.Errorf("quarantine a damaged copy: %w", err)
		}
	}
	return nil
}

// Release records that the node is about to delete its copy, and deletes one that is quarantined.
// The node abstains until it has a new copy. Otherwise it could elect another former voter, whose
// old log still names them both. Raft must not be running.
func (g *Guard) Release(f raftlink.Founding, dir string) error {
	if err := g.change(f, func(m *Mark) { m.Dir, m.Abstains, m.Released = dir, true, true }); err != nil {
		return err
	}
	return os.RemoveAll(g.cfg.QuarantineDir)
}

// caughtUp ends the abstention.
func (g *Guard) caughtUp(f raftlink.Founding) error {
	err := g.change(f, func(m *Mark) { m.Abstains, m.Released = false, false })
	g.Damage.Healed(wholeCopy)
	return errors.Join(err, os.RemoveAll(g.cfg.QuarantineDir))
}

// verifyMark writes the mark again if its file has changed.
func (g *Guard) verifyMark() error {
	g.writing.Lock()
	defer g.writing.Unlock()
	stored, err := readMark(g.cfg.MarkPath)
	switch {
	case err != nil && !damage.Is(err):
		return err
	case g.unknown || err == nil && reflect.DeepEqual(stored, g.written):
		return nil
	case err == nil:
		err = damage.Errorf(g.cfg.MarkPath, "it is missing or stale")
	}
	g.Damage.Found(markFile, err)
	if err := writeMark(g.cfg.MarkPath, g.written); err != nil {
		return err
	}
	g.Damage.Healed(markFile)
	return nil
}

// Describe returns the state of the copy. s is nil while the copy isn't open.
func (g *Guard) Describe(s *Seat) *pb.DataCopy {
	m := g.Mark()
	c := &pb.DataCopy{
		Group: g.cfg.Group, Generation: m.Generation, FounderId: m.Founder, CommittedIndex: m.Index, VoterIds: m.Voters,
		Abstains: m.Abstains, Damage: Describe(g.Damage.Open()),
	}
	if s == nil {
		return c
	}
	c.Generation, c.FounderId, c.LeaderId = s.Founding.Generation, s.Founding.Founder, s.Leader()
	index, term := s.lastEntry()
	c.LastIndex, c.LastTerm = s.overlapped.syncedUpTo(index), term
	c.CommittedIndex = max(c.GetCommittedIndex(), s.Raft.CommitIndex())
	if voters := raftlink.Voters(s.Raft); len(voters) > 0 && !m.Abstains { // an old log has old voters
		c.VoterIds, c.StandbyIds = voters, raftlink.Standbys(s.Raft)
	}
	return c
}

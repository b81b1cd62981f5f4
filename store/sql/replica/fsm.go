package replica

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// fsm applies the group's log to the files of the databases. It doesn't sync them before the next
// snapshot. Applying an entry again does no harm, because entries consist of whole blocks.
type fsm struct {
	dir        string // of the files, and for temporary ones
	log        *slog.Logger
	snapshots  *snapshots
	recovering bool
	due        chan uint64
	broke      chan struct{}
	breaking   sync.Once

	history atomic.Pointer[history.Log] // of the current files
	past    history.Config              // for opening it
	refill  signal                      // wakes its keeper
	delta   []byte                      // a buffer; only Raft's goroutine uses it

	slow      slowLog
	creations creations

	damage        *damage.List
	heal, compare signal        // wake keepHealing and keepComparing
	comparing     chan struct{} // has a token during a comparison with the other replicas

	applying sync.Mutex    // held while an entry is applied, around mu
	applied  atomic.Uint64 // the last command, or a later entry if the manifest doesn't know
	caughtUp atomic.Bool   // the files have no blocks of later entries

	yielded atomic.Bool // the files are closed, and another replica's blocks are written to them
	loadID  string      // changes with each load; the lock applying guards it
	pace    pace

	// Only Raft's goroutine uses these fields.
	reach   uint64
	logged  int64  // bytes of the log since the last snapshot
	entries uint64 // and its entries
	term    uint64 // of the last entry
	plain   records
	// kept is the entries of the log before those, which replicas that lag behind may still need.
	kept uint64
	// touched counts the databases that were changed after the entry asked, at which the last
	// snapshot became due.
	touched       int
	asked         uint64
	manifestBytes int64 // about what the databases take in the last manifest

	mu      sync.Mutex // guards the fields below, and those of the databases
	files   *pages.Dir // nil before the first load
	stored  map[key]*stored
	owned   census
	retired []*pages.Disk // files that the last snapshot may still name
	calls   *calls
	alarms  *alarmWatch // nil unless this node leads
	origin  string      // of the manifest that named the files
	horizon *horizon    // of the current files; nil after Close
}

// stored is a database on this node.
type stored struct {
	key

	file *pages.File
	base string // the name of the file; "" before its first transaction
	// changed is the last entry that was applied to the file. The lock applying guards it.
	changed uint64
	health  health

	counted bool   // in the census, since it exists
	owner   string // whose quota it counts against; "" for nobody's
	alarm   *int64 // of a Durable Object; nil if only the file has it
	burst   burst
	// described is the database in the last manifest, or nil. It serves again while the file has the
	// state describedAt.
	described   *pb.StoredDatabase
	describedAt pages.State

	// The blocks of a transaction that takes several entries, until its last one.
	staged     *pages.Disk
	stagedSize int64
	stagedTerm uint64
	stagedSums []byte // as in the manifest
}

var errVoid = errors.New("the entry is damaged, or belongs to another leadership")

// Broke implements [raftgroup.State].
func (f *fsm) Broke() <-chan struct{} { return f.broke }

// Due implements [raftgroup.State].
func (f *fsm) Due() <-chan uint64 { return f.due }

// Close closes all files.
func (f *fsm) Close() error {
	f.snapshots.freeze(true)
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.closeLocked()
}

func (f *fsm) closeLocked() (err error) {
	f.caughtUp.Store(false)
	if h := f.history.Load(); h != nil {
		h.Close()
	}
	if f.files != nil { // first, so that no snapshot takes the files for synced
		err = f.files.Close()
	}
	for _, s := range f.stored {
		f.unstageLocked(s)
		err = errors.Join(err, s.file.Close())
	}
	for _, old := range f.retired {
		err = errors.Join(err, old.Close())
	}
	f.stored, f.owned, f.retired, f.horizon = map[key]*stored{}, census{}, nil, nil
	return err
}

func (f *fsm) isBroken() bool { return wake.Closed(f.broke) }

// fail makes the group open the state again, from the last snapshot and the log.
func (f *fsm) fail(err error) {
	f.breaking.Do(func() {
		f.log.Error("could not write the replicated databases; opening them again", "path", f.dir, "err", err)
		close(f.broke)
	})
}

// database returns a database, which is empty if it doesn't exist.
func (f *fsm) database(k key) *stored {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.storedLocked(k)
}

// databases returns all databases that have a file.
func (f *fsm) databases() []*stored {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := make([]*stored, 0, len(f.stored))
	for _, s := range f.stored {
		if s.base != "" {
			all = append(all, s)
		}
	}
	return all
}

// withFile returns a database if it has a file, otherwise nil.
func (f *fsm) withFile(k key) *stored {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s := f.stored[k]; s != nil && s.base != "" {
		return s
	}
	return nil
}

func (f *fsm) storedLocked(k key) *stored {
	s := f.stored[k]
	if s == nil {
		s = &stored{key: k, file: pages.NewFile(f.dir, func(why *pages.DamageError) {
			f.damage.Found(k.part(), why)
			f.heal.send()
		})}
		f.stored[k] = s
	}
	return s
}

// forget undoes database for a database that was never written, and drops its slow statements.
func (f *fsm) forget(k key) {
	f.slow.forget(k)
	f.mu.Lock()
	defer f.mu.Unlock()
	if s := f.stored[k]; s != nil && s.base == "" && s.staged == nil {
		delete(f.stored, k)
	}
}

// Apply applies one entry. It returns nil or an error.
func (f *fsm) Apply(l *raft.Log) any {
	if f.isBroken() {
		return errors.New("this node can't write its copy of the databases")
	}
	f.applying.Lock()
	defer f.applying.Unlock()
	if f.yielded.Load() {
		return errYielded
	}
	e := decodeEntry(l.Data, &f.plain)
	f.logged += int64(max(len(l.Data), len(e.GetBlocks())/8)) // a restart must write the blocks again
	f.entries++
	defer f.askForSnapshot()
	if e == nil || e.GetTerm() != l.Term {
		f.applied.Store(l.Index)
		return errVoid
	}
	s, err := f.prepare(e)
	switch {
	case err != nil:
	case e.GetCommit() == nil:
		if len(e.GetBlocks()) > 0 { // the others have only the delta of blocks that are cut off
			err = s.staged.Append(e.GetBlocks(), e.GetStaged())
		}
		f.record(l, e, s.file.State(), nil)
	default:
		if s.changed <= f.asked {
			f.touched++
		}
		if s.changed = l.Index; e.GetStaged() == 0 {
			f.pace.noteSmall()
		}
		before, owner := s.file.State(), cmp.Or(e.GetCommit().GetOwner(), s.owner)
		if err = f.commit(s, e); err == nil {
			f.record(l, e, before, changeCommit(before, s.file.State(), owner))
		}
	}
	if err != nil && !errors.Is(err, errVoid) {
		f.fail(err)
		return err
	}
	f.applied.Store(l.Index)
	return err
}

// prepare returns the database of an entry, with the files that the entry needs.
func (f *fsm) prepare(e *pb.DatabaseEntry) (s *stored, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.term != e.GetTerm() { // what earlier leaders have begun won't be committed
		f.term = e.GetTerm()
		for _, s := range f.stored {
			if s.stagedTerm != f.term {
				f.retireStagedLocked(s)
			}
		}
	}
	k := key{e.GetProviderId(), e.GetName()}
	if s = f.storedLocked(k); e.GetStaged() == 0 {
		f.retireStagedLocked(s)
	}
	switch {
	case e.GetStaged() != s.stagedSize:
		return nil, errVoid
	case e.GetCommit() == nil:
		if s.staged == nil && len(e.GetBlocks()) > 0 {
			s.staged, err = createFile(f.files, k, ".staged")
		}
		s.stagedSize, s.stagedTerm = s.stagedSize+int64(len(e.GetBlocks())), f.term
		s.stagedSums = appendStagedSums(s.stagedSums, e.GetBlocks())
	case s.base == "":
		var disk *pages.Disk
		if disk, err = createFile(f.files, k, ".db"); err == nil {
			s.base = disk.Base()
			s.file.Attach(disk, 0, 0, nil)
		}
	}
	return s, err
}

// createFile creates a file with a new name. So no file that a snapshot names is ever reused.
func createFile(dir *pages.Dir, k key, suffix string) (*pages.Disk, error) {
	return dir.Create(fmt.Sprintf("%s.%s.%s%s", k.provider, k.name, strings.ToLower(rand.Text()[:12]), suffix))
}

// retireStagedLocked leaves a staged file to the next snapshot, which is due sooner for it.
func (f *fsm) retireStagedLocked(s *stored) {
	f.logged += s.stagedSize
	f.unstageLocked(s)
}

func (f *fsm) unstageLocked(s *stored) {
	if s.staged != nil {
		f.retired = append(f.retired, s.staged)
	}
	s.staged, s.stagedSize, s.stagedTerm, s.stagedSums = nil, 0, 0, nil
}

func (f *fsm) commit(s *stored, e *pb.DatabaseEntry) error {
	c, damaged := e.GetCommit(), s.file.Damage() != nil
	next := pages.Commit{Size: c.GetSize(), Transactions: c.GetTransactions(), Replaces: c.GetReplaces()}
	next.Partial = (s.stagedSize+int64(len(e.GetBlocks())))/record < int64(pages.Blocks(next.Size))
	next.Deferred = s.deferStaged(next.Size)
	var alarm *int64
	err := s.file.Apply(next, func(toFile pages.WriteFunc) error {
		write := func(n, checksum uint32, block []byte) error {
			if n == 0 && s.isObject() {
				alarm = alarmIn(block)
			}
			return toFile(n, checksum, block)
		}
		if err := s.eachStaged(next.Deferred != nil, write); err != nil {
			return err
		}
		for b := e.GetBlocks(); len(b) > 0; b = b[record:] {
			if err := write(binary.BigEndian.Uint32(b), pages.Checksum(b[4:record]), b[4:record]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if c.GetReplaces() && damaged { // which ends the damage
		f.heal.send()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.retireStagedLocked(s)
	f.owned.update(s, c.GetOwner())
	s.burst = burst{c.GetBurst(), e.GetTerm(), time.Now()}
	if s.isObject() {
		f.noteAlarmLocked(s, alarm)
	}
	for _, call := range c.GetCalls() {
		f.calls.add(call)
	}
	return nil
}

// committed returns what a call has committed, or nil. certain is false if the call may be so old
// that it was forgotten.
func (f *fsm) committed(c Call) (found *pb.CommittedCall, certain bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.calls.find(c)
}

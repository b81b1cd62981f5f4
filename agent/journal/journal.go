package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	fileName = "journal"

	// longestRetry is the maximum delay between attempts to write to a failing disk. An attempt is
	// cheap, and someone may have just freed space.
	longestRetry = 5 * time.Second
)

// ErrClosed is returned for entries that are added after Run has ended.
var ErrClosed = errors.New("the journal is closed")

// Config configures a journal. Zero fields get their defaults.
type Config struct {
	// Dir is the directory of the journal. Required.
	Dir string
	// CompactAbove is the minimum file size for a compaction, in bytes. Default 1 MiB, which takes
	// no time to read.
	CompactAbove int64
	// Retry is the delay after a disk error. It doubles with each further error, up to 5 s. Default
	// 100 ms.
	Retry time.Duration
	// FlushTimeout is how long Run waits for a hanging disk when it ends. Default 5 s.
	FlushTimeout time.Duration
	// Log is the journal's logger. Default: discard.
	Log *slog.Logger
	// Registerer registers the metrics. Default: none.
	Registerer prometheus.Registerer
}

// Validate returns an error if the configuration is invalid.
func (c Config) Validate() error {
	switch {
	case c.Dir == "":
		return errors.New("journal: Dir is required")
	case c.CompactAbove < 0 || c.Retry < 0 || c.FlushTimeout < 0:
		return fmt.Errorf("journal: compaction above %d bytes, retry after %s, flush timeout %s: must not be negative",
			c.CompactAbove, c.Retry, c.FlushTimeout)
	}
	return nil
}

func (c Config) withDefaults() Config {
	c.CompactAbove = cmp.Or(c.CompactAbove, 1<<20)
	c.Retry = cmp.Or(c.Retry, 100*time.Millisecond)
	c.FlushTimeout = cmp.Or(c.FlushTimeout, 5*time.Second)
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	return c
}

// Journal holds the newest record of each instance and writes it to disk while Run runs. Its
// methods are safe for concurrent use, and only Run waits for the disk.
//
// Unwritten entries are in a map, where a newer entry replaces an older one with the same key. So
// the journal's memory is bounded and callers never block, however long the disk hangs.
type Journal struct {
	cfg      Config
	log      *slog.Logger
	path     string
	metrics  *metrics
	evidence bool          // the file was damaged and must be kept aside
	wake     chan struct{} // receives a value when there is a new group to write

	mu        sync.Mutex // guards the fields below; not held during I/O
	held      map[key]entry
	heldBytes int64          // total size of the frames in held
	changes   map[key][]byte // frames that are not in the file yet
	waiting   *group         // the group that new entries join; nil if there are none
	newest    *group         // the last group created
	durable   uint64         // groups up to this number are on disk
	fileBytes int64          // size of the file after the last write
	trouble   error          // error of the last write; nil if it succeeded
	closed    bool
}

// key identifies an entry.
type key struct {
	kind kind // kindInstance or kindMeta
	name string
}

// entry is the newest value of a key.
type entry struct {
	generation uint64
	frame      []byte // immutable
	written    bool   // the file has a frame with this key, or is about to
}

// group is a set of entries that are written together.
type group struct {
	number uint64
	tried  chan struct{} // closed after the first attempt to write the group
}

// Ticket lets a caller wait until an entry is on disk. The zero Ticket has nothing to wait for.
type Ticket struct {
	journal *Journal
	group   *group
	err     error // why the entry was rejected
}

func newJournal(cfg Config) *Journal {
	j := &Journal{
		cfg: cfg, log: cfg.Log, path: filepath.Join(cfg.Dir, fileName),
		metrics: newMetrics(),
		wake:    make(chan struct{}, 1),
		held:    map[key]entry{}, changes: map[key][]byte{},
		newest: &group{},
	}
	// The data just read may have been only in the page cache. It counts as durable once it has
	// been written again.
	j.ticketLocked()
	return j
}

// Put adds the newest record of an instance. It ignores a record whose generation is lower than the
// one held; the ticket is then for the entries before it. The record is encoded before Put returns.
func (j *Journal) Put(rec *pb.Instance) Ticket {
	frame, err := instanceFrame(rec)
	if err != nil {
		return j.refuse(fmt.Errorf("journal: record of instance %q: %w", rec.GetInstanceId(), err))
	}
	return j.set(key{kindInstance, rec.GetInstanceId()}, entry{generation: rec.GetGeneration(), frame: frame})
}

// SetMeta sets a value that isn't about an instance.
func (j *Journal) SetMeta(name string, value []byte) Ticket {
	frame, err := metaFrame(name, value)
	if err != nil {
		return j.refuse(fmt.Errorf("journal: meta %q: %w", name, err))
	}
	return j.set(key{kindMeta, name}, entry{frame: frame})
}

// Trouble returns the error of the last write, or nil if it succeeded or there was none.
func (j *Journal) Trouble() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.trouble
}

// All returns a ticket for all entries so far.
func (j *Journal) All() Ticket {
	j.mu.Lock()
	defer j.mu.Unlock()
	return Ticket{journal: j, group: j.newest}
}

// Remove removes an instance, unless a higher generation is held.
func (j *Journal) Remove(id string, generation uint64) Ticket {
	frame, err := removalFrame(id)
	if err != nil {
		return j.refuse(fmt.Errorf("journal: removal of instance %q: %w", id, err))
	}
	k := key{kindInstance, id}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.closed {
		return Ticket{err: ErrClosed}
	}
	old, ok := j.held[k]
	if !ok || old.generation > generation {
		return Ticket{journal: j, group: j.newest}
	}
	delete(j.held, k)
	j.heldBytes -= int64(len(old.frame))
	if old.written {
		j.changes[k] = frame
	} else {
		delete(j.changes, k) // otherwise removals would pile up while the disk hangs
	}
	return j.ticketLocked()
}

func (j *Journal) set(k key, e entry) Ticket {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.closed {
		return Ticket{err: ErrClosed}
	}
	old, ok := j.held[k]
	if old.generation > e.generation {
		return Ticket{journal: j, group: j.newest}
	}
	_, removing := j.changes[k] // only relevant if the key is not held
	e.written = old.written || !ok && removing
	j.held[k] = e
	j.heldBytes += int64(len(e.frame) - len(old.frame))
	j.changes[k] = e.frame
	return j.ticketLocked()
}

// refuse returns a ticket for an invalid entry. It logs the error, since not every caller waits.
func (j *Journal) refuse(err error) Ticket {
	j.log.Error("could not add an entry to the journal", "err", err)
	return Ticket{err: err}
}

// ticketLocked returns a ticket for the group that is written next, and creates the group if
// necessary.
func (j *Journal) ticketLocked() Ticket {
	if j.waiting == nil {
		j.waiting = &group{number: j.newest.number + 1, tried: make(chan struct{})}
		j.newest = j.waiting
		wake.Up(j.wake)
	}
	return Ticket{journal: j, group: j.waiting}
}

// Wait returns when the entry, and everything before it, is on disk, or with an error. After a disk
// error, the journal keeps the entry in memory and retries. The caller may call Wait again.
func (t Ticket) Wait(ctx context.Context) error {
	if t.group == nil {
		return t.err
	}
	if done, err := t.state(); done || err != nil {
		return err
	}
	select {
	case <-t.group.tried:
		_, err := t.state()
		return err
	case <-ctx.Done():
		return fmt.Errorf("journal: wait for the disk of %s: %w", t.journal.path, context.Cause(ctx))
	}
}

// state reports whether the entry is on disk. If it is not, err is the error of the last write, if
// any.
func (t Ticket) state() (durable bool, err error) {
	j := t.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.durable >= t.group.number {
		return true, nil
	}
	return false, j.trouble
}

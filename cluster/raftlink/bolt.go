package raftlink

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/boltfile"
)

const (
	// verifyStep is how many bytes Verify reads at a time.
	verifyStep = 1 << 20
	// When entries are read in order, the pages of aheadBytes are checked at once, and trusted for
	// aheadTime. Checking the pages of each entry would take ten times as long as reading it.
	aheadBytes = 64 << 10
	aheadTime  = 10 * time.Millisecond
)

// Bolt is a [Store] in a bbolt file, with checksums for entries and values (seal.go). Each call
// checks the pages that it needs (pages.go), and returns a [*damage.Error] if the file is damaged.
type Bolt struct {
	store *raftboltdb.BoltStore
	file  *os.File // the store's

	writing sync.Mutex            // held during a change; the fields below only change under it
	held    atomic.Pointer[spans] // the entries that the file must have
	commit  atomic.Uint64         // the file must have at least this one
	closed  atomic.Bool

	panicked atomic.Pointer[damage.Error] // bbolt can't be used after that
	broken   chan struct{}                // closed once panicked is set
	ahead    atomic.Pointer[ahead]
}

// ahead describes the entries after the one that was read last, as far as their pages were checked.
type ahead struct {
	span

	checked time.Time
}

var _ Store = (*Bolt)(nil)

// FirstIndex returns the index of the first entry, or 0.
func (b *Bolt) FirstIndex() (uint64, error) { return b.held.Load().next(0), b.usable() }

// LastIndex returns the index of the last entry, or 0.
func (b *Bolt) LastIndex() (uint64, error) { return b.held.Load().last(), b.usable() }

// GetLog reads an entry.
func (b *Bolt) GetLog(index uint64, e *raft.Log) error {
	a := b.ahead.Load()
	inOrder := a != nil && a.first == index
	if inOrder && index <= a.last && time.Since(a.checked) < aheadTime && b.holds(index) &&
		b.guard(func() error { return b.entry(index, e) }) == nil {
		b.ahead.Store(&ahead{span{index + 1, a.last}, a.checked})
		return nil
	}
	return b.read(func(p *pages) error {
		if !b.holds(index) {
			return raft.ErrLogNotFound
		}
		last, size := index, 0
		err := p.walk(entriesBucket, walk{from: keyOf(index), visit: func(_, value []byte) error {
			if size += len(value); !inOrder || size >= aheadBytes {
				return errEnough
			}
			last++
			return nil
		}})
		if err != nil {
			return err
		}
		b.ahead.Store(&ahead{span{index + 1, last - 1}, time.Now()})
		return b.entry(index, e)
	})
}

func (b *Bolt) holds(index uint64) bool { return index > 0 && b.held.Load().next(index) == index }

// entry reads an entry that must exist, and whose pages were checked.
func (b *Bolt) entry(index uint64, e *raft.Log) error {
	if err := b.decode(index, e); err != nil {
		return err
	}
	if !unsealEntry(e) {
		*e = raft.Log{}
		return damage.Errorf(b.file.Name(), "entry %d has a wrong checksum", index)
	}
	return nil
}

func (b *Bolt) decode(index uint64, e *raft.Log) error {
	*e = raft.Log{}
	var read raft.Log
	switch err := b.call(func() error { return b.store.GetLog(index, &read) }); {
	case errors.Is(err, ErrClosed), damage.Is(err):
		return err
	case err != nil: // not wrapped: Raft would take a missing entry for a compacted one
		return damage.Errorf(b.file.Name(), "entry %d can't be read: %s", index, err.Error())
	case read.Index != index:
		return damage.Errorf(b.file.Name(), "entry %d has index %d", index, read.Index)
	}
	*e = read
	return nil
}

// StoreLog stores one entry.
func (b *Bolt) StoreLog(e *raft.Log) error { return b.StoreLogs([]*raft.Log{e}) }

// StoreLogs stores entries with ascending indices.
func (b *Bolt) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 {
		return b.usable()
	}
	sealed := make([]*raft.Log, len(entries))
	for at, e := range entries {
		sealed[at] = sealEntry(e)
	}
	return b.write(entriesBucket, walk{from: keyOf(entries[0].Index), to: keyOf(entries[len(entries)-1].Index)}, func() error {
		if err := b.store.StoreLogs(sealed); err != nil {
			return err
		}
		held := *b.held.Load()
		for _, e := range entries {
			held = held.with(e.Index)
		}
		b.held.Store(&held)
		return nil
	})
}

// DeleteRange deletes entries, including both indices.
func (b *Bolt) DeleteRange(from, to uint64) error {
	return b.write(entriesBucket, walk{from: keyOf(from), to: keyOf(to)}, func() error {
		// A commit that fails may still take effect, so the entries can't be expected any longer.
		b.held.Store(new(b.held.Load().without(from, to)))
		return b.store.DeleteRange(from, to)
	})
}

// Get returns a value, or [raftboltdb.ErrKeyNotFound].
func (b *Bolt) Get(key []byte) (value []byte, err error) {
	var all map[string][]byte
	if err := b.read(func(p *pages) (err error) { all, err = b.values(p); return err }); err != nil {
		return nil, err
	}
	value, found := all[string(key)]
	if !found {
		return nil, raftboltdb.ErrKeyNotFound
	}
	return value, nil
}

// values checks all values, because a key with a changed name would seem to be missing.
func (b *Bolt) values(p *pages) (map[string][]byte, error) {
	all := map[string][]byte{}
	return all, p.walk(valuesBucket, walk{visit: func(key, sealed []byte) error {
		value, intact := unseal(sealed, key)
		if !intact {
			return damage.Errorf(b.file.Name(), "%q has a wrong checksum", key)
		}
		all[string(key)] = value
		return nil
	}})
}

// GetUint64 returns a number, or [raftboltdb.ErrKeyNotFound].
func (b *Bolt) GetUint64(key []byte) (uint64, error) {
	value, err := b.Get(key)
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(value), nil
}

// Set stores a value.
func (b *Bolt) Set(key, value []byte) error {
	return b.write(valuesBucket, walk{}, func() error { return b.store.Set(key, seal(value, key)) })
}

// SetUint64 stores a number.
func (b *Bolt) SetUint64(key []byte, value uint64) error { return b.Set(key, keyOf(value)) }

// Verify reads all entries and values from the file, while Raft may use it.
func (b *Bolt) Verify(ctx context.Context, pace damage.Pace) error {
	last := b.held.Load().last()
	for from := uint64(1); ; {
		var next uint64
		var size int
		err := b.read(func(p *pages) (err error) {
			if err = p.checkLength(); err == nil {
				_, err = b.values(p)
			}
			if err == nil {
				next, size, err = b.verifySome(p, from)
			}
			return err
		})
		if err == nil {
			err = pace.Read(ctx, size)
		}
		if from = next; err != nil || next == 0 || next > last {
			return err
		}
	}
}

// verifySome reads some entries from an index on. It returns the index after them, or 0 at the end.
func (b *Bolt) verifySome(p *pages, from uint64) (next uint64, size int, err error) {
	held := *b.held.Load()
	next = held.next(from)
	err = p.walk(entriesBucket, walk{from: keyOf(from), visit: func(key, value []byte) error {
		if size >= verifyStep {
			return errEnough
		}
		if string(key) != string(keyOf(next)) { // left by a write that has failed
			return nil
		}
		index := next
		next, size = held.next(next+1), size+len(value)
		return b.entry(index, new(raft.Log))
	}})
	if err == nil && next != 0 && size < verifyStep {
		err = damage.Errorf(b.file.Name(), "entry %d is missing", next)
	}
	return next, size, err
}

// read doesn't wait for writes. A concurrent write can look like damage, so then it reads again
// while there is none.
func (b *Bolt) read(do func(*pages) error) error {
	err := b.use(do)
	if err == nil || errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	b.writing.Lock()
	defer b.writing.Unlock()
	return b.use(do)
}

// write checks the pages that a commit is going to replace, and carries it out.
func (b *Bolt) write(bucket string, touched walk, commit func() error) error {
	b.writing.Lock()
	defer b.writing.Unlock()
	return b.use(func(p *pages) error {
		if err := p.checkLength(); err != nil {
			return err
		}
		if err := p.walk(bucket, touched); err != nil {
			return err
		}
		if err := b.call(commit); err != nil {
			return err
		}
		b.commit.Store(p.commit + 1)
		return nil
	})
}

// use calls do with the newest commit.
func (b *Bolt) use(do func(*pages) error) error {
	return b.guard(func() error {
		least := b.commit.Load()
		p, err := readPages(b.file, nil)
		if err != nil {
			return err
		}
		if p.commit < least {
			return damage.Errorf(b.file.Name(), "it went back from commit %d to %d", least, p.commit)
		}
		return do(p)
	})
}

// call runs a function that uses bbolt. A fault in one call may leave a mutex locked that other
// calls wait for, so each runs in a goroutine that can be left behind. After an error, the caller
// must not touch what do writes to.
func (b *Bolt) call(do func() error) error {
	done := make(chan error, 1)
	go func() { done <- b.guard(do) }()
	select {
	case err := <-done:
		return err
	case <-b.broken:
		return b.usable()
	}
}

// guard survives damage that happens after the pages were checked. A fault counts as damage even
// if the disk recovers, since only a new Bolt can go on, and Raft panics on other errors of a read.
func (b *Bolt) guard(do func() error) error {
	if err := b.usable(); err != nil {
		return err
	}
	err := boltfile.Catch(do)
	if !errors.Is(err, boltfile.ErrPanicked) {
		return err
	}
	if b.panicked.CompareAndSwap(nil, &damage.Error{Path: b.file.Name(), Cause: err}) {
		close(b.broken)
	}
	return b.usable()
}

func (b *Bolt) usable() error {
	if b.closed.Load() {
		return ErrClosed
	}
	if err := b.panicked.Load(); err != nil {
		return err
	}
	return nil
}

// Close closes the file. A second call does nothing.
func (b *Bolt) Close() error {
	b.writing.Lock()
	defer b.writing.Unlock()
	if b.closed.Swap(true) {
		return nil
	}
	closed := make(chan error, 1)
	go func() { closed <- b.store.Close() }() // leaks if a panic has left bbolt locked
	select {
	case err := <-closed:
		return err
	case <-b.broken:
	}
	select {
	case err := <-closed:
		return err
	case <-time.After(lockTimeout):
		return boltfile.Abandon(b.file)
	}
}

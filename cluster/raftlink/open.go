package raftlink

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime/debug"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"
)

// lockTimeout is how long Open waits for another process that uses the file.
const lockTimeout = 2 * time.Second

// Open opens the file with Raft's log, term and vote, and creates it if necessary.
//
// It first reads the whole file, and returns an error if it is damaged. bbolt has no checksums: it
// would crash the process when it comes across the damage.
func Open(options raftboltdb.Options) (*raftboltdb.BoltStore, error) {
	options.BoltOptions = &bbolt.Options{Timeout: lockTimeout, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType}
	err := verify(options)
	var store *raftboltdb.BoltStore
	if err == nil {
		store, err = raftboltdb.New(options)
	}
	if errors.Is(err, bbolterrors.ErrTimeout) {
		return nil, fmt.Errorf("%s is in use: is another agent running on this data dir?", options.Path)
	}
	if _, damaged := errors.AsType[*DamagedError](err); err != nil && !damaged {
		err = fmt.Errorf("open %s: %w", options.Path, err)
	}
	return store, err
}

// DamagedError is returned if the file with Raft's log can't be read.
//
// Deleting the file is safe although a voter must not forget its vote: while the node is down, the
// leader replaces it as a voter.
type DamagedError struct {
	Path  string
	cause any
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("%s is damaged (%v): delete this file and start the node again; "+
		"the other voters have the same data and send it to this node", e.Path, e.cause)
}

// verify returns an error if the file can't be read from start to end. A missing file is fine.
func verify(options raftboltdb.Options) (err error) {
	if info, err := os.Stat(options.Path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return nil
	}
	readOnly := *options.BoltOptions
	readOnly.ReadOnly = true // opening it for writing reads it in another goroutine, where a panic can't be caught
	options.BoltOptions = &readOnly
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // the file is mapped into memory, and may be cut off
	defer func() {
		if damage := recover(); damage != nil {
			err = &DamagedError{options.Path, damage}
		}
	}()
	complete, err := hasBuckets(options)
	if err != nil || !complete {
		return err
	}
	store, err := raftboltdb.New(options)
	if err != nil {
		return err
	}
	defer store.Close()
	first, err := store.FirstIndex()
	if err != nil {
		return &DamagedError{options.Path, err}
	}
	last, err := store.LastIndex()
	if err != nil {
		return &DamagedError{options.Path, err}
	}
	for index := max(first, 1); index <= last; index++ {
		// After Raft has received a snapshot, the entries between its old and its new ones are missing.
		if err := store.GetLog(index, new(raft.Log)); err != nil && !errors.Is(err, raft.ErrLogNotFound) {
			return &DamagedError{options.Path, err}
		}
	}
	return nil
}

// hasBuckets reports whether the file was created completely, and visits all its pages.
func hasBuckets(options raftboltdb.Options) (complete bool, err error) {
	db, err := bbolt.Open(options.Path, 0, options.BoltOptions)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable || errors.Is(err, bbolterrors.ErrTimeout) {
		return false, err
	}
	if err != nil {
		return false, &DamagedError{options.Path, err}
	}
	defer db.Close()
	buckets := 0
	err = db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error {
			buckets++
			return b.ForEach(func(_, _ []byte) error { return nil })
		})
	})
	return buckets > 0, err
}

package raftlink

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/boltfile"
)

const (
	// lockTimeout is how long Open waits for another process that uses the file.
	lockTimeout = 2 * time.Second
	// sealStep is how many bytes of old entries get their checksums in one transaction.
	sealStep = 4 << 20
)

// Open opens the file with Raft's log, term and vote. A missing or empty file is a new one.
//
// It reads the whole file, and returns a [*damage.Error] if it is damaged. Whatever an older
// version has written gets its checksum. If that is interrupted, the next call does the rest.
// Only a snapshot can tell whether entries may be missing, so see [CheckWhole] for that.
func Open(options raftboltdb.Options) (*Bolt, error) {
	b, err := open(options)
	switch {
	case err == nil || damage.Is(err):
		return b, err
	case errors.Is(err, bbolterrors.ErrTimeout):
		return nil, fmt.Errorf("%s is in use: is another agent running on this data dir?", options.Path)
	}
	return nil, fmt.Errorf("open %s: %w", options.Path, err)
}

func open(options raftboltdb.Options) (*Bolt, error) {
	var found contents
	info, err := os.Stat(options.Path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		err = create(options.Path)
	} else {
		found, err = survey(options.Path)
	}
	if err != nil {
		return nil, err
	}
	b := &Bolt{broken: make(chan struct{})}
	b.held.Store(&found.held)
	if b.store, b.file, err = openStore(options); err != nil {
		return nil, err
	}
	err = b.use(func(p *pages) error {
		b.commit.Store(p.commit)
		return b.checkEntries(found)
	})
	if err == nil {
		err = errors.Join(b.sealOld(found), atomicfile.SyncPath(filepath.Dir(options.Path))) // bbolt syncs no name
	}
	if err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// create writes a file without entries under another name first. bbolt would write it in place, and
// what a power failure leaves of that looks like a damaged log.
func create(path string) error {
	temporary := path + unfinished
	if err := atomicfile.Remove(temporary); err != nil {
		return err
	}
	store, _, err := openStore(raftboltdb.Options{Path: temporary, NoSync: true})
	if err == nil {
		err = errors.Join(atomicfile.SyncPath(temporary), store.Close())
	}
	if err != nil {
		return errors.Join(err, atomicfile.Remove(temporary))
	}
	return os.Rename(temporary, path) // open syncs the name
}

// openStore opens a file that is new or was just surveyed. So a fault is a failure of the disk, and
// no reason to give up the copy. If the file is damaged after all, the next survey finds that.
func openStore(options raftboltdb.Options) (store *raftboltdb.BoltStore, file *os.File, err error) {
	options.BoltOptions = boltOptions(&file)
	err = boltfile.Catch(func() (err error) { store, err = raftboltdb.New(options); return err })
	if errors.Is(err, boltfile.ErrPanicked) {
		err = errors.Join(err, boltfile.Abandon(file))
	}
	return store, file, err
}

// boltOptions returns options with which bbolt shares the file that it opens.
func boltOptions(file **os.File) *bbolt.Options {
	return &bbolt.Options{
		Timeout: lockTimeout, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, OpenFile: boltfile.Share(file),
	}
}

// contents describes what a file holds.
type contents struct {
	held       spans
	oldEntries spans
	oldValues  []element
}

// survey checks all pages and values of a file, before bbolt may rely on them.
func survey(path string) (found contents, err error) {
	var file *os.File
	options := boltOptions(&file)
	options.ReadOnly = true // takes the lock, and reads only the meta pages
	err = boltfile.Catch(func() error {
		db, err := bbolt.Open(path, 0, options)
		if _, system := errors.AsType[syscall.Errno](err); system || errors.Is(err, bbolterrors.ErrTimeout) {
			return ReadError(path, err)
		}
		if err != nil {
			return &damage.Error{Path: path, Cause: err}
		}
		return errors.Join(found.read(file), db.Close())
	})
	if errors.Is(err, boltfile.ErrPanicked) {
		err = errors.Join(&damage.Error{Path: path, Cause: err}, boltfile.Abandon(file))
	}
	return found, err
}

func (c *contents) read(file *os.File) error {
	p, err := readPages(file, map[uint64]bool{})
	if err != nil {
		return err
	}
	if err := p.checkLength(); err != nil {
		return err
	}
	err = p.walk(valuesBucket, walk{visit: func(key, value []byte) error {
		if isOldValue(key, value) {
			c.oldValues = append(c.oldValues, element{key: key, value: value})
		} else if _, intact := unseal(value, key); !intact {
			return damage.Errorf(p.file.Name(), "%q has a wrong checksum", key)
		}
		return nil
	}})
	if err != nil {
		return err
	}
	return p.walk(entriesBucket, walk{visit: func(key, value []byte) error {
		if len(key) != len(keyOf(0)) || binary.BigEndian.Uint64(key) == 0 {
			return damage.Errorf(p.file.Name(), "an entry has the index %x", key)
		}
		index := binary.BigEndian.Uint64(key)
		if c.held = c.held.with(index); isOldEntry(value) {
			c.oldEntries = c.oldEntries.with(index)
		}
		return nil
	}})
}

// checkEntries reads all entries.
func (b *Bolt) checkEntries(found contents) error {
	for index := found.held.next(0); index != 0; index = found.held.next(index + 1) {
		read := b.entry
		if found.oldEntries.next(index) == index {
			read = b.decode
		}
		if err := read(index, new(raft.Log)); err != nil {
			return err
		}
	}
	return nil
}

// sealOld stores the entries and values of older versions again, with checksums.
func (b *Bolt) sealOld(found contents) error {
	for index := found.oldEntries.next(0); index != 0; {
		var batch []*raft.Log
		err := b.guard(func() error {
			for size := 0; size < sealStep && index != 0; index = found.oldEntries.next(index + 1) {
				e := new(raft.Log)
				if err := b.decode(index, e); err != nil {
					return err
				}
				batch, size = append(batch, e), size+len(e.Data)
			}
			return nil
		})
		if err == nil {
			err = b.StoreLogs(batch)
		}
		if err != nil {
			return fmt.Errorf("add checksums to the entries: %w", err)
		}
	}
	for _, v := range found.oldValues {
		if err := b.Set(v.key, v.value); err != nil {
			return fmt.Errorf("add a checksum to %s: %w", v.key, err)
		}
	}
	return nil
}

package spool

import (
	"cmp"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// maxOpen limits the files of an app.
	maxOpen = 128
	// unreadFor is how long a spool lasts without a call.
	unreadFor = time.Hour
	// inMemory is how much of a temporary file package pages keeps in memory.
	inMemory = 1 << 20
)

// Store creates spools, and counts what those of each app hold. The zero value uses the system's
// directory for temporary files. It is safe for concurrent use.
type Store struct {
	Dir string
	// Room returns an error unless the disk can take more bytes; nil if it always can.
	Room   func(bytes int64) error
	Memory *ram.Budget // nil for no limit

	mu   sync.Mutex // guards apps; a leaf
	apps map[string]usage
}

type usage struct{ files, bytes int64 }

// For returns a spool for a statement, or nil unless that takes its rows in parts. quota is the
// greatest size of the database. A nil store returns nil.
func (s *Store) For(st *capability.Statement, app string, quota int64) capability.Spool {
	if s == nil || !st.InParts {
		return nil
	}
	return &file{store: s, app: app, quota: quota}
}

// add changes the usage of an app, and returns the new one.
func (s *Store) add(app string, files, bytes int64) usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.apps == nil {
		s.apps = map[string]usage{}
	}
	now := usage{s.apps[app].files + files, s.apps[app].bytes + bytes}
	if s.apps[app] = now; now == (usage{}) {
		delete(s.apps, app)
	}
	return now
}

// file implements [capability.Spool]. Each part begins at a block, since only whole blocks have
// checksums.
type file struct {
	store *Store
	app   string
	quota int64

	mu      sync.Mutex     // guards the fields below
	content *pages.Changes // nil while it is empty
	sizes   []int          // of the unread parts
	read    int64          // where the first of them begins
	taken   int64          // bytes that count for the app
	memory  *ram.Account
	expiry  *time.Timer
	expired bool
}

func padded(size int) int64 { return int64(pages.Blocks(int64(size))) * pages.BlockSize }

func (f *file) Write(part capability.Values) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.expired {
		return capability.ErrRowsDropped
	}
	err := f.takeLocked(padded(len(part)))
	if err == nil {
		err = f.appendLocked(part)
	}
	if err != nil && len(f.sizes) == 0 {
		f.clearLocked()
	}
	return err
}

// takeLocked takes the room for a part. Once a spool has begun, its result may reach
// [capability.MaxRows], as it could in memory.
func (f *file) takeLocked(size int64) error {
	s, first := f.store, f.content == nil
	if first {
		f.content, f.expiry = pages.NewChanges(nil, s.Dir), time.AfterFunc(unreadFor, f.expire)
		f.memory = s.Memory.Open(ram.Use{App: f.app, For: ram.Databases, Heap: true})
		s.add(f.app, 1, 0)
	}
	f.taken += size
	switch now := s.add(f.app, 0, size); {
	case first && now.files > maxOpen:
		return capability.Errorf(capability.Exhausted,
			"the app has %d large results open, which is the limit; close their rows, or read them to the end", maxOpen)
	case first && !f.memory.Try(inMemory):
		return capability.Errorf(capability.Exhausted, "%v", f.memory.Refuse(inMemory))
	case !first && f.taken <= capability.MaxRows:
	case now.bytes/3 > f.quota:
		return capability.Errorf(capability.Exhausted, "the app's open results need more than %s, which is three times the quota "+
			"of the database; select fewer rows, close other results, or raise the quota", humanize.IBytes(uint64(3*f.quota)))
	case s.Room != nil:
		if first { // all of the app's spools may be at their start
			size = now.files * capability.MaxRows
		}
		if err := s.Room(size); err != nil {
			return capability.Errorf(capability.Exhausted, "a result of more than %d MiB needs a temporary file: %v",
				capability.MaxRows>>20, err)
		}
	}
	return nil
}

func (f *file) appendLocked(part capability.Values) error {
	var last [pages.BlockSize]byte
	at, whole := f.content.Size(), padded(len(part))-pages.BlockSize
	copy(last[:], part[whole:])
	_, err := f.content.WriteAt(part[:whole], at)
	_, lastErr := f.content.WriteAt(last[:], at+whole)
	if err = cmp.Or(err, lastErr); err != nil {
		return capability.Errorf(capability.Exhausted, "write the rows of a large result: %v; check the node's disk", err)
	}
	f.sizes = append(f.sizes, len(part))
	f.expiry.Reset(unreadFor)
	return nil
}

func (f *file) Next() (part capability.Values, more bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.sizes) == 0 {
		return nil, false, capability.ErrRowsDropped
	}
	part = make([]byte, f.sizes[0])
	if _, err := f.content.ReadAt(part, f.read); err != nil {
		f.clearLocked()
		return nil, false, capability.Errorf(capability.Internal, "read the rows of a large result: %v", err)
	}
	f.expiry.Reset(unreadFor)
	if f.read, f.sizes = f.read+padded(len(part)), f.sizes[1:]; len(f.sizes) == 0 {
		f.clearLocked()
	}
	return part, len(f.sizes) > 0, nil
}

// Empty reports false after the expiry, so that nobody takes the first part for all rows.
func (f *file) Empty() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.content == nil && !f.expired
}

func (f *file) Clear() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.clearLocked()
	f.expired = false
}

func (f *file) expire() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.expired = f.expired || f.content != nil
	f.clearLocked()
}

func (f *file) clearLocked() {
	if f.content == nil {
		return
	}
	f.expiry.Stop()
	_ = f.content.Close() // nothing in it is needed
	f.memory.Close()
	f.store.add(f.app, -1, -f.taken)
	f.content, f.sizes, f.read, f.taken = nil, nil, 0, 0
}

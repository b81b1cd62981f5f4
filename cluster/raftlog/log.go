package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// segmentSize is the size from which the next write begins a new segment.
const segmentSize = 4 << 20

func damaged(path string, index uint64) error {
	return damage.Errorf(path, "it has no intact entry %d", index)
}

// Log is a [raft.LogStore]. Reads don't wait for writes. A write that has failed can be repeated.
type Log struct {
	dir         string
	segmentSize int64

	writing sync.Mutex // held during a change, around mu; guards unused, and the files
	// unused is what deletions and failed writes have left on disk. It is deleted in this order,
	// before the next write.
	unused []*segment

	mu       sync.RWMutex // guards the fields below, which only change under writing
	segments []*segment   // oldest first; none is empty
	first    uint64       // entries before it are deleted, but may return with the next Open
	closed   bool
}

var _ raft.LogStore = (*Log)(nil)

// Open opens the log in a directory, and creates that if necessary. It reads all entries, and
// returns a [*damage.Error] if one is damaged or missing.
func Open(dir string) (*Log, error) { return open(dir, segmentSize) }

func open(dir string, size int64) (*Log, error) {
	l := &Log{dir: dir, segmentSize: size}
	err := atomicfile.MkdirAll(dir)
	if err == nil {
		err = l.load()
	}
	if err == nil { // a killed process may have left changes without a sync
		err = errors.Join(atomicfile.SyncPath(filepath.Dir(dir)), atomicfile.SyncPath(dir), l.tidy())
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func (l *Log) load() error {
	files, err := os.ReadDir(l.dir)
	if err != nil {
		return raftlink.ReadError(l.dir, err)
	}
	files = slices.DeleteFunc(files, func(f os.DirEntry) bool { return parseName(f.Name()) == nil })
	for at, f := range files {
		s := parseName(f.Name())
		if at > 0 && s.first != l.next() {
			return damaged(l.dir, l.next())
		}
		if err := s.open(filepath.Join(l.dir, f.Name()), at == len(files)-1); err != nil {
			return err
		}
		if len(s.ends) == 0 {
			l.unused = append(l.unused, s)
			continue
		}
		l.segments, l.first = append(l.segments, s), cmp.Or(l.first, s.first)
	}
	return nil
}

// next returns the index after the last entry, or 0 if there is none.
func (l *Log) next() uint64 {
	if len(l.segments) == 0 {
		return 0
	}
	return l.segments[len(l.segments)-1].next()
}

// FirstIndex returns the index of the first entry, or 0.
func (l *Log) FirstIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.first, l.usable()
}

// LastIndex returns the index of the last entry, or 0.
func (l *Log) LastIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return max(l.next(), 1) - 1, l.usable()
}

func (l *Log) usable() error {
	if l.closed {
		return raftlink.ErrClosed
	}
	return nil
}

// GetLog reads an entry.
func (l *Log) GetLog(index uint64, e *raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if err := l.usable(); err != nil {
		return err
	}
	if index < l.first || index >= l.next() {
		return raft.ErrLogNotFound
	}
	return l.segments[l.holding(index)].read(index, index+1, e)
}

// holding returns the position of the segment with an entry.
func (l *Log) holding(index uint64) int {
	return slices.IndexFunc(l.segments, func(s *segment) bool { return index < s.next() })
}

// StoreLog stores one entry.
func (l *Log) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

// StoreLogs stores consecutive entries, in the place of all from their first index on. Raft skips
// indices only if a snapshot covers them, so then the older entries are deleted.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.usable(); err != nil || len(entries) == 0 {
		return err
	}
	from := entries[0].Index
	for at, e := range entries {
		if e.Index != from+uint64(at) || e.Index == 0 {
			return fmt.Errorf("entry %d of a write that begins with index %d has index %d", at, from, e.Index)
		}
	}
	switch {
	case from > l.next():
		l.dropFrom(l.first)
	case from < l.next():
		l.dropFrom(from)
	}
	if err := l.tidy(); err != nil {
		return err
	}
	if n := len(l.segments); n > 0 && l.segments[n-1].size() < l.segmentSize {
		return l.extend(l.segments[n-1], entries)
	}
	s, err := createSegment(l.dir, from)
	if errors.Is(err, os.ErrNotExist) {
		return &damage.Error{Path: l.dir, Cause: err}
	}
	if err != nil {
		return err
	}
	if err = atomicfile.SyncPath(l.dir); err == nil {
		err = l.extend(s, entries)
	}
	if err != nil {
		l.unused = append(l.unused, s)
	}
	return err
}

// extend writes entries to the newest segment, or to a new one.
func (l *Log) extend(s *segment, entries []*raft.Log) error {
	if err := s.checkFile(true); err != nil {
		return err
	}
	var raw []byte
	ends := s.ends
	for at, e := range entries {
		raw = s.salt.appendRecord(raw, e, at == 0)
		ends = append(ends, s.size()+int64(len(raw)))
	}
	s.PadUpTo = l.segmentSize // a full segment must end with a record
	if err := s.Append(raw); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(s.ends) == 0 {
		l.segments, l.first = append(l.segments, s), cmp.Or(l.first, s.first)
	}
	s.ends = ends
	return nil
}

// DeleteRange deletes the oldest or the newest entries, including both indices.
func (l *Log) DeleteRange(from, to uint64) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	switch err := l.usable(); {
	case err != nil:
		return err
	case from > to || to < l.first || from >= l.next():
	case to >= l.next()-1:
		l.dropFrom(from)
	case from <= l.first:
		l.dropBefore(to + 1)
	default:
		return fmt.Errorf("entries %d to %d are in the middle of the log, and can't be deleted", from, to)
	}
	return l.tidy()
}

// dropBefore forgets the entries before one that exists.
func (l *Log) dropBefore(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := l.holding(index)
	l.unused, l.segments, l.first = append(l.unused, l.segments[:at]...), l.segments[at:], index
}

// dropFrom forgets the entries from an index on. The newest files go first: Raft can't start if
// entries are missing between its snapshot and the log.
func (l *Log) dropFrom(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	kept := 0
	if index > l.first {
		kept = l.holding(index-1) + 1
		s := l.segments[kept-1]
		s.ends = s.ends[:index-s.first]
		s.Cut(s.size())
	} else {
		l.first = 0
	}
	for _, s := range slices.Backward(l.segments[kept:]) {
		l.unused = append(l.unused, s)
	}
	l.segments = l.segments[:kept]
}

// tidy makes the disk match the entries. Each step is durable before the next one, so that a crash
// leaves no gap.
func (l *Log) tidy() error {
	for ; len(l.unused) > 0; l.unused = l.unused[1:] {
		if err := errors.Join(l.unused[0].remove(), atomicfile.SyncPath(l.dir)); err != nil {
			return err
		}
	}
	if n := len(l.segments); n > 0 && l.segments[n-1].Untidy() {
		s := l.segments[n-1]
		if err := s.checkFile(true); err != nil { // Tidy would fill a file that is cut off with zeros
			return err
		}
		return s.Tidy()
	}
	return nil
}

// Close closes the files.
func (l *Log) Close() (err error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segments {
		err = errors.Join(err, s.File.Close())
	}
	for _, s := range l.unused {
		_ = s.File.Close() // its content isn't needed
	}
	l.segments, l.unused, l.closed = nil, nil, true
	return err
}

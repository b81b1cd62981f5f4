package raftlink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// unfinished ends the name of a snapshot that is being written or deleted.
const unfinished = ".tmp"

// Snapshots is Raft's store of snapshots in files, with a checksum for each meta.json. Its calls
// return a [*damage.Error] for a damaged or missing snapshot, which Raft's store would skip.
type Snapshots struct {
	store *raft.FileSnapshotStore
	dir   string // has a directory for each snapshot
	keep  int

	mu   sync.Mutex  // guards kept; a snapshot leaves it before its files are deleted
	kept []*snapshot // newest first
}

var _ raft.SnapshotStore = (*Snapshots)(nil)

// OpenSnapshots opens the store in a directory, which keeps the newest snapshots. It deletes
// unfinished snapshots, reads all others, and adds checksums to those of older versions.
func OpenSnapshots(dir string, keep int, logger hclog.Logger) (*Snapshots, error) {
	// Raft would delete old snapshots file by file, and a crash meanwhile would look like damage.
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, math.MaxInt, logger)
	if err != nil {
		return nil, err
	}
	if err := atomicfile.SyncPath(dir); err != nil { // Raft creates its directory without a sync
		return nil, err
	}
	s := &Snapshots{store: store, dir: filepath.Join(dir, "snapshots"), keep: max(keep, 1)}
	if err := s.removeUnfinished(""); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, ReadError(s.dir, err)
	}
	for _, f := range files {
		if one := snapshotIn(filepath.Join(s.dir, f.Name())); one != nil {
			s.kept = append(s.kept, one)
		}
	}
	surplus := s.trim()
	for _, one := range s.kept {
		if err := one.load(); err != nil {
			return nil, err
		}
		if err := one.verify(context.Background(), damage.Now); err != nil {
			return nil, err
		}
	}
	if err := removeSnapshots(surplus...); err != nil {
		return nil, err
	}
	return s, nil
}

// Create implements [raft.SnapshotStore].
func (s *Snapshots) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	inner, err := s.store.Create(v, index, term, c, cIndex, t)
	if err != nil {
		return nil, errors.Join(err, s.removeUnfinished(fmt.Sprintf("%d-%d-", term, index)))
	}
	return &sink{SnapshotSink: inner, store: s}, nil
}

// List implements [raft.SnapshotStore].
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*raft.SnapshotMeta
	for _, one := range s.kept {
		if err := one.checkMeta(); err != nil {
			return nil, err
		}
		all = append(all, new(one.meta.SnapshotMeta))
	}
	return all, nil
}

// Open implements [raft.SnapshotStore]. It reads the whole snapshot first.
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	one := s.find(id)
	if one == nil {
		return nil, nil, fmt.Errorf("snapshot %s has been replaced", id)
	}
	var state io.ReadCloser
	err := one.checkMeta()
	if err == nil {
		_, state, err = s.store.Open(id)
		if _, ofFile := errors.AsType[*fs.PathError](err); ofFile {
			err = ReadError(one.dir, err)
		} else if err != nil {
			err = &damage.Error{Path: one.dir, Cause: err}
		}
	}
	switch {
	case err == nil:
		return new(one.meta.SnapshotMeta), state, nil
	case s.find(id) == nil:
		return nil, nil, fmt.Errorf("snapshot %s has been replaced", id)
	}
	return nil, nil, err
}

// Verify reads all snapshots from their files, while Raft may use the store.
func (s *Snapshots) Verify(ctx context.Context, pace damage.Pace) error {
	s.mu.Lock()
	all := slices.Clone(s.kept)
	s.mu.Unlock()
	for _, one := range all {
		if err := one.verify(ctx, pace); err != nil && s.find(one.meta.ID) != nil {
			return err
		}
	}
	return ctx.Err()
}

func (s *Snapshots) find(id string) *snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := slices.IndexFunc(s.kept, func(one *snapshot) bool { return one.meta.ID == id }); at >= 0 {
		return s.kept[at]
	}
	return nil
}

// add keeps a complete snapshot, and deletes the oldest.
func (s *Snapshots) add(one *snapshot) error {
	s.mu.Lock()
	s.kept = append(s.kept, one)
	surplus := s.trim()
	s.mu.Unlock()
	return removeSnapshots(surplus...)
}

// trim sorts the snapshots as Raft does. It forgets and returns those that are too many.
func (s *Snapshots) trim() (surplus []*snapshot) {
	slices.SortFunc(s.kept, func(a, b *snapshot) int {
		return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index), cmp.Compare(b.dir, a.dir))
	})
	n := min(s.keep, len(s.kept))
	s.kept, surplus = s.kept[:n:n], s.kept[n:]
	return surplus
}

// removeUnfinished deletes the unfinished snapshots whose names have a prefix.
func (s *Snapshots) removeUnfinished(prefix string) error {
	files, err := os.ReadDir(s.dir)
	err = ReadError(s.dir, err)
	for _, f := range files {
		if strings.HasPrefix(f.Name(), prefix) && strings.HasSuffix(f.Name(), unfinished) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.dir, f.Name())))
		}
	}
	return err
}

// sink is a snapshot that is being written. Raft's own leaves its files behind on a full disk.
type sink struct {
	raft.SnapshotSink

	store *Snapshots
	ended bool
}

// Close completes the snapshot. A second call does nothing.
func (s *sink) Close() error {
	if s.ended {
		return nil
	}
	s.ended = true
	one := snapshotIn(filepath.Join(s.store.dir, s.ID()))
	// Raft syncs the files and the new name of their directory, but not the names of the files.
	if err := atomicfile.SyncPath(one.dir + unfinished); err != nil {
		return errors.Join(err, s.SnapshotSink.Cancel(), s.store.removeUnfinished(s.ID()))
	}
	err := s.SnapshotSink.Close()
	if err == nil {
		err = one.load()
	}
	if err != nil && s.store.find(s.ID()) != nil { // a snapshot of the same millisecond has that name
		return errors.Join(err, s.store.removeUnfinished(s.ID()))
	}
	if err != nil {
		return errors.Join(err, s.store.removeUnfinished(s.ID()), removeSnapshots(one))
	}
	return s.store.add(one)
}

// Cancel deletes the snapshot, unless it is complete.
func (s *sink) Cancel() error {
	if s.ended {
		return nil
	}
	s.ended = true
	return errors.Join(s.SnapshotSink.Cancel(), s.store.removeUnfinished(s.ID()))
}

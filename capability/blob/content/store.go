package content

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// Hash is the SHA-256 hash of a content.
type Hash [sha256.Size]byte

// ParseHash returns the hash that [Hash.String] has returned.
func ParseHash(text string) (h Hash, ok bool) {
	raw, err := hex.DecodeString(text)
	copy(h[:], raw)
	return h, err == nil && h.String() == text
}

// String returns the hash in hexadecimal.
func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// Compare orders hashes.
func (h Hash) Compare(other Hash) int { return bytes.Compare(h[:], other[:]) }

// Store is a directory with contents. It is created for the first one.
type Store struct {
	dir string

	mu     sync.Mutex         // guards unused; held while a file gets or loses its name
	unused map[Hash]time.Time // since when; see [Store.Sweep]
}

// Open returns the store in a directory, and deletes what uploads have left unfinished.
func Open(dir string) (*Store, error) {
	s := &Store{dir: dir, unused: map[Hash]time.Time{}}
	if err := os.RemoveAll(s.temporary()); err != nil {
		return nil, fmt.Errorf("delete unfinished uploads of blobs: %w", err)
	}
	return s, nil
}

func (s *Store) temporary() string { return filepath.Join(s.dir, "tmp") }

// Path returns the file of a content.
func (s *Store) Path(h Hash) string {
	name := h.String()
	return filepath.Join(s.dir, name[:2], name)
}

// place gives a synced file its name. It replaces an earlier copy, which may be damaged.
func (s *Store) place(from string, h Hash) error {
	to := s.Path(h)
	if err := s.makeDir(filepath.Dir(to)); err != nil {
		return err
	}
	s.mu.Lock()
	delete(s.unused, h)
	err := os.Rename(from, to)
	s.mu.Unlock()
	if err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(to))
}

// makeDir creates a directory in the store, durably.
func (s *Store) makeDir(path string) error {
	s.mu.Lock() // nobody may use it before it is synced
	defer s.mu.Unlock()
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	return errors.Join(atomicfile.SyncDir(s.dir), atomicfile.SyncDir(filepath.Dir(s.dir)))
}

// List returns the hashes of all files, sorted.
func (s *Store) List() (all []Hash, _ error) {
	dirs, err := os.ReadDir(s.dir)
	for _, d := range dirs {
		if len(d.Name()) != 2 || !d.IsDir() {
			continue
		}
		files, err := os.ReadDir(filepath.Join(s.dir, d.Name()))
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			if h, ok := ParseHash(f.Name()); ok && f.Name()[:2] == d.Name() {
				all = append(all, h)
			}
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return all, err
}

// Sweep takes all contents that no name needs. It deletes those that every call since before a time
// has listed, and that were not placed again meanwhile. It returns their number.
//
// The caller must have read the names after that time. An upload names its content before it places
// it. So either the caller has seen that name, or the placing has kept the file.
func (s *Store) Sweep(unused []Hash, before time.Time) (deleted int, err error) {
	since := make(map[Hash]time.Time, len(unused))
	s.mu.Lock()
	now := time.Now()
	for _, h := range unused {
		if since[h] = s.unused[h]; since[h].IsZero() {
			since[h] = now
		}
	}
	s.unused = since
	s.mu.Unlock()
	for _, h := range unused {
		gone, failed := s.delete(h, before)
		if gone {
			deleted++
		}
		if err == nil {
			err = failed
		}
	}
	return deleted, err
}

func (s *Store) delete(h Hash, before time.Time) (gone bool, _ error) {
	// The disk frees the blocks when the last reader closes the file. That can take seconds, so it
	// must not happen under the lock.
	var held *os.File
	defer func() { _ = held.Close() }() // it was only read, or is nil
	s.mu.Lock()
	defer s.mu.Unlock()
	if since, ok := s.unused[h]; !ok || !since.Before(before) {
		return false, nil
	}
	held, _ = os.Open(s.Path(h))
	if err := os.Remove(s.Path(h)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	delete(s.unused, h)
	return true, nil
}

package content

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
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
	files atomicfile.Contents

	mu     sync.Mutex         // guards unused; held while a file is deleted
	unused map[Hash]time.Time // since when; see [Store.Sweep]
}

// Open returns the store in a directory, and deletes what uploads have left unfinished.
func Open(dir string) (*Store, error) {
	s := &Store{files: atomicfile.Contents{Dir: dir, Spread: true}, unused: map[Hash]time.Time{}}
	if err := os.RemoveAll(filepath.Join(dir, temporary)); err != nil {
		return nil, fmt.Errorf("delete unfinished uploads of blobs: %w", err)
	}
	return s, nil
}

// temporary is the directory of the uploads in progress.
const temporary = "tmp"

// Path returns the file of a content.
func (s *Store) Path(h Hash) string { return s.files.Path(h.String()) }

// place gives a file its name. No sweep that has begun before may delete it.
func (s *Store) place(f *os.File, h Hash) error {
	s.mu.Lock()
	delete(s.unused, h)
	s.mu.Unlock()
	return s.files.Place(f, h.String())
}

// Keep has the effect of placing a content again, and reports whether the store has it.
func (s *Store) Keep(h Hash) bool {
	s.mu.Lock()
	delete(s.unused, h)
	s.mu.Unlock()
	return s.Has(h)
}

// Has reports whether the store has a file for a content.
func (s *Store) Has(h Hash) bool {
	_, err := os.Stat(s.Path(h))
	return err == nil
}

// List returns the hashes of all files, sorted.
func (s *Store) List() (all []Hash, _ error) {
	names, err := s.files.List()
	for _, digits := range names {
		h, _ := ParseHash(digits)
		all = append(all, h)
	}
	return all, err
}

// Sweep takes all contents that no name needs. It deletes those that every call since before a time
// has listed, and that were not placed again meanwhile, except for the spared ones. It returns
// their number.
//
// The caller must have read the names after that time. An upload names its content before it places
// it. So either the caller has seen that name, or the placing has kept the file.
func (s *Store) Sweep(unused []Hash, spared map[Hash]bool, before time.Time) (deleted int, err error) {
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
		if spared[h] {
			continue
		}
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
	if err := atomicfile.Remove(s.Path(h)); err != nil {
		return false, err
	}
	delete(s.unused, h)
	return true, nil
}

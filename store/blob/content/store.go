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

	mu     sync.Mutex // guards sweeps and their fields; held while a file is deleted
	sweeps map[*Sweep]bool
}

// Open returns the store in a directory, and deletes what uploads have left unfinished.
func Open(dir string) (*Store, error) {
	s := &Store{files: atomicfile.Contents{Dir: dir, Spread: true}, sweeps: map[*Sweep]bool{}}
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
	s.protect(h)
	return s.files.Place(f, h.String())
}

// Keep has the effect of placing a content again, and reports whether the store has it.
func (s *Store) Keep(h Hash) bool {
	s.protect(h)
	return s.Has(h)
}

// Has reports whether the store has a file for a content.
func (s *Store) Has(h Hash) bool {
	_, err := os.Stat(s.Path(h))
	return err == nil
}

// Each calls each for the hashes of all files, in order. It holds a 256th of them in memory.
func (s *Store) Each(each func(Hash) error) error {
	dirs, err := readDir(s.files.Dir)
	for _, dir := range dirs {
		if !dir.IsDir() || len(dir.Name()) != 2 {
			continue
		}
		files, err := readDir(filepath.Join(s.files.Dir, dir.Name()))
		for _, file := range files {
			if h, ok := ParseHash(file.Name()); err == nil && ok && file.Name()[:2] == dir.Name() {
				err = each(h)
			}
		}
		if err != nil {
			return err
		}
	}
	return err
}

func readDir(dir string) ([]fs.DirEntry, error) {
	all, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return all, err
}

// Sweep deletes contents, except for those that were placed since it began.
//
// The caller must read the names after the beginning. An upload names its content before it places
// it. So either the caller has seen that name, or the placing keeps the file.
type Sweep struct {
	store  *Store
	placed map[Hash]bool
}

// BeginSweep returns a sweep, which the caller must end.
func (s *Store) BeginSweep() *Sweep {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := &Sweep{s, map[Hash]bool{}}
	s.sweeps[w] = true
	return w
}

func (s *Store) protect(h Hash) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := range s.sweeps {
		w.placed[h] = true
	}
}

// Delete deletes a content, and reports whether it is gone.
func (w *Sweep) Delete(h Hash) (gone bool, _ error) {
	// The disk frees the blocks when the last reader closes the file. That can take seconds, so it
	// must not happen under the lock.
	var held *os.File
	defer func() { _ = held.Close() }() // it was only read, or is nil
	w.store.mu.Lock()
	defer w.store.mu.Unlock()
	if w.placed[h] {
		return false, nil
	}
	held, _ = os.Open(w.store.Path(h))
	if err := atomicfile.Remove(w.store.Path(h)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	return true, nil
}

// End ends the sweep. A second call does nothing.
func (w *Sweep) End() {
	w.store.mu.Lock()
	defer w.store.mu.Unlock()
	delete(w.store.sweeps, w)
}

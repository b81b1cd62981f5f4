package modulestore

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// MaxSize is the maximum size of a module, in bytes.
const MaxSize = 256 << 20

const (
	moduleSuffix = ".wasm"
	partSuffix   = ".part"
)

// partFor is how long an interrupted transfer can be continued.
const partFor = 24 * time.Hour

// ErrNotFound is returned if the store doesn't have a module.
var ErrNotFound = errors.New("not in the module store")

// DamagedError is returned if the content of a stored module doesn't match its hash. The module has
// been removed.
type DamagedError struct{ Hash Hash }

func (e *DamagedError) Error() string {
	return fmt.Sprintf("module %s was damaged on disk and has been removed; it will be fetched again from another node",
		e.Hash.Short())
}

// Store is a directory of modules. Its methods are safe for concurrent use.
type Store struct {
	// Room returns an error unless the disk may take a module. It may be set before the store is used.
	Room func(bytes int64) error

	files atomicfile.Contents

	mu        sync.Mutex        // guards the fields below
	receiving map[Hash]struct{} // modules whose part file is in use
	usage     Usage             // after the last listing
}

// Usage is the space that the modules take.
type Usage struct {
	Modules int
	Bytes   int64
}

// Info describes a stored module.
type Info struct {
	Hash     Hash
	Size     int64 // bytes
	StoredAt time.Time
}

// Open opens the store in a directory, and creates the directory if necessary.
func Open(dir string) (*Store, error) {
	if err := atomicfile.MkdirAll(dir); err != nil {
		return nil, fmt.Errorf("create the module store: %w", err)
	}
	seconds, err := filepath.Glob(filepath.Join(dir, "*.*"+partSuffix)) // left by a process that died
	if err != nil {
		return nil, fmt.Errorf("clean the module store: %w", err)
	}
	for _, path := range seconds {
		if err := os.Remove(path); err != nil {
			return nil, fmt.Errorf("clean the module store: %w", err)
		}
	}
	s := &Store{files: atomicfile.Contents{Dir: dir, Suffix: moduleSuffix}, receiving: map[Hash]struct{}{}}
	_, err = s.List()
	return s, err
}

// Usage returns the usage after the last change or listing. It doesn't access the disk.
func (s *Store) Usage() Usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.usage
}

// Sweep deletes what is left of transfers that were interrupted more than a day ago.
func (s *Store) Sweep(now time.Time) error {
	entries, err := os.ReadDir(s.files.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("sweep the module store: %w", err)
	}
	s.mu.Lock() // keeps transfers from continuing with a part that is being deleted
	defer s.mu.Unlock()
	var errs []error
	for _, e := range entries {
		digits, ok := strings.CutSuffix(e.Name(), partSuffix)
		h, err := ParseHash(prefix + digits)
		if !ok || err != nil { // not a part file, or a temporary one that its transfer deletes
			continue
		}
		if _, goesOn := s.receiving[h]; goesOn {
			continue
		}
		if info, err := e.Info(); err == nil && now.Sub(info.ModTime()) > partFor {
			errs = append(errs, atomicfile.Remove(filepath.Join(s.files.Dir, e.Name())))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("sweep the module store: %w", err)
	}
	return nil
}

// Has reports whether a module is stored, and returns its size.
func (s *Store) Has(h Hash) (size int64, ok bool) {
	info, err := os.Stat(s.path(h))
	if err != nil {
		return 0, false
	}
	return info.Size(), true
}

// Open opens a module for reading. The bytes are not verified; the receiver must do that.
func (s *Store) Open(h Hash) (*os.File, int64, error) {
	f, err := os.Open(s.path(h))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, fmt.Errorf("module %s: %w", h.Short(), ErrNotFound)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("module %s: %w", h.Short(), err)
	}
	info, err := f.Stat()
	if err != nil {
		return nil, 0, errors.Join(fmt.Errorf("module %s: %w", h.Short(), err), f.Close())
	}
	return f, info.Size(), nil
}

// Read returns a module after verifying it. If the module is damaged, Read removes it and returns a
// [*DamagedError].
func (s *Store) Read(h Hash) ([]byte, error) {
	module, err := os.ReadFile(s.path(h))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("module %s: %w", h.Short(), ErrNotFound)
	}
	if err != nil {
		return nil, fmt.Errorf("module %s: %w", h.Short(), err)
	}
	if Sum(module) != h {
		return nil, errors.Join(&DamagedError{Hash: h}, s.Remove(h))
	}
	return module, nil
}

// OpenVerified opens a module after verifying it, like Read.
func (s *Store) OpenVerified(h Hash) (*os.File, int64, error) {
	f, size, err := s.Open(h)
	if err != nil {
		return nil, 0, err
	}
	sum := sha256.New()
	if _, err = io.Copy(sum, f); err != nil {
		return nil, 0, errors.Join(fmt.Errorf("module %s: %w", h.Short(), err), f.Close())
	}
	if ofDigest([sha256.Size]byte(sum.Sum(nil))) != h {
		return nil, 0, errors.Join(&DamagedError{Hash: h}, f.Close(), s.Remove(h))
	}
	return f, size, nil
}

// Remove deletes a module. Open readers are not affected. Removing a missing module is not an
// error.
func (s *Store) Remove(h Hash) error {
	if err := atomicfile.Remove(s.path(h)); err != nil {
		return fmt.Errorf("module %s: %w", h.Short(), err)
	}
	s.look()
	return nil
}

// look updates Usage.
func (s *Store) look() { _, _ = s.List() }

// List returns the stored modules, ordered by hash. If the directory is missing, there are none.
func (s *Store) List() (all []Info, _ error) {
	names, err := s.files.List()
	if err != nil {
		return nil, fmt.Errorf("list the module store: %w", err)
	}
	for _, digits := range names {
		h := Hash(prefix + digits)
		info, err := os.Stat(s.path(h))
		if errors.Is(err, fs.ErrNotExist) { // just removed
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("module %s: %w", h.Short(), err)
		}
		all = append(all, Info{Hash: h, Size: info.Size(), StoredAt: info.ModTime()})
	}
	usage := Usage{Modules: len(all)}
	for _, one := range all {
		usage.Bytes += one.Size
	}
	s.mu.Lock()
	s.usage = usage
	s.mu.Unlock()
	return all, nil
}

func (s *Store) path(h Hash) string { return s.files.Path(h.digits()) }

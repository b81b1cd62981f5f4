package modulestore

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// Incoming is a module that is being received. The caller must end it with Commit, Discard or
// Close. Calling Close again is harmless.
type Incoming struct {
	store  *Store
	hash   Hash
	size   int64
	part   *os.File
	offset int64
	sum    hash.Hash
	second bool // another transfer uses the module's part file, so this one has a temporary file
	ended  bool
}

// Receive starts to receive a module of the given size in bytes. If an earlier transfer was
// interrupted, it continues at [Incoming.Offset].
func (s *Store) Receive(h Hash, size int64) (*Incoming, error) {
	if s.Room != nil {
		if err := s.Room(size); err != nil {
			return nil, &fs.PathError{Op: "store", Path: s.path(h), Err: err} // so that another node is tried
		}
	}
	if size < 0 || size > MaxSize {
		return nil, fmt.Errorf("module %s has %d bytes: the maximum is %d", h.Short(), size, MaxSize)
	}
	if err := atomicfile.MkdirAll(s.files.Dir); err != nil { // somebody may have deleted it while the node runs
		return nil, fmt.Errorf("create the module store: %w", err)
	}
	in, err := s.openPart(h, size, !s.claim(h))
	if err != nil {
		return nil, fmt.Errorf("module %s: %w", h.Short(), err)
	}
	return in, nil
}

func (s *Store) claim(h Hash) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, taken := s.receiving[h]; taken {
		return false
	}
	s.receiving[h] = struct{}{}
	return true
}

func (s *Store) release(h Hash) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.receiving, h)
}

func (s *Store) openPart(h Hash, size int64, second bool) (_ *Incoming, err error) {
	in := &Incoming{store: s, hash: h, size: size, sum: sha256.New(), second: second}
	if second {
		in.part, err = s.files.Create(h.digits() + ".*" + partSuffix)
	} else {
		in.part, err = os.OpenFile(filepath.Join(s.files.Dir, h.digits()+partSuffix), os.O_RDWR|os.O_CREATE, 0o600)
	}
	if err != nil {
		in.releasePart()
		return nil, err
	}
	if in.offset, err = io.Copy(in.sum, in.part); err == nil && in.offset > size { // the part file is of a wrong transfer
		err = in.Restart()
	}
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	return in, nil
}

// Offset returns the number of bytes received so far, where the next Write continues.
func (in *Incoming) Offset() int64 { return in.offset }

// Restart forgets the bytes received so far.
func (in *Incoming) Restart() error {
	in.offset = 0
	in.sum.Reset()
	_, err := in.part.Seek(0, io.SeekStart)
	if err == nil {
		err = in.part.Truncate(0)
	}
	return err //nolint:wrapcheck // it has the path
}

// Write appends bytes to the module. If it fails, the disk is probably full, so it deletes what was
// received.
func (in *Incoming) Write(b []byte) (int, error) {
	if in.offset+int64(len(b)) > in.size {
		return 0, fmt.Errorf("module %s: received more than the announced %d bytes", in.hash.Short(), in.size)
	}
	n, err := in.part.Write(b)
	in.sum.Write(b[:n])
	in.offset += int64(n)
	if err != nil {
		return n, errors.Join(fmt.Errorf("module %s: %w", in.hash.Short(), err), in.Discard())
	}
	return n, nil
}

// Open opens the bytes received so far for reading.
func (in *Incoming) Open() (*os.File, error) {
	f, err := os.Open(in.part.Name())
	if err != nil {
		return nil, fmt.Errorf("module %s: %w", in.hash.Short(), err)
	}
	return f, nil
}

// OtherModuleError is returned if the received bytes are another module than the announced one.
type OtherModuleError struct{ Want, Got Hash }

func (e *OtherModuleError) Error() string {
	return fmt.Sprintf("the received bytes are not module %s but %s", e.Want, e.Got)
}

// Verify returns an error unless the whole module has arrived. If the hash doesn't match, it
// deletes the bytes and returns an [*OtherModuleError]. If some are missing, the others are kept
// for the next transfer.
func (in *Incoming) Verify() error {
	if in.offset < in.size {
		return errors.Join(fmt.Errorf("module %s: received only %d of %d bytes", in.hash.Short(), in.offset, in.size), in.Close())
	}
	if got := ofDigest([sha256.Size]byte(in.sum.Sum(nil))); got != in.hash {
		return errors.Join(&OtherModuleError{in.hash, got}, in.Discard())
	}
	return nil
}

// Commit verifies the module and adds it to the store.
func (in *Incoming) Commit() error {
	if err := in.Verify(); err != nil {
		return err
	}
	defer in.releasePart()
	in.ended = true
	if err := errors.Join(in.store.files.Place(in.part, in.hash.digits()), in.part.Close()); err != nil {
		return fmt.Errorf("module %s: %w", in.hash.Short(), err)
	}
	in.store.look()
	return nil
}

// Close ends the transfer and keeps the bytes for the next one.
func (in *Incoming) Close() error {
	if in.ended {
		return nil
	}
	in.ended = true
	defer in.releasePart()
	err := in.part.Close()
	if in.second {
		err = errors.Join(err, atomicfile.Remove(in.part.Name()))
	}
	return err
}

// Discard ends the transfer and deletes the bytes.
func (in *Incoming) Discard() error {
	return errors.Join(atomicfile.Remove(in.part.Name()), in.Close())
}

// releasePart lets the next transfer use the module's part file.
func (in *Incoming) releasePart() {
	if !in.second {
		in.store.release(in.hash)
	}
}

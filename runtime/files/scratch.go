package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// scratch is the temporary file with the blocks that a guest has written. The first write creates
// it. Blocks are numbered from 1.
type scratch struct {
	hooks *hooks
	quota *quota

	dir  string
	file *os.File
	last uint32   // number of blocks in the file
	free []uint32 // of these
	full func() bool
}

// growth is the number of blocks after which the host's disk is checked again.
const growth = 1 << 20 / blockSize

// take returns a block with any content.
func (s *scratch) take() (uint32, error) {
	if n := len(s.free); n > 0 {
		block := s.free[n-1]
		s.free = s.free[:n-1]
		return block, nil
	}
	if s.last%growth == 0 && s.full != nil && s.full() {
		return 0, ErrNoSpace
	}
	s.last++
	return s.last, nil
}

// extend allocates a certain block if it can, so that consecutive blocks can be written at once.
func (s *scratch) extend(block uint32) bool {
	if n := len(s.free); n > 0 && s.free[n-1] == block {
		s.free = s.free[:n-1]
		return true
	}
	if block != s.last+1 || s.last%growth == 0 {
		return false
	}
	s.last++
	return true
}

func (s *scratch) readBlocks(b []byte, block uint32, at int64) error {
	if _, err := s.file.ReadAt(b, offset(block, at)); err != nil {
		return ErrIO
	}
	return nil
}

func (s *scratch) writeBlocks(b []byte, block uint32, at int64) error {
	if s.file == nil {
		file, err := os.CreateTemp(s.dir, "scratch-*")
		if err != nil {
			return ErrIO
		}
		s.file = file
		_ = os.Remove(file.Name()) // Windows removes only closed files; see close
	}
	if _, err := s.file.WriteAt(b, offset(block, at)); err != nil {
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
			return ErrNoSpace
		}
		return ErrIO
	}
	return nil
}

func offset(block uint32, at int64) int64 { return int64(block-1)*blockSize + at }

func (s *scratch) close() error {
	if s.file == nil {
		return nil
	}
	err := s.file.Close()
	if removed := os.Remove(s.file.Name()); !errors.Is(removed, fs.ErrNotExist) {
		err = errors.Join(err, removed)
	}
	s.file = nil
	if err != nil {
		return fmt.Errorf("remove a guest's files: %w", err)
	}
	return nil
}

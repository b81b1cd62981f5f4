package raftlog

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// segmentName is the name of a segment, with the index of its first entry and its salt.
const segmentName = "%020d-%08x.log"

// segment is a file with consecutive entries.
type segment struct {
	file   *os.File
	salt   salt
	first  uint64
	ends   []int64 // of each record
	length int64   // of the newest file, with the zeros after its records
}

func createSegment(dir string, first uint64) (*segment, error) {
	var random [4]byte
	rand.Read(random[:])
	s := &segment{first: first, salt: salt(le.Uint32(random[:]))}
	var err error
	s.file, err = os.OpenFile(filepath.Join(dir, fmt.Sprintf(segmentName, first, s.salt)), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	return s, err
}

// parseName returns a segment without a file, or nil if the name is that of another file.
func parseName(name string) *segment {
	s := &segment{}
	if _, err := fmt.Sscanf(name, segmentName, &s.first, &s.salt); err != nil || name != fmt.Sprintf(segmentName, s.first, s.salt) {
		return nil
	}
	return s
}

// open finds the records in a file. Only the newest segment may end with a torn write.
func (s *segment) open(path string, newest bool) error {
	rest, err := os.ReadFile(path)
	if err != nil {
		return raftlink.ReadError(path, err)
	}
	for len(rest) > 0 {
		size := s.salt.readRecord(rest, s.next(), new(raft.Log))
		if size == 0 {
			break
		}
		s.ends, rest = append(s.ends, s.size()+int64(size)), rest[size:]
	}
	if len(rest) > 0 && (!newest || s.salt.hasLaterWrite(rest, s.next())) {
		return damaged(path, s.next())
	}
	s.file, err = os.OpenFile(path, os.O_RDWR, 0)
	return err
}

// next returns the index after the last entry.
func (s *segment) next() uint64 { return s.first + uint64(len(s.ends)) }

func (s *segment) size() int64 { return s.offset(s.next()) }

func (s *segment) offset(index uint64) int64 {
	if index == s.first {
		return 0
	}
	return s.ends[index-s.first-1]
}

// read checks the entries from an index up to another one, and leaves the last of them in e.
func (s *segment) read(from, next uint64, e *raft.Log) error {
	raw := make([]byte, s.offset(next)-s.offset(from))
	if _, err := s.file.ReadAt(raw, s.offset(from)); err != nil {
		return fmt.Errorf("read entry %d: %w", from, raftlink.ReadError(s.file.Name(), err))
	}
	for index := from; index < next; index++ {
		size := s.salt.readRecord(raw, index, e)
		if size == 0 {
			return damaged(s.file.Name(), index)
		}
		raw = raw[size:]
	}
	return nil
}

// checkFile returns an error if the file was deleted or replaced, or has a wrong length.
func (s *segment) checkFile(newest bool) error {
	size, err := raftlink.InPlace(s.file)
	if err == nil && (size < s.size() || size > s.size() && !newest) {
		return damage.Errorf(s.file.Name(), "it has %d bytes instead of %d", size, s.size())
	}
	return err
}

// remove deletes the file. It can be repeated after an error.
func (s *segment) remove() error {
	_ = s.file.Close() // its content isn't needed; Windows can't delete open files
	if err := os.Remove(s.file.Name()); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

package raftlog

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/disktime"
)

// segmentName is the name of a segment, with the index of its first entry and its salt.
const segmentName = "%020d-%08x.log"

// segment is a file with consecutive entries.
type segment struct {
	atomicfile.Log

	salt  salt
	first uint64
	ends  []int64 // of each record
}

func createSegment(dir string, first uint64) (*segment, error) {
	var random [4]byte
	rand.Read(random[:])
	s := &segment{first: first, salt: salt(le.Uint32(random[:]))}
	var err error
	s.File, err = os.OpenFile(filepath.Join(dir, fmt.Sprintf(segmentName, first, s.salt)), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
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
	content, err := os.ReadFile(path)
	if err != nil {
		return raftlink.ReadError(path, err)
	}
	for part := range atomicfile.Scan(content, 0, s) {
		if part.Intact {
			s.ends = append(s.ends, int64(part.To))
		} else if !part.Torn || !newest {
			return damaged(path, s.next())
		}
	}
	s.Cut(s.size())
	s.File, err = os.OpenFile(path, os.O_RDWR, 0)
	return err
}

// Record implements [atomicfile.Codec].
func (s *segment) Record(b []byte) int { return s.salt.readRecord(b, s.next(), new(raft.Log)) }

// Resumes implements [atomicfile.Codec].
func (s *segment) Resumes(b []byte) bool {
	return len(b) >= headerSize && b[atBegins] == 1 && le.Uint64(b[atIndex:]) > s.next() && s.salt.hasHeader(b)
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
	if _, err := disktime.Timed(s.File.ReadAt, raw, s.offset(from)); err != nil {
		return fmt.Errorf("read entry %d: %w", from, raftlink.ReadError(s.File.Name(), err))
	}
	for index := from; index < next; index++ {
		size := s.salt.readRecord(raw, index, e)
		if size == 0 {
			return damaged(s.File.Name(), index)
		}
		raw = raw[size:]
	}
	return nil
}

// checkFile returns an error if the file was deleted or replaced, or has a wrong length.
func (s *segment) checkFile(newest bool) error {
	size, err := raftlink.InPlace(s.File)
	if err == nil && (size < s.size() || size > s.size() && !newest) {
		return damage.Errorf(s.File.Name(), "it has %d bytes instead of %d", size, s.size())
	}
	return err
}

// remove deletes the file. It can be repeated after an error.
func (s *segment) remove() error {
	_ = s.File.Close() // its content isn't needed; Windows can't delete open files
	return atomicfile.Remove(s.File.Name())
}

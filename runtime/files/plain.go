package files

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash"
	"io"
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

// plainFile represents the content of a node, whether the volume, the scratch file or an image has
// it. Unlike a [File], it needs no descriptor, and never copies a database.
type plainFile struct {
	storage *storage
	node    *node
}

func (s *storage) plain(n *node) plainFile { return plainFile{s, n} }

func (p plainFile) ReadAt(b []byte, at int64) (int, error) { return p.storage.read(p.node, b, at) }

// Write appends to the file.
func (p plainFile) Write(b []byte) (int, error) { return p.storage.write(p.node, b, p.node.data.size) }

// The parts of SQLite's file format that an import reads.
const (
	sqliteHeader                      = 100
	pageSizeAt, walModeAt, pagesAt    = 16, 18, 28
	changesAt, writerAt               = 24, 92 // the counter of commits; its copy, and SQLite's version
	journalMagic                      = "\xd9\xd5\x05\xf9\x20\xa1\x63\xd7"
	walMagic, walHeader, frameHeader  = 0x377f0682, 32, 24
	smallestPage, largestPage, inWAL  = 512, 1 << 16, 2
	walEnding, shmEnding, journalName = "-wal", "-shm", "-journal"
)

// head returns the first bytes of the file, and zeros for those that it lacks. Its node may be nil.
func (p plainFile) head() ([]byte, error) {
	b := make([]byte, sqliteHeader)
	if n := p.node; n == nil || n.kind != Regular || n.database != nil {
		return b, nil
	}
	_, err := p.ReadAt(b, 0)
	return b, err
}

// isSQLite reports whether the file begins like a database.
func (p plainFile) isSQLite() bool {
	head, err := p.head()
	return err == nil && isHeader(head, 0)
}

// isDatabase reports whether the node, which may be nil, is a database or a plain SQLite file.
// If a failed read counted as "no", the commits in the file's log would not count as a change.
func (p plainFile) isDatabase() (bool, error) {
	head, err := p.head()
	return p.node != nil && p.node.database != nil || isHeader(head, 0), err
}

// isComplete reports whether the file has all pages of a database. One in WAL mode counts only if
// it is urgent, because its log may follow.
func (p plainFile) isComplete(urgent bool) bool {
	head, err := p.head()
	return err == nil && p.isSQLite() && (urgent || head[walModeAt] != inWAL) &&
		pageSizeIn(head)*int64(binary.BigEndian.Uint32(head[pagesAt:])) == p.node.data.size
}

// sumPages reads a SQLite file with the commits in its log, which may be nil.
func (p plainFile) sumPages(log *node) (*pageSums, error) {
	head, err := p.head()
	r := &pageReader{file: p, log: p.storage.plain(log), size: p.node.data.size, pageSize: max(pageSizeIn(head), smallestPage)}
	sums := newPageSums()
	if err == nil {
		err = r.readLog()
	}
	if err == nil {
		_, err = io.Copy(sums, r)
	}
	return sums, err
}

func isHeader(b []byte, at int64) bool {
	return at == 0 && bytes.HasPrefix(b, []byte(sqltext.FileMagic))
}

// pageSizeIn reads the size of pages from a header, in which 1 stands for 65,536.
func pageSizeIn(head []byte) int64 { return int64(head[pageSizeAt])<<8 | int64(head[pageSizeAt+1])<<16 }

// pageReader reads a plain SQLite file as it is after the commits in its write-ahead log.
type pageReader struct {
	file, log          plainFile
	pageSize, size, at int64
	inWAL              bool
	newer              map[uint32]int64 // offsets in the log, by the number of their page
}

// mostFrames limits the memory for the index of a write-ahead log to about 10 MiB.
const mostFrames = 1 << 18

// readLog finds the committed pages. Like SQLite, it stops at the first frame that isn't valid.
func (r *pageReader) readLog() error {
	number := binary.BigEndian.Uint32
	head, err := r.log.head()
	if err != nil || number(head)&^1 != walMagic || int64(number(head[8:])) != r.pageSize {
		return err
	}
	word := binary.LittleEndian.Uint32
	if number(head)&1 == 1 {
		word = number
	}
	var first, second uint32
	matches := func(sum []byte, parts ...[]byte) bool {
		for _, b := range parts {
			for ; len(b) > 0; b = b[8:] {
				first += word(b) + second
				second += word(b[4:]) + first
			}
		}
		return first == number(sum) && second == number(sum[4:])
	}
	if !matches(head[24:], head[:24]) {
		return nil
	}
	var open []uint32 // the pages since the last commit
	frame, size := make([]byte, frameHeader+r.pageSize), frameHeader+r.pageSize
	r.newer = map[uint32]int64{}
	for at := int64(walHeader); at+size <= r.log.node.data.size; at += size {
		if _, err := r.log.ReadAt(frame, at); err != nil {
			return err
		}
		if !bytes.Equal(frame[8:16], head[16:24]) || !matches(frame[16:], frame[:8], frame[frameHeader:]) {
			break
		}
		if open = append(open, number(frame)); len(open)+len(r.newer) > mostFrames {
			return fmt.Errorf("%w: its -wal file has over %d pages; use `wasmatrix volume put`", ErrTooLarge, mostFrames)
		}
		if pages := int64(number(frame[4:])); pages > 0 {
			for n, page := range open {
				r.newer[page] = at - int64(len(open)-1-n)*size + frameHeader
			}
			r.size, open = pages*r.pageSize, open[:0]
		}
	}
	return nil
}

func (r *pageReader) Read(b []byte) (int, error) {
	if r.at >= r.size {
		return 0, io.EOF
	}
	from, at, within := r.file, r.at, r.at%r.pageSize
	if inLog, ok := r.newer[uint32(r.at/r.pageSize)+1]; ok {
		from, at = r.log, inLog+within
	}
	b = b[:min(int64(len(b)), r.pageSize-within, r.size-r.at)]
	clear(b)
	if _, err := from.ReadAt(b, at); err != nil {
		return 0, err
	}
	r.at += int64(len(b))
	return len(b), nil
}

// pageSums computes the digests of a SQLite file. The first write must have the whole header.
type pageSums struct {
	// pages leaves out the fields of the header that SQLite changes without a change of the data.
	pages hash.Hash
	// These are the file's [Shipped.Digest] in each journal mode, for records without pages.
	withJournal, withLog hash.Hash
	started              bool
}

func newPageSums() *pageSums {
	return &pageSums{pages: newDigest(Regular), withJournal: newDigest(Regular), withLog: newDigest(Regular)}
}

func (s *pageSums) Write(b []byte) (int, error) {
	rest := b
	if !s.started && len(b) >= sqliteHeader {
		head := slices.Clone(b[:sqliteHeader])
		head[walModeAt], head[walModeAt+1] = inWAL, inWAL
		s.withLog.Write(head)
		head[walModeAt], head[walModeAt+1] = 1, 1
		s.withJournal.Write(head)
		clear(head[changesAt : pagesAt+4])
		clear(head[writerAt:])
		s.pages.Write(head)
		rest = b[sqliteHeader:]
	}
	s.started = true
	_, err := io.MultiWriter(s.pages, s.withJournal, s.withLog).Write(rest)
	return len(b), err
}

func (s *pageSums) match(r record) bool {
	if r.pages != "" {
		return textOf(s.pages) == r.pages
	}
	return textOf(s.withJournal) == r.digest || textOf(s.withLog) == r.digest
}

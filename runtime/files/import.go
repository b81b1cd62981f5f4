package files

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
)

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

// mostFrames limits the memory for the index of a write-ahead log to about 10 MiB.
const mostFrames = 1 << 18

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

// isComplete reports whether the file has all pages of a database. One in WAL mode counts only if
// it is urgent, because its log may follow.
func (p plainFile) isComplete(urgent bool) bool {
	head, err := p.head()
	return err == nil && p.isSQLite() && (urgent || head[walModeAt] != inWAL) &&
		pageSizeIn(head)*int64(binary.BigEndian.Uint32(head[pagesAt:])) == p.node.data.size
}

// pageSizeIn reads the size of pages from a header, in which 1 stands for 65,536.
func pageSizeIn(head []byte) int64 { return int64(head[pageSizeAt])<<8 | int64(head[pageSizeAt+1])<<16 }

// importFile turns a plain file into a database, with the transactions in its write-ahead log.
func (s *sqliteFiles) importFile(at location) error {
	name, err := s.tree.pathOf(at.dir, at.name)
	if err != nil {
		return err
	}
	content, err := s.readSQLite(at)
	if err != nil {
		return err
	}
	return s.catalog.Import(name, content, func() error {
		if err := s.show(at, name); err != nil {
			return err
		}
		at.node.database.lacksLog = content.inWAL && len(content.newer) == 0
		for _, side := range []string{at.name + walEnding, at.name + shmEnding} {
			if n := at.dir.child(side); n != nil && n.kind == Regular && n.database == nil && len(n.packed) == 0 {
				_ = s.overlay.remove(at.dir, side, n) // only hiding a packed file can fail
			}
		}
		return nil
	})
}

func (s *sqliteFiles) readSQLite(at location) (*pageReader, error) {
	file := s.storage.plain(at.node)
	head, err := file.head()
	if err != nil {
		return nil, err
	}
	r := &pageReader{file: file, log: s.storage.plain(at.dir.child(at.name + walEnding)), pageSize: pageSizeIn(head)}
	switch journal, err := s.storage.plain(at.dir.child(at.name + journalName)).head(); {
	case err != nil:
		return nil, err
	case len(at.node.packed) > 0:
		return nil, fmt.Errorf("%w: it comes from --files or the project; in a volume, set `writable-files: true`; "+
			"otherwise let the program copy it, or use `wasmatrix volume put`", ErrReadOnly)
	case !isHeader(head, 0), r.pageSize < smallestPage, r.pageSize > largestPage:
		return nil, ErrNotDatabase
	case at.node.links > 1:
		return nil, fmt.Errorf("%w: a database can't have hard links; copy the file instead", ErrNotPermitted)
	case bytes.HasPrefix(journal, []byte(journalMagic)):
		return nil, fmt.Errorf("%w: its -journal file has an unfinished transaction; open both with sqlite3 first", ErrBusy)
	}
	r.size, r.inWAL = at.node.data.size, head[walModeAt] == inWAL
	return r, r.readLog()
}

// pageReader reads a plain SQLite file as it is after the commits in its write-ahead log.
type pageReader struct {
	file, log          plainFile
	pageSize, size, at int64
	inWAL              bool
	newer              map[uint32]int64 // offsets in the log, by the number of their page
}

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

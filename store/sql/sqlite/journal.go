package sqlite

import (
	"bytes"
	"encoding/binary"
	"errors"
	"sort"

	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// plainJournal is the size up to which a journal stores all pages. That much stays in memory.
const plainJournal = 1 << 20

// journal is the file in which SQLite saves each page before it changes or frees it. The database
// keeps those pages until the commit anyway, so a large journal only notes where they are. Deleting
// rows then needs no room for a copy of them.
type journal struct {
	*temporary // the other bytes, without gaps

	before  *pages.Changes // the database when the transaction began
	omitted []omittedPage  // ascending
	number  int64          // from the last write, if that may have been the number of a page
	page    []byte         // a buffer, with the size of all omitted pages
}

// omittedPage has the positions of a page in the journal and in the database.
type omittedPage struct{ at, from int64 }

var errJournal = errors.New("SQLite has changed a page in its journal")

// find returns the first omitted page that ends after a position, and how many bytes were omitted
// before that page.
func (j *journal) find(at int64) (next int, gaps int64) {
	size := int64(len(j.page))
	next = sort.Search(len(j.omitted), func(n int) bool { return j.omitted[n].at+size > at })
	return next, int64(next) * size
}

func (j *journal) size() int64 { return j.content.Size() + int64(len(j.omitted))*int64(len(j.page)) }

func (j *journal) Size() (int64, error) { return j.size(), nil }

func (j *journal) WriteAt(from []byte, at int64) (int, error) {
	const numberSize = 4
	origin := (j.number - 1) * int64(len(from))
	if j.number = 0; len(from) == numberSize {
		j.number = int64(binary.BigEndian.Uint32(from))
	} else if at >= plainJournal && at == j.size() && origin >= 0 {
		if len(j.omitted) == 0 {
			j.page = make([]byte, len(from))
		}
		if holds(j.before, from, origin, j.page) {
			j.omitted = append(j.omitted, omittedPage{at, origin})
			return j.io(len(from), nil)
		}
	}
	next, gaps := j.find(at)
	if next < len(j.omitted) && at+int64(len(from)) > j.omitted[next].at {
		return j.io(0, errJournal)
	}
	return j.temporary.WriteAt(from, at-gaps)
}

// holds reports whether a file has a page at a position. buffer must have the size of the page.
func holds(file *pages.Changes, page []byte, at int64, buffer []byte) bool {
	_, err := file.ReadAt(buffer, at)
	return err == nil && bytes.Equal(buffer, page)
}

func (j *journal) ReadAt(to []byte, at int64) (n int, err error) {
	for n < len(to) && err == nil {
		next, gaps := j.find(at)
		file, from, length := j.content, at-gaps, int64(len(to)-n)
		if next < len(j.omitted) {
			if p := j.omitted[next]; at < p.at {
				length = min(length, p.at-at)
			} else {
				file, from, length = j.before, p.from+at-p.at, min(length, p.at+int64(len(j.page))-at)
				j.conn.undoing = j.page
			}
		}
		var read int
		read, err = file.ReadAt(to[n:][:length], from)
		n, at = n+read, at+int64(read)
	}
	return j.io(n, err)
}

func (j *journal) Truncate(size int64) error {
	next, gaps := j.find(size)
	if next < len(j.omitted) && size > j.omitted[next].at {
		_, err := j.io(0, errJournal)
		return err
	}
	j.omitted = j.omitted[:next]
	return j.temporary.Truncate(size - gaps)
}

package atomicfile

import (
	"errors"
	"iter"
	"os"

	"github.com/wasmatrix/wasmatrix/internal/disktime"
)

// A small write that makes a file longer adds this many zeros. The next writes replace them, so
// their syncs needn't store a new length, and take half as long.
const (
	padding    = 256 << 10
	smallWrite = padding / 4
)

// Log appends records to a file, whose name the caller must sync. A write begins only after the one
// before is on disk. So a power failure can tear only the last write, in any of its sectors.
//
// File may be read at any time. The methods are not safe for concurrent use.
type Log struct {
	File *os.File
	// PadUpTo is the length up to which zeros may follow the records. Default 0.
	PadUpTo int64

	size   int64 // of the records
	length int64 // of the file
	untidy bool  // the file may have more than zeros after its records, or lack a sync
}

// Append stores records with one sync. After an error, the next call takes their place.
func (l *Log) Append(records []byte) error {
	if err := l.Tidy(); err != nil {
		return err
	}
	end := l.size + int64(len(records))
	pads := end > l.length && len(records) < smallWrite
	l.length = max(l.length, end)
	_, err := disktime.Timed(l.File.WriteAt, records, l.size)
	if err == nil && pads {
		err = l.pad(min(end+padding, l.PadUpTo))
	}
	if err == nil {
		err = l.sync()
	}
	// The kernel may have dropped the unwritten pages, and another sync would succeed without them.
	if l.untidy = err != nil; err == nil {
		l.size = end
	}
	return err
}

// pad adds zeros up to a length, one page at a time. Linux keeps the pages of one write together in
// its cache, and counts all of them as written whenever one changes.
func (l *Log) pad(length int64) error {
	const page = 4 << 10
	zeros := make([]byte, page)
	for l.length < length {
		n, err := l.File.WriteAt(zeros[:min(page-l.length%page, length-l.length)], l.length)
		l.length += int64(n)
		if err != nil {
			return err
		}
	}
	return nil
}

// Size returns the size of the records.
func (l *Log) Size() int64 { return l.size }

// Cut sets the size of the records. A file that has some needs it after [Scan]: a killed process
// may have left them without a sync. The file changes with the next Append or Tidy.
func (l *Log) Cut(size int64) { l.size, l.untidy = size, true }

// Untidy reports whether Tidy has anything to do.
func (l *Log) Untidy() bool { return l.untidy }

// Tidy deletes what Cut or a failed Append has left after the records.
func (l *Log) Tidy() (err error) {
	if l.untidy {
		err = errors.Join(l.File.Truncate(l.size), l.sync())
		l.length, l.untidy = l.size, err != nil
	}
	return err
}

// sync is timed, unlike other syncs, whose files may be on another disk, such as that of a backup.
func (l *Log) sync() error {
	op := disktime.Begin()
	err := syncWith(syncData, l.File)
	op.End(err)
	return err
}

// Codec knows the records of one format. Its methods get a file's content from some place on.
type Codec interface {
	// Record returns the size of the next record if it is there and intact, and otherwise 0.
	Record(rest []byte) int
	// Resumes reports whether a later write begins there than that of the next record.
	Resumes(rest []byte) bool
}

// Part is a record, or a stretch of a log without one.
type Part struct {
	From, To int
	Intact   bool // it is a record
	// Torn is set if no write follows a bad stretch. A power failure leaves the last write like
	// that, and nobody was told that it is stored. Any other bad stretch is damage.
	Torn bool
}

// Scan divides the content of a log into parts, from an offset on.
func Scan(content []byte, from int, c Codec) iter.Seq[Part] {
	return func(yield func(Part) bool) {
		for at := from; at < len(content); {
			p := Part{From: at, To: at + c.Record(content[at:])}
			if p.Intact = p.To > at; !p.Intact {
				for p.To < len(content) && !c.Resumes(content[p.To:]) {
					p.To++
				}
				p.To, p.Torn = max(p.To, at+1), p.To == len(content)
			}
			if at = p.To; !yield(p) {
				return
			}
		}
	}
}

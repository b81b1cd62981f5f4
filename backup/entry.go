package backup

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/store"
	"github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// The directories of a backup.
const (
	baseDir   = "base"
	rollupDir = "rollup"
	logDir    = "log"
	moduleDir = "modules"
	unusedDir = "unused"

	blobDir       = "blobs"
	unusedBlobDir = "unused-blobs"
)

// stream is the objects that together hold an entry, a module or a blob. They are named ID.000001,
// ID.000002 and so on. The name of the last one ends with a trailer, so a stream without it is
// unfinished.
type stream struct {
	dir, id string
	parts   []store.Object
	trailer string
	sound   bool // it is finished, and no part is missing
}

func partName(id string, number int, trailer string) string {
	return strings.TrimSuffix(fmt.Sprintf("%s.%06d.%s", id, number, trailer), ".")
}

// streams returns the streams in a directory whose ids sort after a text.
func streams(ctx context.Context, in store.Store, dir, after string) iter.Seq2[*stream, error] {
	return func(yield func(*stream, error) bool) {
		var s *stream
		for o, err := range in.List(ctx, dir, after) {
			if err != nil {
				yield(nil, err)
				return
			}
			fields := strings.Split(o.Name, ".")
			if s != nil && s.id != fields[0] {
				if !yield(s, nil) {
					return
				}
				s = nil
			}
			if s == nil {
				s = &stream{dir: dir, id: fields[0]}
			}
			s.parts = append(s.parts, o)
			if len(fields) == 3 && strings.HasPrefix(fields[2], trailerMark) { // temporary files have further endings
				s.trailer, s.sound = fields[2], o.Name == partName(s.id, len(s.parts), fields[2])
			}
		}
		if s != nil {
			yield(s, nil)
		}
	}
}

func (s *stream) path() string { return path.Join(s.dir, s.id) }

// names returns the paths of the parts, the last one first, so that deleting them unfinishes the
// stream before it breaks it.
func (s *stream) names() []string {
	all := make([]string, len(s.parts))
	for n, o := range s.parts {
		all[len(all)-1-n] = path.Join(s.dir, o.Name)
	}
	return all
}

func (s *stream) size() (bytes int64) {
	for _, o := range s.parts {
		bytes += o.Size
	}
	return bytes
}

// entry is a base, a rollup or an increment, as the names of its objects describe it. A checkpoint
// that is written beside an increment has the same id, and can stand in for it and earlier ones.
type entry struct {
	*stream

	number uint64 // one more than the previous increment's
	began  int64  // in Unix nanoseconds; the entry has all that was committed before
	ended  int64  // it has nothing that was committed later
	parent int64  // when the parent began; 0 for a base that begins a chain
	term   uint64 // of the leader that wrote it
	lacks  uint64 // how many databases are missing
	newest int64  // the time of the last write that it or an earlier entry has
	// skipped is how many increments lie between a rollup and its parent.
	skipped uint64
	// untimed is set for an entry of data format 3. It knows neither newest, nor when keys were
	// written.
	untimed bool
	position
}

// position is how far an entry reaches in each kind of data.
type position struct {
	keys      uint64 // their digest
	founding  uint64 // of the databases' group, whose indexes start anew with each one
	databases uint64 // an index of its log
	caughtUp  int64  // the databases have all commits before it; before began if they were left out

	keysMark     replica.Mark
	keysCaughtUp int64 // like caughtUp
}

// whole returns the time before which the position has all writes of keys and databases.
func (p position) whole() int64 { return min(p.caughtUp, p.keysCaughtUp) }

// settled reports whether all that an entry has is from one moment. Otherwise, it has rows that may
// need later keys, or the other way round.
func (e *entry) settled() bool { return e.newest <= e.whole() }

const (
	trailerMark   = "end"
	skippedMark   = "-over-"
	numberFormat  = "%012d"
	idFormat      = numberFormat + "-%d"
	trailerFormat = trailerMark + "-%x-%x-%x-%x-%x-%x-%x-%x-%x-%x-%x-%x"
	// untimedFields is how many numbers the names of data format 3 have. It ignores further ones.
	untimedFields = 10
)

func (e *entry) streamID() string { return fmt.Sprintf(idFormat, e.number, e.began) }

func (e *entry) streamTrailer() string {
	trailer := fmt.Sprintf(trailerFormat, e.ended, e.parent, e.term, e.lacks, e.keys, e.founding, e.databases, e.caughtUp,
		e.keysMark.Founding, e.keysMark.Index, e.keysCaughtUp, e.newest)
	if e.skipped > 0 {
		trailer += fmt.Sprintf("%s%x", skippedMark, e.skipped)
	}
	return trailer
}

// entryOf returns the entry in a stream, or nil if the stream is unfinished.
func entryOf(s *stream) *entry {
	e := &entry{stream: s}
	n, err := fmt.Sscanf(s.id+" "+s.trailer, idFormat+" "+trailerFormat,
		&e.number, &e.began, &e.ended, &e.parent, &e.term, &e.lacks, &e.keys, &e.founding, &e.databases, &e.caughtUp,
		&e.keysMark.Founding, &e.keysMark.Index, &e.keysCaughtUp, &e.newest)
	if e.untimed = n == untimedFields; e.untimed {
		e.keysCaughtUp = e.began
	} else if err != nil {
		return nil
	}
	if _, digits, found := strings.Cut(s.trailer, skippedMark); found {
		if e.skipped, err = strconv.ParseUint(digits, 16, 64); err != nil || e.skipped >= e.number {
			return nil
		}
	}
	return e
}

// compare orders entries. Several have the same number if a write was repeated, or if a deposed
// leader's last write has arrived late. The greatest one is the one that was continued.
func (e *entry) compare(other *entry) int {
	return cmp.Or(cmp.Compare(e.number, other.number), cmp.Compare(e.term, other.term), cmp.Compare(e.began, other.began))
}

func (e *entry) parentNumber() uint64 { return e.number - 1 - e.skipped }

func (e *entry) parentID() string { return fmt.Sprintf(idFormat, e.parentNumber(), e.parent) }

// splitID returns the two halves of the id of a stream, or of the name of a mark in unusedDir.
func splitID(id string) (name string, at time.Time, ok bool) {
	name, nanoseconds, _ := strings.Cut(id, "-")
	n, err := strconv.ParseInt(nanoseconds, 10, 64)
	return name, time.Unix(0, n), err == nil
}

func moment(nanoseconds int64) string {
	return time.Unix(0, nanoseconds).UTC().Format(time.RFC3339Nano)
}

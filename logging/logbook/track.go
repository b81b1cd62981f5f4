package logbook

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

type trackKind int

const (
	routine trackKind = iota
	notable
	samples
	trackKinds
)

var trackNames = [trackKinds]string{"routine", "notable", "samples"}

const (
	// segmentSize is the size from which an open segment is sealed.
	segmentSize = 4 << 20
	// leastSegments is the least number of segments into which the time of a track is divided. An
	// entry may stay on the disk for one of these parts after its time.
	leastSegments = 28
	// evictedFile has the time up to which a track has lost its entries for lack of room.
	evictedFile = "evicted"
)

// track is a directory of segments.
type track struct {
	dir  string
	keep time.Duration

	sealed  []segment // oldest first
	open    []segment // only the last one can grow; the others are from before a restart or an error
	growing time.Time // since when the last open one does; zero if it doesn't
	last    int64     // the highest number of a segment
	size    int64
	evicted time.Time

	lost   int // entries that could not be written, and that no stored gap counts yet
	lostAt time.Time
}

func (t *track) load() error {
	files, err := os.ReadDir(t.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, file := range files { // a sealed segment sorts before the open one that it was made from
		info, failed := file.Info()
		switch s, ok := segmentNamed(t.dir, file.Name()); {
		case failed != nil:
			err = failed
		case file.Name() == evictedFile:
			t.evicted = info.ModTime()
		case !ok || s.number == t.last:
			err = errors.Join(err, atomicfile.Remove(filepath.Join(t.dir, file.Name())))
		default:
			if s.size, t.size, t.last = info.Size(), t.size+info.Size(), s.number; s.isOpen() {
				t.open = append(t.open, s)
			} else {
				t.sealed = append(t.sealed, s)
			}
		}
	}
	return err
}

// append writes to the open segment, without a sync.
func (t *track) append(batches []batch) error {
	if t.growing.IsZero() {
		if err := os.MkdirAll(t.dir, 0o700); err != nil {
			return err
		}
		t.last, t.growing = t.last+1, time.Now()
		t.open = append(t.open, openSegment(t.dir, t.last))
	}
	if t.lost > 0 {
		batches = append(slices.Clip(batches), batch{entries: t.loss().append(nil, nil)})
	}
	s := &t.open[len(t.open)-1]
	written, err := s.append(batches)
	if err != nil {
		if t.growing = (time.Time{}); s.size == 0 {
			t.open = t.open[:len(t.open)-1]
			return errors.Join(err, atomicfile.Remove(s.path()))
		}
		return err
	}
	s.size, t.size, t.lost = s.size+written, t.size+written, 0
	return nil
}

// lose counts entries that could not be written, and returns their number.
func (t *track) lose(batches []batch) (count int) {
	for _, b := range batches {
		for range entries(b.entries) {
			count++
		}
	}
	t.lost, t.lostAt = t.lost+count, time.Now()
	return count
}

func (t *track) loss() *Entry {
	return gapAt(t.lostAt, "%d entries were dropped here, because the disk was full or failed", t.lost)
}

// gaps returns those that no segment has.
func (t *track) gaps() (b batch) {
	if t.lost > 0 {
		b.entries = t.loss().append(b.entries, nil)
	}
	if !t.evicted.IsZero() {
		b.entries = gapAt(t.evicted, "earlier entries are incomplete, because the disk lacked room for them").append(b.entries, nil)
	}
	return b
}

// sealDue seals the open segments, except for a growing one that is young and below a size.
func (t *track) sealDue(size int64) error {
	for len(t.open) > 1 || len(t.open) == 1 && (t.open[0].size >= size || time.Since(t.growing) > t.keep/leastSegments) {
		was := t.open[0]
		if len(t.open) == 1 {
			t.growing = time.Time{}
		}
		s, err := was.seal()
		if err != nil {
			return err
		}
		t.open, t.sealed, t.size = t.open[1:], append(t.sealed, s), t.size+s.size-was.size
		if err := atomicfile.Remove(was.path()); err != nil {
			return err
		}
	}
	return nil
}

func (t *track) expire(now time.Time) (err error) {
	t.sealed = slices.DeleteFunc(t.sealed, func(s segment) bool {
		old := now.Sub(time.Unix(0, s.to)) > t.keep
		if old {
			t.size, err = t.size-s.size, errors.Join(err, atomicfile.Remove(s.path()))
		}
		return old
	})
	return err
}

// evict deletes the oldest segment.
func (t *track) evict() error {
	from := &t.sealed
	if len(t.sealed) == 0 {
		from, t.growing = &t.open, time.Time{}
	}
	s, mark := (*from)[0], filepath.Join(t.dir, evictedFile)
	*from, t.size, t.evicted = (*from)[1:], t.size-s.size, time.Unix(0, min(s.to, time.Now().UnixNano()))
	return errors.Join(atomicfile.Remove(s.path()), os.WriteFile(mark, nil, 0o600), os.Chtimes(mark, t.evicted, t.evicted))
}

package history

import (
	"bytes"
	"os"
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// unfinished ends the name of a file until it replaces others.
const unfinished = ".tmp"

// replace puts files in the place of consecutive segments with the same range. It returns [ErrHole]
// if one of those is gone. Commits wait for the lock, so it holds none while it syncs.
func (l *Log) replace(old []*segment, files ...[]byte) error {
	var next []*segment
	for _, raw := range files {
		about, err := readAbout(bytes.NewReader(raw))
		if err != nil {
			return err
		}
		defer l.remove(fileName(about) + unfinished)
		if err := writeBehind(l.path(about)+unfinished, raw); err != nil {
			return err
		}
		if err := atomicfile.SyncPath(l.path(about) + unfinished); err != nil {
			return err
		}
		next = append(next, &segment{about, int64(len(raw))})
	}
	if err := l.swap(old, next); err != nil {
		return err
	}
	if err := atomicfile.SyncPath(l.cfg.Dir); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(old) == 1 && len(next) == 1 || l.closed { // the file has kept its name
		return nil
	}
	for _, s := range old {
		l.remove(fileName(s.HistorySegment))
	}
	return nil
}

// swap gives new segments their names and their place.
func (l *Log) swap(old, next []*segment) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.Index(l.segments, old[0])
	if at < 0 || l.closed || !slices.Equal(l.segments[at:min(at+len(old), len(l.segments))], old) {
		return ErrHole
	}
	var freed int64
	for _, s := range next {
		if err := os.Rename(l.path(s.HistorySegment)+unfinished, l.path(s.HistorySegment)); err != nil {
			return err
		}
		freed -= s.bytes
	}
	for _, s := range old {
		freed += s.bytes
	}
	l.segments = slices.Replace(l.segments, at, at+len(old), next...)
	l.bytes, l.backlog = l.bytes-freed, max(0, l.backlog-max(0, freed))
	l.unsynced = slices.DeleteFunc(l.unsynced, func(s *segment) bool { return slices.Contains(old, s) })
	l.unsynced = append(l.unsynced, next...) // until their names are synced
	return nil
}

package history

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/calendar"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Kept is how long changes are kept if there is room.
const Kept = 7 * calendar.Day

// sealAfter limits the time that a segment spans, because its changes expire together.
const sealAfter = Kept / 100

// Config configures a Log.
type Config struct {
	Dir string
	// Room returns how many bytes the files may have, which have some already.
	Room func(used int64) int64
	// Unsaved returns the time from which a backup may still need the changes, and how many bytes
	// those may have even if Room allows less. nil for no backup.
	Unsaved func(used int64) (since time.Time, room int64)
	// Previews returns a function that reports whether an app was a preview at a time. Without it,
	// the log isn't thinned.
	Previews func() func(app string, at time.Time) bool
	// Clock limits the time by which changes expire. nil for no limit.
	Clock *clock.Clock
	// Holed is called when the log has lost a segment. It must not use the log.
	Holed func()
	Log   *slog.Logger
}

// Log is the history on one replica. It is safe for concurrent use. Writing it returns no errors:
// what can't be written becomes a hole, and the databases keep working.
type Log struct {
	cfg Config

	bytesRead atomic.Int64
	overfull  chan struct{} // has a value when the log waits for the [Keeper] to thin it

	syncing   sync.Mutex // held during Sync, around mu
	rewriting sync.Mutex // held while segments are erased or thinned, around mu

	mu       sync.Mutex // guards the fields below, and the directory
	segments []*segment // ascending, and before the draft
	unsynced []*segment
	bytes    int64 // of the segments
	backlog  int64 // by how many bytes thinning is behind the writes
	draft    *draft
	closed   bool
	erased   int64  // the erasures up to this time are carried out
	edits    uint64 // see [Log.Edits]

	extracts  []*extract
	forgotten []*extract // until they are closed
	extracted int64      // the bytes of all extracts that are kept or in use
}

// Open opens the history of a replica that will apply the entries after one. No entry up to that
// one is newer than since.
func Open(cfg Config, applied uint64, since time.Time) *Log {
	if cfg.Unsaved == nil {
		cfg.Unsaved = func(int64) (time.Time, int64) { return time.Time{}, 0 }
	}
	if cfg.Previews == nil {
		cfg.Previews = func() func(string, time.Time) bool { return nil }
	}
	l := &Log{cfg: cfg, overfull: make(chan struct{}, 1)}
	files, err := os.ReadDir(cfg.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cfg.Log.Warn("could not read the history", "err", err)
	}
	for _, file := range files {
		if err := l.openFile(file.Name(), applied); err != nil {
			cfg.Log.Warn("could not read a part of the history", "path", file.Name(), "err", err)
			if isDamage(err) {
				l.remove(file.Name())
			}
		}
	}
	l.draft = newDraft(applied, since.UnixNano())
	if last := l.lastSegment(); last != nil && last.GetLast() == applied {
		l.draft = newDraft(applied, last.GetNewest())
	}
	return l
}

// openFile adds the next file to a log that is being opened. A thinned segment may have been merged
// from others, which a crash has left. It, or one from another replica, may span the applied entry.
func (l *Log) openFile(name string, applied uint64) error {
	s, err := openSegment(filepath.Join(l.cfg.Dir, name))
	if err != nil {
		return err
	}
	thinned := len(s.GetCutoffs()) > 0
	if last := l.lastSegment(); thinned && last != nil && last.GetAfter() == s.GetAfter() && last.GetLast() < applied {
		l.dropLocked(len(l.segments) - 1)
	}
	switch {
	case s.GetAfter() < l.lastSegment().GetLast(), s.GetAfter() >= applied:
		l.remove(name)
		return nil
	case s.GetLast() > applied:
		if s, err = l.shorten(s, applied); err != nil {
			return err
		}
	}
	l.segments, l.bytes = append(l.segments, s), l.bytes+s.bytes
	return nil
}

func (l *Log) lastSegment() *pb.HistorySegment {
	if len(l.segments) == 0 {
		return nil
	}
	return l.segments[len(l.segments)-1].HistorySegment
}

// shorten replaces the file of a segment by one that ends with an entry.
func (l *Log) shorten(s *segment, last uint64) (*segment, error) {
	p, err := l.read(s)
	if err != nil {
		return nil, err
	}
	raw, err := p.cut(Range{s.GetAfter(), last})
	if err != nil {
		return nil, err
	}
	path := l.path(&pb.HistorySegment{After: s.GetAfter(), Last: last})
	if err := atomicfile.Write(path, raw); err != nil {
		return nil, err
	}
	l.remove(fileName(s.HistorySegment))
	return openSegment(path)
}

// Append adds the changes of the next entry. It keeps nothing of their deltas.
func (l *Log) Append(changes ...*pb.DatabaseChange) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range changes {
		if c.GetIndex() <= l.draft.about.GetAfter() {
			return
		}
		if err := l.draft.add(c); err != nil {
			l.draft = newDraft(c.GetIndex(), c.GetTime())
			l.lose("encode", err)
		}
		l.erased = min(l.erased, c.GetTime()-1)
	}
	if len(l.draft.records) >= segmentBytes {
		l.sealLocked(l.draft.about.GetLast())
	}
}

// Newest returns a time after which the log has no change, unless a clock was wrong.
func (l *Log) Newest() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Unix(0, l.draft.about.GetNewest())
}

// Seal writes the changes up to the last applied entry to a file. It doesn't sync.
func (l *Log) Seal(applied uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sealLocked(applied)
}

func (l *Log) sealLocked(applied uint64) {
	d := l.draft
	if applied <= d.about.GetAfter() || l.closed {
		return
	}
	d.about.Last, l.draft = applied, newDraft(applied, d.about.GetNewest())
	raw, err := d.encode()
	if err == nil {
		err = l.writeLocked(d.about, raw)
	}
	if err != nil {
		l.lose("write", err)
	}
}

// writeLocked adds a segment that overlaps no other, and makes room for it.
func (l *Log) writeLocked(about *pb.HistorySegment, raw []byte) error {
	if err := os.MkdirAll(l.cfg.Dir, 0o700); err != nil {
		return err
	}
	if err := writeBehind(l.path(about), raw); err != nil {
		l.remove(fileName(about))
		return err
	}
	s := &segment{about, int64(len(raw))}
	l.segments = slices.Insert(l.segments, l.findLocked(about.GetLast()), s)
	l.unsynced, l.bytes = append(l.unsynced, s), l.bytes+s.bytes
	room := l.cfg.Room(l.bytes)
	if l.bytes > room && room >= leastThinned && l.cfg.Previews() != nil {
		wake.Up(l.overfull)
		l.backlog += s.bytes
		excess := max(0, l.backlog-mostBacklog)
		room, l.backlog = max(room, l.bytes-excess), l.backlog-excess
	}
	l.trimLocked(room)
	return nil
}

// writeBehind writes a file, and lets the disk begin. A snapshot syncs several, and would hold up
// the log for all of them.
func writeBehind(path string, content []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	atomicfile.BeginFlush(file, 0, int64(len(content)))
	return errors.Join(err, file.Close())
}

// findLocked returns the position of the first segment that ends at an entry or after it.
func (l *Log) findLocked(index uint64) int {
	at, _ := slices.BinarySearchFunc(l.segments, index, func(s *segment, index uint64) int {
		if s.GetLast() < index {
			return -1
		}
		return 1
	})
	return at
}

// Sync writes the sealed changes to stable storage. Afterwards, Raft may drop their entries.
func (l *Log) Sync() {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	unsynced := l.unsynced
	l.unsynced = nil
	l.mu.Unlock()
	for _, s := range unsynced {
		if err := atomicfile.SyncPath(l.path(s.HistorySegment)); err != nil {
			l.discard(s, "sync", err)
		}
	}
	if len(unsynced) == 0 {
		return
	}
	if err := errors.Join(atomicfile.SyncPath(l.cfg.Dir), atomicfile.SyncPath(filepath.Dir(l.cfg.Dir))); err != nil {
		l.cfg.Log.Warn("could not sync the history", "err", err)
	}
}

// Tidy deletes the changes that are too old, or for which there is no room. It reports whether it
// has finished. Otherwise, the [Keeper] continues.
func (l *Log) Tidy(now time.Time) bool {
	l.forget(func(e *extract) bool { return e.users == 0 && (now.Sub(e.usedAt) > extractKept || !e.fitsLocked()) })
	l.expire(l.cfg.Clock.Limit(now))
	ctx, cancel := context.WithTimeout(context.Background(), tidyTime)
	defer cancel()
	return l.makeRoom(ctx)
}

// Shrink is like [Log.Tidy] when other data waits for the room. If thinning takes too long, it
// drops the oldest segments.
func (l *Log) Shrink(now time.Time) {
	if !l.Tidy(now) {
		l.planOrTrim(nil)
	}
}

func (l *Log) expire(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if about := l.draft.about; now.Sub(time.Unix(0, beginning(now, about))) > sealAfter {
		l.sealLocked(about.GetLast())
	}
	expired := 0
	for at, s := range l.segments {
		if age := now.Sub(time.Unix(0, s.GetNewest())); age > Kept {
			expired = at + 1
		} else if age >= 0 { // a time in the future says nothing about the age
			break
		}
	}
	for ; expired > 0 && !l.closed; expired-- {
		l.dropLocked(0)
	}
}

// trimLocked drops the oldest segments for which there is no room.
func (l *Log) trimLocked(room int64) {
	for !l.closed && len(l.segments) > 0 && l.bytes > room {
		if since, most := l.cfg.Unsaved(l.bytes); l.bytes <= most && time.Unix(0, l.segments[0].GetNewest()).After(since) {
			return
		}
		l.dropLocked(0)
	}
}

// discard drops a segment that is of no use. It reports whether the log still had it.
func (l *Log) discard(s *segment, doing string, why error) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.Index(l.segments, s)
	if at < 0 || l.closed {
		return false
	}
	l.dropLocked(at)
	l.lose(doing, why)
	return true
}

func (l *Log) dropLocked(at int) {
	s := l.segments[at]
	l.segments, l.bytes = slices.Delete(l.segments, at, at+1), l.bytes-s.bytes
	l.unsynced = slices.DeleteFunc(l.unsynced, func(other *segment) bool { return other == s })
	l.remove(fileName(s.HistorySegment))
}

func (l *Log) lose(doing string, why error) {
	l.cfg.Log.Warn("lost a part of the history; asking the other voters for it",
		"err", fmt.Errorf("%s: %w", doing, why))
	l.cfg.Holed()
}

func (l *Log) path(s *pb.HistorySegment) string { return filepath.Join(l.cfg.Dir, fileName(s)) }

func (l *Log) remove(name string) {
	if err := atomicfile.Remove(filepath.Join(l.cfg.Dir, name)); err != nil {
		l.cfg.Log.Warn("could not delete a part of the history", "err", err)
	}
}

// Usage returns the size of the files, and how large they may become.
func (l *Log) Usage() (used, room int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes, l.cfg.Room(l.bytes)
}

// BytesRead returns how much of its files the log has read.
func (l *Log) BytesRead() int64 { return l.bytesRead.Load() }

// UnsavedRoom returns how large the changes may become that a backup still needs.
func (l *Log) UnsavedRoom() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, room := l.cfg.Unsaved(l.bytes)
	return room
}

// Close ends all changes of the directory, so that another log can use it.
func (l *Log) Close() {
	defer l.forget(anyExtract)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
}

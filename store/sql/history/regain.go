package history

import (
	"slices"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A replica whose disk was short for a while has thinned what the others still have. It gets that
// back from them, the newest changes first.

// regainableLocked returns the newest segment that lacks changes of production, or nil. It also
// returns nil unless there is room, so that they aren't thinned again at once.
func (l *Log) regainableLocked() *segment {
	for _, s := range slices.Backward(l.segments) {
		if !lacksProduction(s.HistorySegment) {
			continue
		}
		if room := l.cfg.Room(l.bytes); l.bytes+2*segmentBytes <= room-room/thinAhead {
			return s
		}
		break
	}
	return nil
}

func lacksProduction(s *pb.HistorySegment) bool {
	return cutoffs(s.GetCutoffs()).lastOfProduction().GetIndex() > s.GetAfter()
}

// regain replaces the end of that segment by another replica's, if it can. It reports whether the
// other one was meant for that.
func (l *Log) regain(about *pb.HistorySegment, raw []byte) (bool, error) {
	l.rewriting.Lock()
	defer l.rewriting.Unlock()
	l.mu.Lock()
	s := l.regainableLocked()
	l.mu.Unlock()
	if s == nil || about.GetLast() != s.GetLast() || about.GetAfter() < s.GetAfter() || lacksProduction(about) {
		return false, nil
	}
	files := [][]byte{raw}
	if about.GetAfter() > s.GetAfter() {
		rest, err := l.before(about, s)
		if err != nil {
			return true, err
		}
		files = [][]byte{rest, raw}
	}
	err := l.replace([]*segment{s}, files...)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.erased = 0
	l.edits++
	return true, err
}

// before returns the part of a thinned segment that comes before another one.
func (l *Log) before(next *pb.HistorySegment, s *segment) ([]byte, error) {
	p, err := l.read(s)
	if err != nil {
		return nil, err
	}
	for _, c := range p.cutoffs {
		if c.GetIndex() > next.GetAfter() {
			c.Index, c.Time = next.GetAfter(), min(c.GetTime(), next.GetSince())
		}
	}
	return p.cut(Range{s.GetAfter(), next.GetAfter()})
}

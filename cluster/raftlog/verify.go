package raftlog

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

// verifyStep is how many bytes Verify reads at a time. A write may have to wait that long.
const verifyStep = 256 << 10

// Verify reads all entries from their files, while Raft may use the log. It returns a
// [*damage.Error] if a file is changed, cut off, deleted or replaced.
func (l *Log) Verify(ctx context.Context, pace damage.Pace) error {
	last, err := l.LastIndex()
	for from := uint64(1); err == nil && from <= last; {
		var size int
		if from, size, err = l.verifySome(from); err != nil || size == 0 {
			break
		}
		err = pace.Read(ctx, size)
	}
	return err
}

// verifySome reads some entries from an index on, and returns the index after them and their size.
// That includes deleted entries in the oldest segment, because Open needs them.
func (l *Log) verifySome(from uint64) (next uint64, size int, err error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	at := l.holding(from)
	if at < 0 {
		return 0, 0, l.usable()
	}
	s := l.segments[at]
	if err := s.checkFile(at == len(l.segments)-1); err != nil {
		return 0, 0, err
	}
	from = max(from, s.first)
	for next = from + 1; next < s.next() && s.offset(next)-s.offset(from) < verifyStep; {
		next++
	}
	return next, int(s.offset(next) - s.offset(from)), s.read(from, next, new(raft.Log))
}

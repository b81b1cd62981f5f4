package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"net"
	"time"
)

// compareClocksEvery lets clocks drift apart by well under a millisecond.
const compareClocksEvery = 10 * time.Second

// Now returns the time by the clock of the group's leader, as well as this node knows it. The
// histories of keys and databases both use that clock, although other hosts may lead them.
//
// The error is at most a round trip. A write takes that long from getting its time to being
// acknowledged, so a write that depends on it gets a later time.
func (g *Group) Now() time.Time { return g.clock().Add(time.Duration(g.ahead.Load())) }

// keepTime compares this node's clock with the leader's, until ctx ends.
func (g *Group) keepTime(ctx context.Context, s *seat) {
	for ctx.Err() == nil {
		changed := g.Changed()
		if leader, self := g.Leader(); self {
			g.ahead.Store(0)
		} else if leader != "" {
			_ = g.compareClocks(s, leader) // without an answer, the last difference is the best guess
		}
		select {
		case <-changed:
		case <-time.After(compareClocksEvery):
		case <-ctx.Done():
		}
	}
}

// compareClocks changes the known difference by as little as the leader's answers demand. So it
// stays 0 for synchronized clocks, and a slow answer does no harm.
func (g *Group) compareClocks(s *seat, leader string) error {
	const questions = 3
	line, err := g.OpenLine(s, leader)
	if err != nil {
		return err
	}
	defer line.Close()
	err = line.SetDeadline(time.Now().Add(time.Second))
	for range questions {
		var told int64
		asked := g.clock().UnixNano()
		if err := cmp.Or(err, binary.Write(line, binary.BigEndian, true), binary.Read(line, binary.BigEndian, &told)); err != nil {
			return err
		}
		g.ahead.Store(min(max(g.ahead.Load(), told-g.clock().UnixNano()), told-asked))
	}
	return nil
}

// tellTime answers each byte on a line with the time, in Unix nanoseconds. The caller has read the
// first one.
func (g *Group) tellTime(line net.Conn) {
	for binary.Write(line, binary.BigEndian, g.clock().UnixNano()) == nil {
		if _, err := io.ReadFull(line, make([]byte, 1)); err != nil {
			return
		}
	}
}

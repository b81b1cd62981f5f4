package raftcopy

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

const (
	// handOverWithin is how long a leader that finds itself sick may try to hand the leadership over.
	handOverWithin = 2 * time.Second
	// If the other voters elect no leader within electWithin, a sick leader is better than none. The
	// bar is lifted then, for barRest.
	electWithin, barRest = 20 * time.Second, 10 * time.Minute
)

// bar knows for how long a seat has kept a sick node from leading, and had no other leader.
type bar struct {
	mu    sync.Mutex // guards since
	since time.Time
}

func (b *bar) waited() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.since.IsZero() || time.Since(b.since) > electWithin+barRest {
		b.since = time.Now()
	}
	return time.Since(b.since)
}

func (b *bar) foundLeader() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.since = time.Time{}
}

// barred reports whether a node must not lead at present. It may be this node.
func (s *Seat) barred(nodeID string) bool {
	r := s.started()
	if r == nil || !s.isSick(nodeID) || len(raftlink.Voters(r)) < leastToContinue {
		return false
	}
	waited := s.bar.waited()
	handsOver := nodeID == s.guard.cfg.NodeID && r.State() == raft.Leader && waited < handOverWithin
	return waited < electWithin && !handsOver
}

func (s *Seat) isSick(nodeID string) bool { return s.Barred != nil && s.Barred(nodeID) }

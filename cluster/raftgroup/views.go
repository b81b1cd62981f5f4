package raftgroup

import (
	"context"
	"maps"
	"sync"
)

// views orders some of the leader's writes before the calls of [Group.CaughtUp] on all nodes.
type views struct {
	mu     sync.Mutex // guards the fields below; a leaf
	count  uint64
	writes map[chan struct{}]bool // in flight; each is closed at its end
}

// ViewMark is a moment of a leadership.
type ViewMark struct {
	views       *views
	term, count uint64
}

// MarkViews returns the present moment. The node must lead.
func (s *Seat[S]) MarkViews() ViewMark {
	s.views.mu.Lock()
	defer s.views.mu.Unlock()
	return ViewMark{&s.views, s.ready.Load(), s.views.count}
}

// BeforeViews calls write, unless a node may have called [Group.CaughtUp] since a mark. Later calls
// wait until write returns.
func (s *Seat[S]) BeforeViews(m ViewMark, write func()) {
	v, done := &s.views, make(chan struct{})
	v.mu.Lock()
	if m != (ViewMark{v, s.Raft.CurrentTerm(), v.count}) {
		v.mu.Unlock()
		return
	}
	if v.writes == nil {
		v.writes = map[chan struct{}]bool{}
	}
	v.writes[done] = true
	v.mu.Unlock()
	write()
	close(done)
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.writes, done)
}

// begin outdates all marks, and waits for the writes in flight. It reports false if ctx ends first.
func (v *views) begin(ctx context.Context) bool {
	v.mu.Lock()
	v.count++
	writes := maps.Clone(v.writes)
	v.mu.Unlock()
	for done := range writes {
		select {
		case <-done:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

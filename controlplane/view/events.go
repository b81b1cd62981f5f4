package view

import (
	"context"
	"slices"
	"sync"

	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// keepEvents is how many events a voter keeps; the oldest are dropped first.
const keepEvents = 10_000

// EventLog keeps the latest events of all agents in order of arrival, without duplicates.
type EventLog struct {
	mu sync.Mutex // guards all below

	kept    []*pb.Event
	dropped int // number of events dropped before kept[0]
	seen    map[string]struct{}
	changed chan struct{} // closed and replaced when events are added
}

// NewEventLog returns an empty log.
func NewEventLog() *EventLog {
	return &EventLog{seen: map[string]struct{}{}, changed: make(chan struct{})}
}

// Add appends the events that the log has not seen before.
func (l *EventLog) Add(events []*pb.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.kept)
	for _, e := range events {
		if _, twice := l.seen[e.GetEventId()]; twice {
			continue
		}
		l.seen[e.GetEventId()] = struct{}{}
		l.kept = append(l.kept, e)
	}
	if len(l.kept) == before {
		return
	}
	// Drop events in blocks, so that most calls don't copy the log.
	if extra := len(l.kept) - keepEvents; extra > keepEvents/10 {
		for _, e := range l.kept[:extra] {
			delete(l.seen, e.GetEventId())
		}
		l.kept = slices.Clone(l.kept[extra:])
		l.dropped += extra
	}
	close(l.changed)
	l.changed = make(chan struct{})
}

// After returns the events from a position on, the position after them, and a channel that is
// closed when there are more. Position 0 is the oldest event kept.
func (l *EventLog) After(position int) ([]*pb.Event, int, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	from := max(position-l.dropped, 0)
	return slices.Clone(l.kept[min(from, len(l.kept)):]), l.dropped + len(l.kept), l.changed
}

// Reading is the result of reading the log at a position.
type Reading struct {
	Event    *pb.Event       // nil if there is no event yet
	Position int             // the next position to read
	Missed   int             // how many events after the requested position were dropped already
	More     <-chan struct{} // closed when newer events arrive
}

// Read returns the event at a position, or the oldest one after it if that was dropped. Position 0
// is the oldest event kept.
func (l *EventLog) Read(position int) Reading {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := Reading{Position: max(position, l.dropped), More: l.changed}
	if position > 0 {
		r.Missed = r.Position - position
	}
	if n := r.Position - l.dropped; n < len(l.kept) {
		r.Event = l.kept[n]
		r.Position++
	}
	return r
}

// ClusterEvent records an event of the cluster, with the trace of the request that caused it, if
// any.
func ClusterEvent(ctx context.Context, local LocalAgent, kind, nodeID, name string, details map[string]string) {
	local.RecordEvent(&pb.Event{Type: kind, NodeId: nodeID, Name: name, Details: tracing.Details(ctx, details)})
}

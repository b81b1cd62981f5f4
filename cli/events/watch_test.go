package events

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestEventsAreShownOnceThroughReconnects(t *testing.T) {
	now := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)
	event := func(id string, at time.Time) *pb.Event { return &pb.Event{EventId: id, Time: timestamppb.New(at)} }
	shown := newShownEvents()
	if since := shown.since(); since != nil {
		t.Errorf("the first stream begins at %s", since.AsTime())
	}
	for _, e := range []*pb.Event{event("a", now.Add(-time.Hour)), event("b", now), event("c", now.Add(-time.Minute))} {
		if !shown.add(e, now) {
			t.Errorf("%s is known before it was added", e.GetEventId())
		}
	}
	if since := shown.since().AsTime(); !since.Equal(now.Add(-eventsOverlap)) {
		t.Errorf("the next stream begins at %s", since)
	}
	if shown.add(event("c", now.Add(-time.Minute)), now) {
		t.Error("c is shown twice")
	}
}

func TestEventFromAFastClockDoesNotHideLaterEvents(t *testing.T) {
	now := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)
	shown := newShownEvents()
	shown.add(&pb.Event{EventId: "tomorrow", Time: timestamppb.New(now.Add(24 * time.Hour))}, now)
	if since := shown.since().AsTime(); since.After(now.Add(-eventsOverlap)) {
		t.Errorf("the next stream begins at %s, and events until then are lost", since)
	}
}

func TestMemoryForgetsTheOldestOnly(t *testing.T) {
	m := NewMemory(3)
	for n := range 10 {
		if !m.Add(fmt.Sprint(n)) {
			t.Errorf("%d is known before it was added", n)
		}
		for known := max(0, n-2); known <= n; known++ {
			if m.Add(fmt.Sprint(known)) {
				t.Fatalf("after adding %d, %d is unknown", n, known)
			}
		}
	}
	if len(m.known) != 3 {
		t.Errorf("it remembers %d words, want 3", len(m.known))
	}
}

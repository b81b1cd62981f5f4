package events

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cli/client"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Remembered is how many events are remembered to recognize duplicates after a reconnect. It
// exceeds the number that a node keeps and might send again.
const Remembered = 20_000

// Each passes every event to a function once, also after a reconnect or a change of leader.
func Each(ctx context.Context, c *client.Client, req *pb.WatchEventsRequest, each func(*pb.Event) error) error {
	return eachNewEvent(ctx, c, req, newShownEvents(), each)
}

// eachNewEvent is like Each, without those that were shown already.
func eachNewEvent(
	ctx context.Context, c *client.Client, req *pb.WatchEventsRequest, shown *shownEvents, each func(*pb.Event) error,
) error {
	return c.Follow(ctx, func(ctx context.Context) (bool, error) {
		req.Since = shown.since()
		came, err := Watch(ctx, c, req, func(e *pb.Event) error {
			if !shown.add(e, time.Now()) {
				return nil
			}
			return each(e)
		})
		if err == nil { // the stream has no regular end
			err = rpc.Errorf(rpc.CommunicationFailure, "the node closed the event stream")
		}
		return came, err
	})
}

// Watch passes each event of one stream to a function, and reports whether any came.
func Watch(ctx context.Context, c *client.Client, req *pb.WatchEventsRequest, each func(*pb.Event) error) (came bool, err error) {
	for some, err := range rpc.Messages(c.Control.WatchEvents(ctx, req)) {
		if err != nil {
			return came, err
		}
		came = true
		c.NoteCopy(some.GetCopy())
		for _, e := range some.GetEvents() {
			if err := each(e); err != nil {
				return came, err
			}
		}
	}
	return came, nil
}

// eventsOverlap is how far before the latest event a new stream starts. Events carry the clock of
// the node that saw them, so they don't arrive in order. Duplicates are dropped.
const eventsOverlap = 10 * time.Minute

// shownEvents tracks which events were shown, and where the next stream starts.
type shownEvents struct {
	ids    *Memory
	latest time.Time
}

func newShownEvents() *shownEvents { return &shownEvents{ids: NewMemory(Remembered)} }

// add reports whether an event is new. It caps the event's time at now, so that a clock that is
// ahead doesn't hide later events.
func (s *shownEvents) add(e *pb.Event, now time.Time) bool {
	at := e.GetTime().AsTime()
	if at.After(now) {
		at = now
	}
	if at.After(s.latest) {
		s.latest = at
	}
	return s.ids.Add(e.GetEventId())
}

// since returns the start time for the next stream; nil requests all events.
func (s *shownEvents) since() *timestamppb.Timestamp {
	if s.latest.IsZero() {
		return nil
	}
	return timestamppb.New(s.latest.Add(-eventsOverlap))
}

// Memory is a set of the most recent words. When it is full, adding a word drops the oldest.
type Memory struct {
	known map[string]struct{}
	ring  []string // in order of arrival; once it is full, next is the oldest
	next  int
}

// NewMemory returns an empty set for this many words.
func NewMemory(size int) *Memory {
	return &Memory{known: make(map[string]struct{}), ring: make([]string, 0, size)}
}

// Add adds a word, and reports whether it is new.
func (m *Memory) Add(word string) bool {
	if _, known := m.known[word]; known {
		return false
	}
	m.known[word] = struct{}{}
	if len(m.ring) < cap(m.ring) {
		m.ring = append(m.ring, word)
		return true
	}
	delete(m.known, m.ring[m.next])
	m.ring[m.next] = word
	m.next = (m.next + 1) % len(m.ring)
	return true
}

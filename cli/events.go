package cli

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/google/uuid"
	"github.com/urfave/cli/v2"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// rememberEvents is how many events are remembered to recognize duplicates after a reconnect. It
// exceeds the number that a node keeps and might send again.
const rememberEvents = 20_000

func eventsCommand() *cli.Command {
	return &cli.Command{
		Name:      "events",
		Usage:     "show events of the cluster",
		ArgsUsage: " ",
		Description: "Shows the events that the leader keeps, up to 10,000. With --follow, it reconnects after an interruption\n" +
			"or a change of leader without repeating events, through another node if necessary, and gives up after an outage\n" +
			"of --timeout.\n\n" +
			"    wasmatrix events -f --tail 20\n" +
			"    wasmatrix events -o json | jq '.[] | select(.type == \"instance.crashed\")'",
		Flags: client.Flags(
			&cli.BoolFlag{
				Name: "follow", Aliases: []string{"f"}, EnvVars: flags.Env("follow"),
				Usage: "keep showing new events",
			},
			&cli.GenericFlag{
				Name: "tail", Aliases: []string{"n"}, Value: flags.Natural(), EnvVars: flags.Env("tail"),
				Usage: "show only the last `N` past events; 0 shows all",
			},
			&cli.StringFlag{Name: "instance", Usage: "only events of the instance `REF`", EnvVars: flags.Env("instance")},
		),
		Action: client.Action(client.Query(func(ctx context.Context, c *client.Client) error {
			if _, err := usage.Exactly(c.Context); err != nil {
				return err
			}
			return showEvents(ctx, c)
		})),
	}
}

// instanceID returns the id of the instance that ref stands for. It doesn't look up a complete id,
// because events may outlive the record of their instance.
func instanceID(ctx context.Context, c *client.Client, ref string) (string, error) {
	if id, err := uuid.Parse(ref); err == nil && id.String() == ref {
		return ref, nil
	}
	resp, err := client.Ask(ctx, c, c.Control.QueryInstance, &pb.QueryInstanceRequest{Ref: ref})
	return resp.GetInstance().GetInstanceId(), err
}

// pastEvents returns the events that the leader keeps, or only the last ones if --tail says so.
func pastEvents(ctx context.Context, c *client.Client, req *pb.WatchEventsRequest) (all, last []*pb.Event, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	err = rpc.Retry(ctx, func(ctx context.Context) error {
		all = nil
		_, err := watchEvents(ctx, c, &pb.WatchEventsRequest{InstanceId: req.GetInstanceId()}, func(e *pb.Event) error {
			all = append(all, e)
			return nil
		})
		return err
	})
	last = all
	if tail := c.Uint64("tail"); tail > 0 && tail < uint64(len(all)) {
		last = all[uint64(len(all))-tail:]
	}
	return all, last, err
}

func listEvents(ctx context.Context, c *client.Client, req *pb.WatchEventsRequest) error {
	_, last, err := pastEvents(ctx, c, req)
	if err != nil {
		return err
	}
	if c.IO.JSON {
		events := make([]api.Event, 0, len(last))
		for _, e := range last {
			events = append(events, api.FromEvent(e))
		}
		return output.JSON(c.IO.Out, events)
	}
	for _, e := range last {
		if err := view.Event(c.IO.Out, api.FromEvent(e)); err != nil {
			return err
		}
	}
	return nil
}

// followEvents prints the events that the leader keeps, and then new ones.
func followEvents(ctx context.Context, c *client.Client, req *pb.WatchEventsRequest) error {
	show := func(e *pb.Event) error {
		if c.IO.JSON {
			return output.JSONLine(c.IO.Out, api.FromEvent(e))
		}
		return view.Event(c.IO.Out, api.FromEvent(e))
	}
	shown := newShownEvents()
	if c.Uint64("tail") > 0 { // the stream doesn't tell where the past ends
		all, last, err := pastEvents(ctx, c, req)
		if err != nil {
			return err
		}
		for _, e := range all {
			shown.add(e, time.Now())
		}
		for _, e := range last {
			if err := show(e); err != nil {
				return err
			}
		}
	}
	return eachNewEvent(ctx, c, req, shown, show)
}

// eachEvent calls each once for every event, through reconnects and changes of leader.
func eachEvent(ctx context.Context, c *client.Client, req *pb.WatchEventsRequest, each func(*pb.Event) error) error {
	return eachNewEvent(ctx, c, req, newShownEvents(), each)
}

// eachNewEvent is like eachEvent, without those that were shown already.
func eachNewEvent(
	ctx context.Context, c *client.Client, req *pb.WatchEventsRequest, shown *shownEvents, each func(*pb.Event) error,
) error {
	return c.Follow(ctx, func(ctx context.Context) (bool, error) {
		req.Since = shown.since()
		came, err := watchEvents(ctx, c, req, func(e *pb.Event) error {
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

// watchEvents passes each event of one stream to a function, and reports whether any came.
func watchEvents(
	ctx context.Context, c *client.Client, req *pb.WatchEventsRequest, each func(*pb.Event) error,
) (came bool, err error) {
	stream, err := c.Control.WatchEvents(ctx, req)
	if err != nil {
		return false, err
	}
	for {
		some, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return came, nil
		}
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
}

// eventsOverlap is how far before the latest event a new stream starts. Events carry the clock of
// the node that saw them, so they don't arrive in order. Duplicates are dropped.
const eventsOverlap = 10 * time.Minute

// shownEvents tracks which events were shown, and where the next stream starts.
type shownEvents struct {
	ids    *memory
	latest time.Time
}

func newShownEvents() *shownEvents { return &shownEvents{ids: newMemory(rememberEvents)} }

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
	return s.ids.add(e.GetEventId())
}

// since returns the start time for the next stream; nil requests all events.
func (s *shownEvents) since() *timestamppb.Timestamp {
	if s.latest.IsZero() {
		return nil
	}
	return timestamppb.New(s.latest.Add(-eventsOverlap))
}

// memory is a set of the most recent words. When it is full, adding a word drops the oldest.
type memory struct {
	known map[string]struct{}
	ring  []string // in order of arrival; once it is full, next is the oldest
	next  int
}

func newMemory(size int) *memory {
	return &memory{known: make(map[string]struct{}), ring: make([]string, 0, size)}
}

// add adds a word, and reports whether it is new.
func (m *memory) add(word string) bool {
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

// showEvents prints events, as the flags of `wasmatrix events` select them.
func showEvents(ctx context.Context, c *client.Client) error {
	req := &pb.WatchEventsRequest{Follow: c.Bool("follow")}
	if ref := c.String("instance"); ref != "" {
		id, err := instanceID(ctx, c, ref)
		if err != nil {
			return err
		}
		req.InstanceId = id
	}
	if req.GetFollow() {
		return c.WithFailover(ctx, func(ctx context.Context, c *client.Client) error { return followEvents(ctx, c, req) })
	}
	return listEvents(ctx, c, req)
}

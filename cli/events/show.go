package events

import (
	"context"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Show prints events, as the flags of `wasmatrix events` select them.
func Show(ctx context.Context, c *client.Client) error {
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

// instanceID returns the id of the instance that ref stands for. It doesn't look up a complete id,
// because events may outlive the record of their instance.
func instanceID(ctx context.Context, c *client.Client, ref string) (string, error) {
	if id, err := uuid.Parse(ref); err == nil && id.String() == ref {
		return ref, nil
	}
	resp, err := client.Ask(ctx, c, c.Control.QueryInstance, &pb.QueryInstanceRequest{Ref: ref})
	return resp.GetInstance().GetInstanceId(), err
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

// pastEvents returns the events that the leader keeps, or only the last ones if --tail says so.
func pastEvents(ctx context.Context, c *client.Client, req *pb.WatchEventsRequest) (all, last []*pb.Event, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	err = rpc.Retry(ctx, func(ctx context.Context) error {
		all = nil
		_, err := Watch(ctx, c, &pb.WatchEventsRequest{InstanceId: req.GetInstanceId()}, func(e *pb.Event) error {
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

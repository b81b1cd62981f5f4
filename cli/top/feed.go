package top

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/events"
	"github.com/wasmatrix/wasmatrix/cli/logs"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Run shows the live view until the user quits.
func Run(ctx context.Context, c *client.Client, out *os.File) error {
	if _, err := c.Conn(); err != nil { // its questions need the terminal
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	feed := &feed{client: c, ctx: ctx}
	model := newModel(feed, c.To.Addr, output.ScreenOf(out).Color)
	program := tea.NewProgram(model, tea.WithContext(ctx), tea.WithOutput(out))
	feed.send = program.Send
	feed.spawn(feed.events)
	_, err := program.Run()
	cancel()
	feed.running.Wait()
	if errors.Is(err, tea.ErrInterrupted) {
		return nil
	}
	return err
}

// feed requests the data that the live view shows.
type feed struct {
	client *client.Client

	ctx     context.Context // ends when the user quits; all streams use it
	send    func(tea.Msg)   // sends to the model; a no-op after the program has ended
	running sync.WaitGroup  // the goroutines that read streams
}

// query selects the instances to request.
type query struct {
	filter     string
	sort       pb.InstanceSort
	descending bool
	all        bool
	offset     int
	limit      int
}

// Messages that the feed sends to the model.
type (
	// snapshot is the state of the cluster. Parts whose request failed are nil.
	snapshot struct {
		query   query
		at      time.Time
		status  *api.Status
		members []api.Member
		rates   *api.Sample // the newest sample of the history; also nil if the leader is too old to keep one
		list    *api.List
		err     error // the first error
	}
	topEvent struct{ event api.Event }
	// topLog is a line of an instance's output, or a note about the output.
	topLog struct {
		id   string
		line string
	}
	// topInstance is the current state of the instance in the details view.
	topInstance struct {
		id       string
		instance *api.Instance
		err      error
	}
)

// topPatience is the timeout for all requests of a snapshot.
const topPatience = 2 * time.Second

// snapshot requests the state of the cluster.
func (f *feed) snapshot(q query) tea.Cmd {
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(f.ctx, topPatience)
		defer cancel()
		s := snapshot{query: q}
		status, err := f.client.Control.GetClusterStatus(ctx, &pb.GetClusterStatusRequest{})
		if err == nil {
			shape := api.FromStatus(status)
			s.status = &shape
		}
		members, errMembers := f.client.Control.ListMembers(ctx, &pb.ListMembersRequest{})
		if errMembers == nil {
			s.members = api.FromMembers(members.GetMembers())
		}
		if history, err := f.client.Control.GetHistory(ctx, &pb.GetHistoryRequest{}); err == nil && len(history.GetSamples()) > 0 {
			samples := api.FromHistory(history).Samples
			s.rates = &samples[len(samples)-1]
		}
		list, errList := f.instances(ctx, q)
		if errList == nil {
			s.list = list
		}
		for _, e := range []error{err, errMembers, errList} {
			if s.err == nil {
				s.err = e
			}
		}
		s.at = time.Now()
		return s
	}
}

func (f *feed) instances(ctx context.Context, q query) (*api.List, error) {
	req := &pb.ListInstancesRequest{
		All: q.all, Filter: q.filter, Sort: q.sort, Descending: q.descending,
		Offset: uint32(q.offset), Limit: uint32(q.limit),
	}
	stream, err := f.client.Control.ListInstances(ctx, req)
	if err != nil {
		return nil, err
	}
	return api.ReadList(stream)
}

// look requests the state of one instance.
func (f *feed) look(id string) tea.Cmd {
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(f.ctx, topPatience)
		defer cancel()
		resp, err := f.client.Control.QueryInstance(ctx, &pb.QueryInstanceRequest{Ref: id})
		if err != nil {
			return topInstance{id: id, err: err}
		}
		shape := api.FromInstance(resp.GetInstance())
		return topInstance{id: id, instance: &shape}
	}
}

// spawn reads a stream in the background until the user quits.
func (f *feed) spawn(stream func(context.Context)) {
	f.running.Go(func() { stream(f.ctx) })
}

// events sends all events to the model.
func (f *feed) events(ctx context.Context) {
	seen := events.NewMemory(events.Remembered) // a new stream repeats old events
	f.keepOpen(ctx, func(ctx context.Context) error {
		return events.Each(ctx, f.client, &pb.WatchEventsRequest{Follow: true}, func(e *pb.Event) error {
			if seen.Add(e.GetEventId()) {
				f.send(topEvent{api.FromEvent(e)})
			}
			return nil
		})
	})
}

// topTail is the number of earlier output lines to show for an instance.
const topTail = 200

// logs sends the output of an instance to the model until stop is called.
func (f *feed) logs(id string) (stop func()) {
	ctx, cancel := context.WithCancel(f.ctx)
	line := func(text string) { f.send(topLog{id, text}) }
	fl := &logs.Follower{Client: f.client, Ref: id, Tail: topTail}
	fl.Show = func(e *pb.LogEntry) error {
		line(string(e.GetLine()))
		return nil
	}
	fl.Remark = func(format string, args ...any) { line("note: " + fmt.Sprintf(format, args...)) }
	f.running.Go(func() {
		f.keepOpen(ctx, func(ctx context.Context) error {
			err := fl.Run(ctx)
			switch {
			case err == nil:
				line("note: the instance has ended")
			case !rpc.Retryable(err):
				line("note: " + rpc.FromError(err).Message)
			default:
				return err
			}
			<-ctx.Done()
			return nil
		})
	})
	return cancel
}

// keepOpen restarts a stream whenever it fails, until ctx ends.
func (f *feed) keepOpen(ctx context.Context, stream func(context.Context) error) {
	for ctx.Err() == nil {
		_ = stream(ctx) // the snapshots report outages
		retry.Pause(ctx, client.FollowWaitMost)
	}
}

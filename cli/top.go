package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/term"
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func topCommand() *cli.Command {
	return &cli.Command{
		Name:      "top",
		Usage:     "show a live view of the cluster",
		ArgsUsage: " ",
		Description: "Shows nodes with their load, instances and recent events. Press Enter to see\n" +
			"the details and output of an instance, or ? for help. The view is read-only.\n" +
			"After an outage it reconnects by itself.\n\n" +
			"In scripts, use `wasmatrix ps`, `wasmatrix members` or `wasmatrix events -f`\n" +
			"instead.",
		Flags: client.Flags(),
		Action: client.Action(func(ctx context.Context, c *client.Client) error {
			if _, err := usage.Exactly(c.Context); err != nil {
				return err
			}
			out, isFile := c.IO.Out.(*os.File)
			if c.IO.JSON || !isFile || !term.IsTerminal(out.Fd()) || !term.IsTerminal(os.Stdin.Fd()) {
				return usage.Errorf(c.Context, "top needs a terminal; in scripts use `wasmatrix ps`, `wasmatrix members` "+
					"or `wasmatrix events -f`, with -o json")
			}
			return showTop(ctx, c, out)
		}),
	}
}

// showTop shows the live view until the user quits.
func showTop(ctx context.Context, c *client.Client, out *os.File) error {
	ctx, cancel := context.WithCancel(ctx)
	feed := &topFeed{client: c, ctx: ctx}
	model := newTopModel(feed, c.To.Addr, output.ScreenOf(out).Color)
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

// topFeed requests the data that the live view shows.
type topFeed struct {
	client *client.Client

	ctx     context.Context // ends when the user quits; all streams use it
	send    func(tea.Msg)   // sends to the model; a no-op after the program has ended
	running sync.WaitGroup  // the goroutines that read streams
}

// topQuery selects the instances to request.
type topQuery struct {
	filter     string
	sort       pb.InstanceSort
	descending bool
	all        bool
	offset     int
	limit      int
}

// Messages that the feed sends to the model.
type (
	// topSnapshot is the state of the cluster. Parts whose request failed are nil.
	topSnapshot struct {
		query   topQuery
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
func (f *topFeed) snapshot(q topQuery) tea.Cmd {
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(f.ctx, topPatience)
		defer cancel()
		s := topSnapshot{query: q}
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

func (f *topFeed) instances(ctx context.Context, q topQuery) (*api.List, error) {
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
func (f *topFeed) look(id string) tea.Cmd {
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
func (f *topFeed) spawn(stream func(context.Context)) {
	f.running.Go(func() { stream(f.ctx) })
}

// events sends all events to the model.
func (f *topFeed) events(ctx context.Context) {
	seen := newMemory(rememberEvents) // a new stream repeats old events
	f.keepOpen(ctx, func(ctx context.Context) error {
		return eachEvent(ctx, f.client, &pb.WatchEventsRequest{Follow: true}, func(e *pb.Event) error {
			if seen.add(e.GetEventId()) {
				f.send(topEvent{api.FromEvent(e)})
			}
			return nil
		})
	})
}

// topTail is the number of earlier output lines to show for an instance.
const topTail = 200

// logs sends the output of an instance to the model until stop is called.
func (f *topFeed) logs(id string) (stop func()) {
	ctx, cancel := context.WithCancel(f.ctx)
	line := func(text string) { f.send(topLog{id, text}) }
	fl := &follower{client: f.client, ref: id, tail: topTail}
	fl.show = func(e *pb.LogEntry) error {
		line(string(e.GetLine()))
		return nil
	}
	fl.remark = func(format string, args ...any) { line("note: " + fmt.Sprintf(format, args...)) }
	f.running.Go(func() {
		f.keepOpen(ctx, func(ctx context.Context) error {
			err := fl.run(ctx)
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
func (f *topFeed) keepOpen(ctx context.Context, stream func(context.Context) error) {
	for ctx.Err() == nil {
		_ = stream(ctx) // the snapshots report outages
		select {
		case <-ctx.Done():
		case <-time.After(client.FollowWaitMost):
		}
	}
}

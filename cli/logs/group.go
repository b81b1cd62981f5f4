package logs

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cli/client"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// joinEvery is how often `logs -f NAME` looks for new instances of that name.
const joinEvery = time.Second

// groupFollower follows the output of one instance, or of all instances of a name, including those
// that start later.
type groupFollower struct {
	client *client.Client

	name    string // empty if an app or only one instance was asked for
	want    excerpt
	printer *Printer

	members map[string]*member // by instance id
	active  int                // how many members are being followed
	ended   chan ending
}

// member is an instance that the group has seen.
type member struct {
	follower *Follower // nil if the instance had ended before the command started
	active   bool
}

// ending says that a member is no longer followed.
type ending struct {
	member *member
	err    error // nil if the instance has ended
}

func newGroupFollower(c *client.Client, name string, want excerpt) *groupFollower {
	return &groupFollower{
		client: c, name: name, want: want, printer: NewPrinter(c), members: map[string]*member{}, ended: make(chan ending),
	}
}

// single reports whether only one instance was asked for.
func (g *groupFollower) single() bool { return g.name == "" && g.want.app == "" }

// run follows the instances until all have ended and none of the name has started since. found
// holds all instances that ref stood for, the oldest first.
func (g *groupFollower) run(ctx context.Context, found []*pb.Instance) error {
	for _, i := range found {
		g.members[i.GetInstanceId()] = &member{}
	}
	tasks, ctx := errgroup.WithContext(ctx)
	for _, i := range newestInstances(g.client, shown(found)) {
		delete(g.members, i.GetInstanceId())
		g.join(ctx, tasks, i, g.want.tail)
	}
	tasks.Go(func() error { return g.watch(ctx, tasks) })
	return tasks.Wait()
}

// watch has new instances join in, and returns when none is followed any more.
func (g *groupFollower) watch(ctx context.Context, tasks *errgroup.Group) error {
	tick := time.Tick(joinEvery)
	for {
		var end ending
		select {
		case end = <-g.ended:
			end.member.active = false
			g.active--
		case <-tick:
		case <-ctx.Done():
			return ctx.Err()
		}
		err := g.joinNew(ctx, tasks)
		switch {
		case g.active == 0 && end.err != nil:
			return end.err
		case g.active == 0:
			return err
		case end.err != nil:
			g.client.IO.Note("%s; the other instances are still followed", rpc.FromError(end.err).Message)
		}
	}
}

// joinNew follows instances of the name that have started since the last call, and those that moved
// after their old node could not be reached any more.
func (g *groupFollower) joinNew(ctx context.Context, tasks *errgroup.Group) error {
	if g.single() {
		return nil
	}
	list, err := g.client.FetchInstances(ctx, &pb.ListInstancesRequest{
		Name: g.name, App: g.want.app, All: true,
		Sort: pb.InstanceSort_INSTANCE_SORT_CREATED, Descending: true, Limit: MaxOutputs,
	})
	if err != nil {
		return err
	}
	for _, i := range slices.Backward(list.Instances) {
		if g.active == MaxOutputs {
			break // the others join when there is room
		}
		m := g.members[i.GetInstanceId()]
		switch {
		case m == nil:
			g.join(ctx, tasks, i, 0)
		case m.follower != nil && !m.active && live(i) && placeOf(i) != m.follower.lines.place:
			g.start(ctx, tasks, m)
		}
	}
	return nil
}

// join follows an instance for the first time.
func (g *groupFollower) join(ctx context.Context, tasks *errgroup.Group, i *pb.Instance, tail uint32) {
	id := i.GetInstanceId()
	g.printer.AddOf(g.want.app, i)
	m := &member{follower: &Follower{
		Client: g.client, Ref: id, Tail: tail, search: g.want.search,
		Show: func(e *pb.LogEntry) error {
			if !g.want.has(e) {
				return nil
			}
			return g.printer.print(logLine{instance: i, entry: e})
		},
		Remark: func(format string, args ...any) {
			g.client.IO.Note("instance %s: "+format, append([]any{id}, args...)...)
		},
	}}
	g.members[id] = m
	g.start(ctx, tasks, m)
}

func (g *groupFollower) start(ctx context.Context, tasks *errgroup.Group, m *member) {
	m.active = true
	g.active++
	tasks.Go(func() error {
		err := m.follower.Run(ctx)
		switch {
		case rpc.CodeOf(err) == rpc.InstanceNotFound && !g.single(): // it ended, and its record was deleted
			err = nil
		case err != nil && !rpc.Retryable(err): // such as a closed stdout
			return err
		}
		select {
		case g.ended <- ending{m, err}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

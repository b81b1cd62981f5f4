package logs

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/moment"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// MaxOutputs is how many instances `logs` shows at once. Each may have a megabyte of output.
	MaxOutputs = 100
	// readAtOnce is how many of them are read at the same time.
	readAtOnce = 10
)

// Show prints the output of the app or the instances that ref stands for, as the flags of
// `wasmatrix logs` select it.
func Show(ctx context.Context, c *client.Client, ref string) (err error) {
	if c.Uint64("tail") > 1<<31 {
		return usage.Errorf(c.Context, "--tail %d is too large; choose a smaller number, or use --since", c.Uint64("tail"))
	}
	want := excerpt{tail: uint32(c.Uint64("tail")), search: c.String("search")}
	if text := c.String("since"); text != "" {
		if want.since, err = moment.Parse(text, time.Now()); err != nil {
			return usage.Errorf(c.Context, "--since %q: %s", text, err)
		}
	}
	if n := slices.IndexFunc(searchFlags, c.IsSet); n >= 0 && (c.Bool("follow") || c.String("run") != "") {
		return usage.Errorf(c.Context, "--%s searches the past, so it can't be used with --follow or --run", searchFlags[n])
	} else if n >= 0 {
		return printSearch(ctx, c, ref, want)
	}
	if c.String("run") != "" {
		return printRun(ctx, c, ref, want)
	}
	return showLogs(ctx, c, ref, want)
}

// showLogs prints the output of the app or the instances that ref stands for.
func showLogs(ctx context.Context, c *client.Client, ref string, want excerpt) error {
	ofApp, err := ofApp(ctx, c, ref)
	if err != nil {
		return err
	}
	if len(ofApp) > 0 {
		want.app = ref
		return appLogs(ctx, c, ofApp, want)
	}
	found, name, err := outputsOf(ctx, c, ref)
	if want.name = name; rpc.CodeOf(err) == rpc.InstanceNotFound && !c.Bool("follow") {
		return printForgotten(ctx, c, ref, want.request(), err)
	} else if err != nil {
		return err
	}
	if c.Bool("follow") {
		return c.WithFailover(ctx, func(ctx context.Context, c *client.Client) error {
			return newGroupFollower(c, name, want).run(ctx, found)
		})
	}
	return printLogs(ctx, c, shown(found), want)
}

// excerpt selects lines of an output.
type excerpt struct {
	tail   uint32    // only the last ones of each instance; 0 for all
	since  time.Time // only later ones; zero for all
	search string    // only those with this text
	app    string    // whose components write them; empty if instances were asked for
	name   string    // that was asked for; may be empty
}

// has reports whether a line is wanted. Remarks about the output always are. Nodes of earlier
// versions don't search.
func (x excerpt) has(e *pb.LogEntry) bool {
	found := fact.Search(x.search)(e.GetLine()) || e.GetRequestId() == x.search
	return e.GetSeq() == 0 || !e.GetTime().AsTime().Before(x.since) && found
}

// last removes the lines before the tail of each instance. The lines in memory and the stored ones
// are read at different moments, so their tails may differ.
func (x excerpt) last(lines []logLine) []logLine {
	if x.tail == 0 {
		return lines
	}
	var kept []logLine
	counts := map[string]uint32{}
	for _, l := range slices.Backward(lines) {
		if id := l.instance.GetInstanceId(); l.entry.GetSeq() != 0 {
			if counts[id]++; counts[id] > x.tail {
				continue
			}
		}
		kept = append(kept, l)
	}
	slices.Reverse(kept)
	return kept
}

// outputsOf returns the instances that ref stands for. If ref is a name, it returns that too, with
// all instances of the name, the oldest first.
func outputsOf(ctx context.Context, c *client.Client, ref string) (found []*pb.Instance, name string, err error) {
	resp, err := client.Ask(ctx, c, c.Control.QueryInstance, &pb.QueryInstanceRequest{Ref: ref})
	one := resp.GetInstance()
	switch {
	case err != nil && rpc.CodeOf(err) != rpc.InvalidRequest: // which it is if ref stands for several
		return nil, "", err
	case err == nil && (one.GetInstanceId() == ref || one.GetSpec().GetName() != ref):
		c.NoteCopy(resp.GetCopy())
		return []*pb.Instance{one}, "", nil
	}
	list, listErr := c.ListInstances(ctx, &pb.ListInstancesRequest{Name: ref, All: true})
	if listErr != nil {
		return nil, "", listErr
	}
	if len(list.Instances) > 0 {
		return list.Instances, ref, nil
	}
	if err != nil { // ref is the beginning of several ids
		return nil, "", err
	}
	return []*pb.Instance{one}, "", nil // its record was deleted a moment ago
}

// shown returns the instances to show: the live ones, or all if none is live.
func shown(found []*pb.Instance) []*pb.Instance {
	if slices.ContainsFunc(found, live) {
		return slices.DeleteFunc(slices.Clone(found), func(i *pb.Instance) bool { return !live(i) })
	}
	return found
}

// newestInstances leaves out the oldest instances if there are more than can be shown at once, and
// says so.
func newestInstances(c *client.Client, found []*pb.Instance) []*pb.Instance {
	extra := len(found) - MaxOutputs
	if extra <= 0 {
		return found
	}
	c.IO.Note("showing the newest %d of %d instances; for another one, give its id", MaxOutputs, len(found))
	return found[extra:]
}

// printLogs prints what the instances have written so far, ordered by time. If some outputs can't
// be read, it prints the others and returns an error.
func printLogs(ctx context.Context, c *client.Client, found []*pb.Instance, want excerpt) error {
	found = newestInstances(c, found)
	outputs, failures := make([][]logLine, len(found)), make([]error, len(found))
	var g errgroup.Group
	g.SetLimit(readAtOnce)
	for n, i := range found {
		g.Go(func() error {
			outputs[n], failures[n] = keptLines(ctx, c, i, want)
			return nil
		})
	}
	_ = g.Wait() // the errors are in failures
	failures = slices.DeleteFunc(failures, func(err error) bool {
		return err == nil || len(found) > 1 && rpc.CodeOf(err) == rpc.InstanceNotFound // deleted a moment ago
	})
	lines := want.last(withStored(outputs, storedFor(ctx, c, found, want)))
	if len(failures) == len(found) && len(lines) == 0 {
		return failures[0]
	}
	if err := printLines(c, found, lines, want.app); err != nil {
		return err
	}
	if len(failures) > 0 {
		return rpc.Errorf(rpc.CodeOf(failures[0]), "the output of %d of %d instances is missing: %w",
			len(failures), len(found), failures[0])
	}
	return nil
}

func printLines(c *client.Client, found []*pb.Instance, lines []logLine, app string) error {
	if c.IO.JSON {
		shapes := make([]api.LogRecord, 0, len(lines))
		for _, l := range lines {
			shapes = append(shapes, l.shape())
		}
		return output.JSON(c.IO.Out, shapes)
	}
	printer := NewPrinter(c)
	for _, i := range found {
		printer.AddOf(app, i)
	}
	for _, l := range lines {
		printer.AddOf(app, l.instance)
	}
	for _, l := range lines {
		if err := printer.print(l); err != nil {
			return err
		}
	}
	return nil
}

// keptLines returns the wanted output of an instance, as far as its node still keeps it.
func keptLines(ctx context.Context, c *client.Client, i *pb.Instance, want excerpt) (lines []logLine, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	req := &pb.FollowLogsRequest{Ref: i.GetInstanceId(), Tail: want.tail, Search: want.search}
	read := func(ctx context.Context) error {
		lines = nil
		_, err := readLogs(ctx, c, req, func(e *pb.LogEntry) error {
			if want.has(e) {
				lines = append(lines, logLine{instance: i, entry: e})
			}
			return nil
		})
		return err
	}
	if i.GetSilentFor() == nil {
		err = rpc.Retry(ctx, read)
		return lines, err
	}
	// Its node can't be reached, which will hardly change in seconds.
	if err := read(ctx); err != nil {
		return nil, rpc.FromError(err)
	}
	return lines, nil
}

// readLogs passes each entry of one stream to a function, and reports whether any came.
func readLogs(
	ctx context.Context, c *client.Client, req *pb.FollowLogsRequest, each func(*pb.LogEntry) error,
) (came bool, err error) {
	for some, err := range rpc.Messages(c.Control.FollowLogs(ctx, req)) {
		if err != nil {
			return came, err
		}
		came = true
		for _, e := range some.GetEntries() {
			if err := each(e); err != nil {
				return came, err
			}
		}
	}
	return came, nil
}

// logLine is a line of output and the instance that wrote it.
type logLine struct {
	instance *pb.Instance
	entry    *pb.LogEntry
	record   *pb.LogRecord // nil unless it comes from a logbook
}

func (l logLine) shape() api.LogRecord {
	if l.record != nil {
		return api.FromLogRecord(l.record)
	}
	return api.LogRecord{
		InstanceID: l.instance.GetInstanceId(), Name: l.instance.GetSpec().GetName(), LogEntry: api.FromLogEntry(l.entry),
	}
}

// byTime merges several outputs by time. The lines of one output keep their order, even if its
// node's clock was set back.
func byTime(outputs [][]logLine) []logLine {
	type timed struct {
		logLine
		at time.Time
	}
	var all []timed
	for _, lines := range outputs {
		var at time.Time
		for _, l := range lines {
			if t := l.entry.GetTime().AsTime(); t.After(at) {
				at = t
			}
			all = append(all, timed{l, at})
		}
	}
	slices.SortStableFunc(all, func(a, b timed) int { return a.at.Compare(b.at) })
	merged := make([]logLine, 0, len(all))
	for _, l := range all {
		merged = append(merged, l.logLine)
	}
	return merged
}

// lastLines is how much of the output of a failed instance is shown.
const lastLines = 10

// reportedWithin is how long the leader may not know a failed instance. The node's report can
// arrive after its answer to the start.
const reportedWithin = 2 * time.Second

// ShowLastLines prints the last output of an instance that failed to start, if there is any.
func ShowLastLines(ctx context.Context, c *client.Client, id string) {
	if id == "" || c.IO.JSON {
		return
	}
	i := &pb.Instance{InstanceId: id}
	lines, err := keptLines(ctx, c, i, excerpt{tail: lastLines})
	for end := time.Now().Add(reportedWithin); rpc.CodeOf(err) == rpc.InstanceNotFound && time.Now().Before(end); {
		retry.Pause(ctx, reportedWithin/20)
		lines, err = keptLines(ctx, c, i, excerpt{tail: lastLines})
	}
	if err != nil || len(lines) == 0 { // it may never have run
		return
	}
	c.IO.Note("the last output of the new instance %s:", id)
	for _, l := range lines {
		fmt.Fprintln(c.IO.Err, "  "+output.Clean(string(l.entry.GetLine())))
	}
}

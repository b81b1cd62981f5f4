package cli

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// maxOutputs is how many instances `logs` shows at once. Each may have a megabyte of output.
	maxOutputs = 100
	// readAtOnce is how many of them are read at the same time.
	readAtOnce = 10
)

func logsCommand() *cli.Command {
	return &cli.Command{
		Name:      "logs",
		Usage:     "show the output of instances, or of an app",
		ArgsUsage: "REF",
		Description: refHelp + "\n" +
			"A name shows all running instances of that name, or the ended ones if none is running. With several instances,\n" +
			"each line starts with the instance's id. The name of an app shows all its components, and lines start with the\n" +
			"component's name. Without --follow, that includes instances that have ended.\n\n" +
			"The guest's stdout goes to stdout and its stderr to stderr. On a terminal, control characters are replaced, so\n" +
			"that only colors have an effect. A pipe gets the output unchanged.\n\n" +
			"With --follow, the command reconnects after an interruption, through another node if necessary, and gives up\n" +
			"after an outage of --timeout.\n\n" +
			"--since takes a duration such as 10m or 2d, a time of day such as 15:04, or a date such as 2006-01-02 15:04.\n\n" +
			"    wasmatrix logs -f -n 20 web\n" +
			"    wasmatrix logs --since 10m --timestamps web\n" +
			"    wasmatrix logs --run last cleanup\n" +
			"    wasmatrix logs --search timeout shop\n" +
			"    wasmatrix logs 01930000-0002 2>errors.txt",
		Flags: client.Flags(
			&cli.BoolFlag{
				Name: "follow", Aliases: []string{"f"}, EnvVars: flags.Env("follow"),
				Usage: "keep showing new output until the instances end; with a name, new instances join in",
			},
			&cli.GenericFlag{
				Name: "tail", Aliases: []string{"n"}, Value: flags.Natural(), EnvVars: flags.Env("tail"),
				Usage: "show only the last `N` lines of each instance; 0 shows all",
			},
			runLogFlag(),
			&cli.StringFlag{
				Name: "search", EnvVars: flags.Env("search"), Usage: "show only lines that contain this `TEXT`, ignoring case",
			},
			&cli.StringFlag{Name: "since", EnvVars: flags.Env("since"), Usage: "show only lines that were written after this `TIME`"},
			&cli.BoolFlag{
				Name: "timestamps", EnvVars: flags.Env("timestamps"),
				Usage: "begin each line with the time at which it was written",
			},
		),
		Action: client.Action(client.Query(func(ctx context.Context, c *client.Client) error {
			args, err := usage.Exactly(c.Context, "REF")
			if err != nil {
				return err
			}
			return showOutput(ctx, c, args[0])
		})),
	}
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
	if err != nil {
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
}

// has reports whether a line is wanted. Remarks about the output always are. Nodes of earlier
// versions don't search.
func (x excerpt) has(e *pb.LogEntry) bool {
	return e.GetSeq() == 0 || !e.GetTime().AsTime().Before(x.since) && fact.Search(x.search)(e.GetLine())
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
	extra := len(found) - maxOutputs
	if extra <= 0 {
		return found
	}
	c.IO.Note("showing the newest %d of %d instances; for another one, give its id", maxOutputs, len(found))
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
	if len(failures) == len(found) {
		return failures[0]
	}
	if err := printLines(c, found, byTime(outputs), want.app); err != nil {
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
		shapes := make([]logShape, 0, len(lines))
		for _, l := range lines {
			shapes = append(shapes, l.shape())
		}
		return output.JSON(c.IO.Out, shapes)
	}
	printer := newLogPrinter(c)
	for _, i := range found {
		printer.addOf(app, i)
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
				lines = append(lines, logLine{i, e})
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
	stream, err := c.Control.FollowLogs(ctx, req)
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
		for _, e := range some.GetEntries() {
			if err := each(e); err != nil {
				return came, err
			}
		}
	}
}

// logLine is a line of output and the instance that wrote it.
type logLine struct {
	instance *pb.Instance
	entry    *pb.LogEntry
}

// logShape is the JSON shape of a line.
type logShape struct {
	InstanceID string `json:"instance_id"`
	Name       string `json:"name"`
	api.LogEntry
}

func (l logLine) shape() logShape {
	return logShape{l.instance.GetInstanceId(), l.instance.GetSpec().GetName(), api.FromLogEntry(l.entry)}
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

// showOutput prints the output of the app or the instances that ref stands for, as the flags of
// `wasmatrix logs` select it.
func showOutput(ctx context.Context, c *client.Client, ref string) (err error) {
	if c.Uint64("tail") > 1<<31 {
		return usage.Errorf(c.Context, "--tail %d is too large; 0 shows all lines", c.Uint64("tail"))
	}
	want := excerpt{tail: uint32(c.Uint64("tail")), search: c.String("search")}
	if text := c.String("since"); text != "" {
		if want.since, err = parseSince(text, time.Now()); err != nil {
			return usage.Errorf(c.Context, "--since %q: %s", text, err)
		}
	}
	if c.String("run") != "" {
		return printRun(ctx, c, ref, want)
	}
	return showLogs(ctx, c, ref, want)
}

package oneoff

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// busyAgain is the pause before a run is requested again while somebody changes the app.
	busyAgain = time.Second
	// startAttempts is how often a start may reach --timeout, for example while a node compiles.
	startAttempts = 3
	// outage is how long the cluster may not answer during a run. Nodes wait as long for the caller.
	outage = 30 * time.Second
)

// Run is the action of `wasmatrix exec`.
func Run(ctx context.Context, c *client.Client) error {
	app, component, _ := strings.Cut(c.Args().First(), ".")
	timeout := c.Duration("run-timeout")
	switch {
	case app == "" || component == "":
		return usage.Errorf(c.Context, "the first argument must be APP.COMPONENT; `wasmatrix app inspect APP` lists the components")
	case timeout <= 0:
		return usage.Errorf(c.Context, "--run-timeout %s: must be positive", timeout)
	}
	input, err := readInput(c)
	if err != nil {
		return err
	}
	return c.WithFailover(ctx, client.Interruptible(func(ctx context.Context, c *client.Client) error {
		req := &pb.StartExecRequest{App: app, Component: component, RunTimeout: durationpb.New(timeout), NoPause: c.Bool("no-pause")}
		if req.GetNoPause() || runsScript(c) { // older nodes would pause the process, or start its server
			if err := c.Require(ctx, feature.Copies); err != nil {
				return err
			}
		}
		if err := confirmDataPaths(ctx, c, app, component); err != nil {
			return err
		}
		started, err := start(ctx, c, req)
		if err != nil {
			return err
		}
		if started.GetPauses() != "" && c.IO.Interactive() {
			c.IO.Remark("%s pauses until the command has ended", started.GetPauses())
		}
		return follow(ctx, c, &pb.ContinueExecRequest{App: app, ExecId: req.GetExecId(), NodeId: started.GetNodeId(), Input: input})
	}))
}

// runsScript reports whether the arguments name another file of a Node.js project.
func runsScript(c *client.Client) bool { return c.Args().Get(1) == "node" }

// readInput reads all input first. So a slow pipe doesn't prolong a pause, and a lost connection
// doesn't look like the end of the input.
func readInput(c *client.Client) (_ *pb.ExecInput, err error) {
	input, args := &pb.ExecInput{}, c.Args().Tail()
	if len(args) > fact.MaxArgs || len(strings.Join(args, "")) > fact.MaxSpecBytes {
		return nil, usage.Errorf(c.Context, "a program gets at most %d arguments with %d KiB; use --stdin for more", fact.MaxArgs,
			fact.MaxSpecBytes>>10)
	}
	for _, arg := range args {
		input.Args = append(input.Args, []byte(arg))
	}
	if !c.Bool("stdin") {
		return input, checkUnreadInput(c)
	}
	if c.IO.Interactive() {
		c.IO.Remark("type all input, and end it with Ctrl-D; the program starts then")
	}
	if input.Stdin, err = io.ReadAll(io.LimitReader(c.App.Reader, fact.MaxExecInput+1)); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "read standard input: %w", err)
	}
	if len(input.GetStdin()) > fact.MaxExecInput {
		return nil, rpc.Errorf(rpc.InvalidRequest, "standard input exceeds %d MiB; copy it to a file with `wasmatrix volume put`",
			fact.MaxExecInput>>20)
	}
	return input, nil
}

// checkUnreadInput returns an error if the user has redirected a file that the program won't get.
func checkUnreadInput(c *client.Client) error {
	info, _ := os.Stdin.Stat() // standard input may be closed
	switch {
	case info == nil, c.IsSet("stdin"):
	case info.Mode().IsRegular() && info.Size() > 0:
		return usage.Errorf(c.Context, "standard input is a file, but the program would get no input; add --stdin, or --stdin=false")
	case info.Mode()&os.ModeCharDevice == 0: // CI jobs give each command a pipe
		c.IO.Remark("the program gets no input; to pass on standard input, add --stdin")
	}
	return nil
}

// confirmDataPaths asks if only the component's own arguments name some paths in the volume.
// Without them, a program would use its default directory, and report success there.
func confirmDataPaths(ctx context.Context, c *client.Client, app, component string) error {
	resp, err := client.Ask(ctx, c, c.Apps.ListApps, &pb.ListAppsRequest{Name: app, Brief: true})
	if len(resp.GetApps()) == 0 || runsScript(c) { // StartExec explains an unknown app
		return err
	}
	given := strings.Join(c.Args().Tail(), " ")
	for _, one := range resp.GetApps()[0].GetComponents() {
		spec := one.GetSpec()
		if one.GetName() != component || spec.GetVolume() == "" {
			continue
		}
		for _, arg := range spec.GetArgs() {
			path := arg[strings.IndexByte(arg, '=')+1:]
			if strings.HasPrefix(path+"/", strings.TrimSuffix(spec.GetVolume(), "/")+"/") && !strings.Contains(given, path) {
				return c.Confirm(fmt.Sprintf("run the program without %s, which %s gets in `%s`, so that it may use other data", path,
					spec.GetName(), strings.Join(spec.GetArgs(), " ")))
			}
		}
	}
	return nil
}

// start requests the run until nobody else changes the app. It sets the id in the request.
func start(ctx context.Context, c *client.Client, req *pb.StartExecRequest) (resp *pb.StartExecResponse, err error) {
	for told := ""; ; retry.Pause(ctx, busyAgain) {
		req.ExecId = uuid.NewString()
		for range startAttempts {
			if resp, err = client.Ask(ctx, c, c.Apps.StartExec, req); rpc.CodeOf(err) != rpc.Timeout {
				break
			}
		}
		if resp.GetBusy() == "" {
			return resp, err
		}
		if resp.GetBusy() != told {
			told = resp.GetBusy()
			c.IO.Remark("%s; waiting for that", told)
		}
	}
}

// follow prints the output until the program has ended. It stops the program if ctx ends, or if the
// output can't be written.
func follow(ctx context.Context, c *client.Client, req *pb.ContinueExecRequest) error {
	closed := make(chan os.Signal, 1)
	signal.Notify(closed, syscall.SIGPIPE) // so that `| head` doesn't end this command before the program
	defer signal.Stop(closed)
	var unwritten error
	for {
		req.Stop = ctx.Err() != nil || unwritten != nil
		resp, err := rpc.Ask(context.WithoutCancel(ctx), max(c.Timeout, outage), c.Apps.ContinueExec, req)
		if err != nil {
			e := rpc.FromError(err)
			return rpc.Errorf(e.Code, "the outcome of the command is unknown: %s; it is not repeated, so check what it has done",
				e.Message).With(deploy.Unsettled, "true")
		}
		req.Input = nil
		for _, part := range resp.GetOutput() {
			req.Received += uint64(len(part.GetData()))
			unwritten = cmp.Or(unwritten, show(c, part))
		}
		switch end := resp.GetEnd(); {
		case end == nil:
		case errors.Is(unwritten, syscall.EPIPE):
			return &exit.Error{Code: 128 + int(syscall.SIGPIPE)}
		case unwritten != nil:
			return fmt.Errorf("write the output: %w", unwritten)
		case end.GetError() != "":
			return rpc.Errorf(rpc.InvalidRequest, "the command did not finish: %s", end.GetError()).With(deploy.Unsettled, "true")
		case end.GetExitCode() != 0:
			return &exit.Error{Code: int(end.GetExitCode())}
		default:
			return nil
		}
	}
}

func show(c *client.Client, part *pb.ExecOutput) (err error) {
	switch part.GetStream() {
	case "stdout":
		_, err = c.IO.Out.Write(part.GetData())
	case "stderr":
		_, err = c.IO.Err.Write(part.GetData())
	default:
		for line := range strings.Lines(string(part.GetData())) {
			c.IO.Remark("%s", strings.TrimSpace(line))
		}
	}
	return err
}

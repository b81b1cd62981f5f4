package launch

import (
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/logs"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// runAttached starts the instances, shows their output, and returns when all have ended. A signal
// stops them, and so does a reader that closes the pipe of stdout.
func runAttached(ctx context.Context, c *client.Client, req *spec.Request) error {
	if len(req.IDs) > logs.MaxOutputs {
		return usage.Errorf(c.Context, "--attach shows at most %d instances, not %d", logs.MaxOutputs, len(req.IDs))
	}
	signaled, release := exit.UntilEnded(ctx, syscall.SIGPIPE)
	defer release()
	ids := slices.Clone(req.IDs)
	started, failures, err := uploadAndStart(signaled, c, req)
	if ended := exit.Of(signaled); ended != nil {
		if req.Asked {
			stopAll(ctx, c, ids)
		}
		return ended
	}
	if err == nil && len(started) == 0 {
		err = FailureOf(failures, len(ids))
	}
	if err != nil {
		return err
	}
	for _, f := range failures {
		c.IO.Note("instance %s did not start: %s (%s)", f.GetInstanceId(), f.GetMessage(), f.GetErrorCode())
	}

	noteURLs(signaled, c, started)
	following, cut := context.WithCancel(ctx)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		select {
		case <-signaled.Done():
		case <-following.Done():
		}
		if exit.Of(signaled) != nil && !stopAll(ctx, c, ids) {
			cut() // their output may not end
		}
	}()
	err = showToEnd(following, c, started)
	cut()
	<-stopped
	switch ended := exit.Of(signaled); {
	case ended != nil:
		return ended
	case errors.Is(err, syscall.EPIPE): // the signal is on its way
		stopAll(ctx, c, ids)
		return &exit.Error{Signal: syscall.SIGPIPE}
	case err != nil:
		return err
	}
	return FailureOf(failures, len(ids))
}

// stopAtOnce is how many instances are stopped at the same time.
const stopAtOnce = 10

// stopAll stops those of the instances that exist, and reports whether that worked.
func stopAll(ctx context.Context, c *client.Client, ids []string) bool {
	var g errgroup.Group
	g.SetLimit(stopAtOnce)
	for _, id := range ids {
		g.Go(func() error {
			_, err := client.Ask(ctx, c, c.Control.StopInstance, &pb.StopInstanceRequest{Refs: []string{id}})
			if err != nil && rpc.CodeOf(err) != rpc.InstanceNotFound { // then it has not started
				c.IO.Note("instance %s may still run: %s; to stop it, run `wasmatrix stop %s`", id, rpc.FromError(err).Message, id)
				return err
			}
			return nil
		})
	}
	return g.Wait() == nil
}

// showToEnd prints what the instances write until all have ended. It returns nil if all guests
// succeeded, and otherwise the reason of the first one that didn't.
func showToEnd(ctx context.Context, c *client.Client, started []*pb.Instance) error {
	printer := logs.NewPrinter(c)
	for _, i := range started {
		printer.Add(i.GetInstanceId())
	}
	outcomes := make([]error, len(started))
	var outputs sync.WaitGroup
	for n, i := range started {
		outputs.Go(func() {
			f := &logs.Follower{
				Client: c, Ref: i.GetInstanceId(), Whole: true, Remark: c.IO.Note, Show: printer.Of(i),
			}
			if outcomes[n] = f.Run(ctx); outcomes[n] == nil {
				outcomes[n] = outcomeOf(i.GetInstanceId(), f.Last)
			}
		})
	}
	outputs.Wait()
	for _, err := range outcomes {
		if err != nil {
			return err
		}
	}
	return nil
}

// outcomeOf returns nil if an instance has ended with exit code 0, and otherwise what the command
// ends with.
func outcomeOf(id string, i *pb.Instance) error {
	switch {
	case i == nil:
		return rpc.Errorf(rpc.InstanceNotFound, "instance %s has ended, but its exit code is unknown: its record was deleted", id)
	case i.ExitCode != nil && i.GetExitCode() == 0:
		return nil
	case i.ExitCode != nil:
		return &exit.Error{Code: int(i.GetExitCode())}
	case i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STOPPED:
		return rpc.Errorf(rpc.InvalidRequest, "instance %s was stopped", id)
	}
	return rpc.Errorf(rpc.InvalidRequest, "instance %s failed: %s", id, view.LastWord(api.FromInstance(i)))
}

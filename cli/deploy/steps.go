package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/logs"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// lastOutputWithin is how long the next line of a step that has ended may take.
const lastOutputWithin = 3 * time.Second

var errNoOutput = errors.New("its node doesn't answer")

// stepOutput shows the output of the steps of a release, one after the other.
type stepOutput struct {
	client *client.Client
	shown  int // how many steps have been shown
}

// isDue reports whether a step has begun that has not been shown. dev shows all output itself.
func (s *stepOutput) isDue(r *pb.Release) bool {
	return s.shown < len(r.GetSteps()) && r.GetSteps()[s.shown].GetBegunAt() != nil && !s.client.IO.JSON &&
		s.client.Command.Name != "dev"
}

// show follows the steps that have begun to their ends. The release says how they have ended, so an
// error here only loses output.
func (s *stepOutput) show(ctx context.Context, r *pb.Release) {
	for ; s.isDue(r); s.shown++ {
		step, io := r.GetSteps()[s.shown], s.client.IO
		switch err := s.follow(ctx, r); {
		case rpc.CodeOf(err) == rpc.InstanceNotFound && !step.GetSucceeded() && r.GetFailure() == nil:
			return // it is about to start
		case err != nil && ctx.Err() == nil && rpc.CodeOf(err) != rpc.InstanceNotFound:
			io.Note("the output of step %s is incomplete: %s", step.GetComponent(), rpc.FromError(err).Message)
		}
	}
}

// follow prints the output of the next step. It gives up if the release is past that step, and the
// output doesn't end, because the step's host may be lost.
func (s *stepOutput) follow(ctx context.Context, r *pb.Release) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	step, io, lines := r.GetSteps()[s.shown], s.client.IO, make(chan struct{}, 1)
	watching.Go(func() {
		for s.awaitEnd(ctx, r); ctx.Err() == nil; {
			select {
			case <-lines:
			case <-ctx.Done():
			case <-time.After(lastOutputWithin):
				cancel(errNoOutput)
			}
		}
	})
	follower := &logs.Follower{
		Client: s.client, Ref: step.GetInstanceId(), Whole: true, Remark: io.Note,
		Show: func(e *pb.LogEntry) error {
			wake.Up(lines)
			_, err := fmt.Fprintf(io.Out, "%s | %s\n", step.GetComponent(), output.Clean(string(e.GetLine())))
			return err
		},
	}
	if err := follower.Run(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// awaitEnd returns when the release is past the next step, or when the cluster doesn't answer.
func (s *stepOutput) awaitEnd(ctx context.Context, r *pb.Release) {
	req := &pb.WaitReleaseRequest{App: r.GetApp(), ReleaseId: r.GetReleaseId()}
	for r != nil && r.GetEndedAt() == nil && r.GetFailure() == nil && !r.GetSteps()[s.shown].GetSucceeded() {
		resp, _ := client.Ask(ctx, s.client, s.client.Apps.WaitRelease, req) // the caller asks again, and reports an error
		r = resp.GetRelease()
	}
}

// failedStep returns the step at which a release has failed, or nil.
func failedStep(r *pb.Release) *pb.Step {
	for _, step := range r.GetSteps() {
		if step.GetInstanceId() == r.GetFailure().GetInstanceId() {
			return step
		}
	}
	return nil
}

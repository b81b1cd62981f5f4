package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/overlay"
)

// A trial runs the migrations and the components of a release on an overlay of the app's data. Its
// instances have no records, and it ends with its call, so a fault leaves nothing to clean up. This
// file decides what a failure means, and trialstart.go starts one component.

const (
	// tellEvery is how often the leader hears what a trial is doing.
	tellEvery = 500 * time.Millisecond
	// A trial ends if memory is short at pressedLooks looks in a row. That gives caches time to
	// shrink, and is long before anything else would be ended.
	pressedLooks, pressureEvery = 10, 20 * time.Millisecond
)

// untriable is why no trial can tell whether a component works, so that its release goes on. Any
// other doubt is a fault, after which the leader's caller begins again.
type untriable struct{ error }

var errNoRoomForTrial = untriable{errors.New("the node has no memory for it beside the running apps")}

// Trials has what an agent needs to try a release.
type Trials struct {
	// Overlay returns the data of an app as it is now. dir is for temporary files.
	Overlay func(ctx context.Context, app, dir string, needsDatabases bool) (*overlay.Overlay, error)
	// Migrate runs a migration on an overlay.
	Migrate func(context.Context, capability.Directory, *pb.ApplyMigrationRequest) (*pb.ApplyMigrationResponse, error)
}

// trialService is the gRPC service with which the leader orders trials.
type trialService struct {
	pb.UnimplementedNodeTrialServiceServer

	agent *Agent
}

type trialStream = grpc.BidiStreamingServer[pb.RunTrialRequest, pb.RunTrialResponse]

// releaseTrial is the trial of one release.
type releaseTrial struct {
	agent   *Agent
	order   *pb.TrialOrder
	overlay *overlay.Overlay
	result  *pb.TrialResult
	fault   error                    // has disturbed the trial
	current atomic.Pointer[instance] // the last one that has begun to start
}

// RunTrial implements the RPC of that name.
func (s *trialService) RunTrial(stream trialStream) error {
	a := s.agent
	done, err := a.beginWork()
	if err != nil {
		return err
	}
	defer done()
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	defer context.AfterFunc(a.life, func() {
		cancel(rpc.Errorf(rpc.CommunicationFailure, "node %s is shutting down", a.cfg.NodeName))
	})()
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if err := a.obey(ctx, first.GetOrder().GetFence(), nil); err != nil {
		return err
	}
	t := &releaseTrial{agent: a, order: first.GetOrder(), result: &pb.TrialResult{NodeName: a.cfg.NodeName}}
	if t.overlay, err = t.openOverlay(ctx); err != nil {
		return err
	}
	defer t.overlay.Close()
	if err := stream.Send(&pb.RunTrialResponse{}); err != nil {
		return err
	}
	migrated, err := t.migrate(ctx, stream)
	if migrated {
		t.startAll(ctx, stream)
	}
	if err = causeOr(ctx, cmp.Or(err, t.fault)); err != nil {
		return err
	}
	return stream.Send(&pb.RunTrialResponse{Result: t.result})
}

func (t *releaseTrial) openOverlay(ctx context.Context) (*overlay.Overlay, error) {
	a := t.agent
	if a.cfg.Trials.Overlay == nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "node %s runs no trials", a.cfg.NodeName)
	}
	return a.cfg.Trials.Overlay(ctx, t.order.GetApp(), a.engine.ScratchDir(), t.order.GetNeedsDatabases())
}

// migrate runs the migrations as they arrive, and reports whether all have succeeded.
func (t *releaseTrial) migrate(ctx context.Context, stream trialStream) (bool, error) {
	for n := uint32(0); ; n++ {
		req, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return true, nil
		} else if err != nil {
			return false, err
		}
		switch resp, err := t.agent.cfg.Trials.Migrate(ctx, t.overlay, req.GetMigration()); {
		case err == nil && resp.GetError() == "":
			continue
		case t.overlay.Doubt() != nil:
			t.leaveUntried("", t.overlay.Doubt())
		case err != nil:
			return false, err
		default:
			t.result.Failure = &pb.TrialFailure{Message: resp.GetError(), Migration: n, Line: resp.GetLine()}
		}
		return false, nil
	}
}

// startAll starts the components one after the other, which needs the least memory.
func (t *releaseTrial) startAll(ctx context.Context, stream trialStream) {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() { t.tell(ctx, stream) })
	var again []*pb.TrialRun
	for n, run := range t.order.GetRuns() {
		next := t.start(ctx, t.overlay, run.GetNext(), run.GetRunning() != nil)
		if next.failure != nil && next.doubt == nil && mayNeed(run, t.order.GetRuns()[n+1:]) {
			again = append(again, run)
		} else if !t.judge(ctx, run, next) || ctx.Err() != nil {
			return
		}
	}
	for _, run := range again {
		if !t.judge(ctx, run, t.start(ctx, t.overlay, run.GetNext(), run.GetRunning() != nil)) || ctx.Err() != nil {
			return
		}
	}
}

// mayNeed reports whether a component may need tables that one of the others creates at its start.
// A real release starts them together.
func mayNeed(run *pb.TrialRun, others []*pb.TrialRun) bool {
	spec := run.GetNext().GetSpec()
	return !spec.GetReleaseStep() && fact.UsesSQL(spec) && slices.ContainsFunc(others, func(other *pb.TrialRun) bool {
		return fact.WritesSQL(other.GetNext().GetSpec())
	})
}

// tell sends the progress until ctx ends.
func (t *releaseTrial) tell(ctx context.Context, stream trialStream) {
	for retry.Pause(ctx, tellEvery) {
		i := t.current.Load()
		if i == nil {
			continue
		}
		_, component, _ := strings.Cut(i.rec.Load().GetSpec().GetName(), ".")
		progress := &pb.TrialProgress{Component: component, Preparation: t.agent.preparationOf(i)}
		if stream.Send(&pb.RunTrialResponse{Progress: progress}) != nil {
			return // the call has ended, and so does the trial
		}
	}
}

// judge adds the result for one component, and reports whether the next ones can be tried.
//
// A failure may be the trial's own fault: the component may need a call that was refused, or have
// been broken before. So the running version is tried, too, and shows what a trial can expect.
func (t *releaseTrial) judge(ctx context.Context, run *pb.TrialRun, next trialStart) (goOn bool) {
	if next.failure != nil && next.doubt == nil {
		excusable := len(next.refused) > 0 || next.onlyRoute || run.GetUnchanged()
		switch running := t.startRunning(ctx, run); {
		case running.doubt != nil && excusable:
			next.doubt = running.doubt
		case running.failure == nil, running.doubt != nil:
		case next.onlyRoute: // it may only expect other requests
			next.failure = nil
		case len(next.refused) > 0:
			next.doubt = needsOutside(next.refused)
		case run.GetUnchanged():
			next.doubt = untriable{fmt.Errorf("it fails on the unchanged data, too: %w", running.failure)}
		case run.GetRunning() != nil: // so it must not be stopped unless the user knows better
			next.failure = fmt.Errorf("%w; the running version fails a trial, too, so it may not start again; "+
				"if the trial is the cause, as with a lock file, deploy with --no-trial", next.failure)
		}
	}
	switch {
	case next.doubt != nil:
		t.leaveUntried(run.GetComponent(), next.doubt)
		return t.fault == nil && t.skipAfter(run)
	case next.failure != nil:
		t.result.Failure = &pb.TrialFailure{
			Component: run.GetComponent(), Message: clip(next.failure.Error()), Output: next.output, Refused: next.refused,
		}
		return false
	}
	t.result.Passed = append(t.result.Passed, &pb.TrialStart{Component: run.GetComponent(), Took: durationpb.New(next.took)})
	return true
}

// startRunning starts the running version of a component, on the data that production has.
func (t *releaseTrial) startRunning(ctx context.Context, run *pb.TrialRun) trialStart {
	if run.GetRunning() == nil {
		return trialStart{failure: errors.New("the component is new")}
	}
	unchanged, err := t.openOverlay(ctx)
	if err != nil {
		return trialStart{doubt: err}
	}
	defer unchanged.Close()
	return t.start(ctx, unchanged, run.GetRunning(), true)
}

// skipAfter leaves the components after an untried step untried, as they may need its work. It
// reports whether the trial goes on instead.
func (t *releaseTrial) skipAfter(untried *pb.TrialRun) (goOn bool) {
	if !untried.GetNext().GetSpec().GetReleaseStep() {
		return true
	}
	all := t.order.GetRuns()
	for _, run := range all[slices.Index(all, untried)+1:] {
		t.leaveUntried(run.GetComponent(), untriable{errors.New("it follows the step " + untried.GetComponent())})
	}
	return false
}

// leaveUntried records a doubt, in the result or as a fault.
func (t *releaseTrial) leaveUntried(component string, why error) {
	switch {
	case errors.As(why, new(untriable)), errors.As(why, new(*ram.Error)), errors.Is(why, overlay.ErrNoRoom):
		t.result.Untried = append(t.result.Untried, &pb.Untried{Component: component, Reason: clip(why.Error())})
	case rpc.CodeOf(why) == rpc.ModuleNotFound:
		t.fault = why
	default:
		t.fault = rpc.Errorf(rpc.CommunicationFailure, "the trial on node %s was disturbed: %s",
			t.agent.cfg.NodeName, clip(why.Error())).With(rpc.TrialDisturbed, "true")
	}
}

func needsOutside(refused []string) error {
	return untriable{fmt.Errorf("its start needs what a trial can't reach: %s", strings.Join(refused, ", "))}
}

package deploy

import (
	"context"
	"fmt"
	"path"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/logs"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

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
		follower := &logs.Follower{
			Client: s.client, Ref: step.GetInstanceId(), Whole: true, Remark: io.Note,
			Show: func(e *pb.LogEntry) error {
				_, err := fmt.Fprintf(io.Out, "%s | %s\n", step.GetComponent(), output.Clean(string(e.GetLine())))
				return err
			},
		}
		switch err := follower.Run(ctx); {
		case rpc.CodeOf(err) == rpc.InstanceNotFound && !step.GetSucceeded() && r.GetFailure() == nil:
			return // it is about to start
		case err != nil && ctx.Err() == nil && rpc.CodeOf(err) != rpc.InstanceNotFound:
			io.Note("the output of step %s is incomplete: %s", step.GetComponent(), rpc.FromError(err).Message)
		}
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

// stepsWithoutVolume names the steps that run the program of a process without its volume. Giving
// it to them would pause a server that they may call, so the app file must ask for that.
func (r *Resolved) stepsWithoutVolume() (all []caution) {
	modules, volumes := map[string]string{}, map[string]string{}
	for _, c := range r.source.Components {
		modules[c.Name], volumes[c.Name] = path.Clean(c.Text("module")), c.Text("volume")
	}
	for _, step := range r.Components {
		if !step.GetSpec().GetReleaseStep() || step.GetCount() == 0 || step.GetSpec().GetVolume()+volumes[step.GetName()] != "" {
			continue
		}
		for _, c := range r.Components {
			if volume := fact.OwnVolume(c.GetSpec()); volume != "" && modules[c.GetName()] == modules[step.GetName()] {
				all = append(all, caution{fmt.Sprintf("the step %s doesn't see the files of %s, and may open other databases; "+
					"give it `process: true` and `volume: %s` to share them, or else `volume: none`",
					step.GetName(), c.GetName(), volume), required})
			}
		}
	}
	return all
}

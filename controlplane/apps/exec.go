package apps

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A run of `exec` is an instance that is never restarted, like a release step. It is no release,
// and the metadata has nothing about it. The leader only passes its arguments and its output on, so
// any leader can continue. ledger/pause.go gives it the volume.

// execEndLook is how often the leader looks for the last record of a run that has ended.
const execEndLook = 10 * time.Millisecond

// execInstance returns the id of a run's instance. Viewers see that, but can't tell the run's id
// from it. It depends on the app, so a token for one app can't reach the runs of another.
func execInstance(app, execID string) (string, error) {
	if !fact.ValidID(execID) {
		return "", rpc.Errorf(rpc.InvalidRequest, "exec id %.80q is invalid: want a UUID in lower case", execID)
	}
	return rollout.Derive(execID, "exec "+app), nil
}

// StartExec implements the RPC of that name.
func (a *appService) StartExec(ctx context.Context, req *pb.StartExecRequest) (*pb.StartExecResponse, error) {
	s := a.services
	id, err := execInstance(req.GetApp(), req.GetExecId())
	if err != nil {
		return nil, err
	}
	l, err := a.open(ctx)
	if err != nil {
		return nil, err
	}
	spec, busy := s.Ledger.Get(id).GetSpec(), ""
	if spec == nil {
		if spec, busy, err = a.planExec(l, req); err != nil || busy != "" {
			return &pb.StartExecResponse{Busy: busy}, err
		}
	}
	started, err := l.starter.Start(ctx, &pb.StartInstanceRequest{Spec: spec, InstanceIds: []string{id}})
	if err != nil {
		return nil, err
	}
	if failures := started.GetFailures(); len(failures) > 0 {
		return nil, rpc.Errorf(rpc.Code(failures[0].GetErrorCode()), "%s", failures[0].GetMessage())
	}
	// Releases wait for the instance from now on, but one may have begun before it had a record.
	if err := l.rollouts.exclusively(ctx, func() error {
		if h := s.apps.History(req.GetApp()); h.Active() != nil || h.Current().GetReleaseId() != spec.GetUpdateId() {
			busy = "somebody is changing " + req.GetApp()
		}
		return nil
	}); err != nil {
		return nil, err
	}
	if busy != "" {
		_, err := s.cfg.StopInstance(ctx, &pb.StopInstanceRequest{Refs: []string{id}})
		return &pb.StartExecResponse{Busy: busy}, err
	}
	resp := &pb.StartExecResponse{InstanceId: id, NodeId: started.GetInstances()[0].GetNodeId()}
	if fact.PausesProcess(spec) && len(spec.GetBeside()) > 0 {
		resp.Pauses = spec.GetActsFor()
	}
	return resp, nil
}

// planExec returns the spec of a run, or what the run must wait for.
func (a *appService) planExec(l *Lead, req *pb.StartExecRequest) (_ *pb.InstanceSpec, busy string, _ error) {
	s, h := a.services, a.services.apps.History(req.GetApp())
	switch err := s.apps.checkNotRestoring(req.GetApp()); {
	case err != nil:
		return nil, "", err
	case len(h) == 0:
		return nil, "", rpc.Errorf(rpc.AppNotFound, "no app has the name %q; list apps with `wasmatrix app ls`", req.GetApp())
	case h.Paused():
		return nil, "", rpc.Errorf(rpc.InvalidRequest, "%s", PausedAdvice(h[0]))
	case h.Active() != nil:
		return nil, activity(h.Active()), nil
	case h.Current() == nil:
		return nil, "", rpc.Errorf(rpc.InvalidRequest, "no release of %s has succeeded; if its server needs the command first, "+
			"deploy it with `count: 0`", req.GetApp())
	}
	spec, err := h.ExecSpec(req, s.apps.Records, l.notary.Proven)
	if err != nil {
		return nil, "", rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if u := s.FSM.Update(spec.GetActsFor()); u != nil && !instances.UpdateEnded(u) {
		return nil, u.GetName() + " is being updated", nil
	}
	return spec, s.apps.executing(h.Current(), func(other *pb.Instance) bool {
		pauses := fact.PausesProcess(spec) || fact.PausesProcess(other.GetSpec())
		return pauses && spec.GetVolume() != "" && other.GetSpec().GetActsFor() == spec.GetActsFor()
	}), nil
}

// executing describes a live run of `exec` that matters and acts for a component of a release. It
// returns "" if there is none.
func (x *Index) executing(r *pb.Release, matters func(*pb.Instance) bool) string {
	for _, c := range r.GetComponents() {
		for _, i := range x.ledger.ActingFor(c.GetSpec().GetName()) {
			if view.Live(i) && i.GetSpec().GetExec() && matters(i) {
				return fmt.Sprintf("`wasmatrix exec` runs a command in %s for up to %s (`wasmatrix stop %s` ends it)",
					c.GetSpec().GetName(), i.GetSpec().GetRunTimeout().AsDuration(), i.GetSpec().GetName())
			}
		}
	}
	return ""
}

// ContinueExec implements the RPC of that name.
func (a *appService) ContinueExec(ctx context.Context, req *pb.ContinueExecRequest) (*pb.ContinueExecResponse, error) {
	s := a.services
	id, err := execInstance(req.GetApp(), req.GetExecId())
	if err != nil {
		return nil, err
	}
	if i := s.Ledger.Get(id); i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_LOST {
		return nil, rpc.Errorf(rpc.NodeNotFound, "its node was lost")
	}
	m, known := s.Member(req.GetNodeId())
	if !known || !view.Reachable(m) {
		return nil, rpc.Errorf(rpc.CommunicationFailure, "its node can't be reached")
	}
	ctx, done := s.WhileReachable(ctx, m)
	defer done()
	resp, err := s.Agent(m).ExchangeExec(ctx, &pb.ExchangeExecRequest{InstanceId: id, Call: req})
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	// The caller's next command should not have to wait for this one.
	soon, cancel := context.WithTimeout(ctx, releaseWait)
	defer cancel()
	for resp.GetAnswer().GetEnd() != nil && view.Live(s.Ledger.Get(id)) && soon.Err() == nil {
		retry.Pause(soon, execEndLook)
	}
	return resp.GetAnswer(), nil
}

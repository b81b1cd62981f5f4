package apps

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// failingAfter is how long the check of a release must fail until another release takes its place.
const failingAfter = 2 * time.Second

// releaseControl lets people step into a release in progress. It lasts for one term, so callers
// repeat their requests until the release has stored them.
type releaseControl struct {
	ctx    context.Context // ends when the release is canceled, with a *cancellation
	cancel context.CancelCauseFunc

	cramped atomic.Bool // it restores an app, and waits until the nodes have room

	mu       sync.Mutex // guards checking
	checking time.Time  // since when its check is known to fail; zero if it isn't
}

// cancellation records who canceled a release. next is the release that replaces it, or "".
type cancellation struct{ by, next string }

func (c *cancellation) Error() string {
	if c.next != "" {
		return "its check was failing, and " + c.by + " began another release"
	}
	return c.by + " canceled it"
}

// canceled returns nil unless somebody has canceled the release.
func (c *releaseControl) canceled() *cancellation {
	how, _ := errors.AsType[*cancellation](context.Cause(c.ctx))
	return how
}

// failure returns the failure of a canceled release.
func (c *releaseControl) failure() *pb.StartFailure {
	return &pb.StartFailure{ErrorCode: string(rpc.InvalidRequest), Message: c.canceled().Error()}
}

// failsFor records whether the release waits for a check, and returns for how long it has.
func (c *releaseControl) failsFor(checking bool) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !checking {
		c.checking = time.Time{}
		return 0
	}
	if c.checking.IsZero() {
		c.checking = time.Now()
	}
	return time.Since(c.checking)
}

// controlOf returns the control of a release in progress.
func (ro *rollouts) controlOf(r *pb.Release) *releaseControl {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	c := ro.controls[r.GetReleaseId()]
	if c == nil {
		c = &releaseControl{}
		c.ctx, c.cancel = context.WithCancelCause(ro.term.Ctx)
		ro.controls[r.GetReleaseId()] = c
	}
	return c
}

// forgetControl is called when a release has ended.
func (ro *rollouts) forgetControl(r *pb.Release) {
	ro.controlOf(r).cancel(nil)
	ro.mu.Lock()
	defer ro.mu.Unlock()
	delete(ro.controls, r.GetReleaseId())
}

// supersede cancels the release in progress for the next one, if it waits for a check that fails.
func (ro *rollouts) supersede(ctx context.Context, active, next *pb.Release) {
	_, preparation := ro.apps.preparing(ctx, ro.apps.starting(active))
	c, checking := ro.controlOf(active), preparation.GetPhase() == pb.Preparation_PHASE_CHECKING
	if c.failsFor(checking) >= failingAfter && active.GetState() == pb.UpdateState_UPDATE_STATE_RUNNING {
		c.cancel(&cancellation{by: next.GetDeployedBy(), next: next.GetReleaseId()})
	}
}

// CancelRelease implements the RPC of that name.
func (a *appService) CancelRelease(ctx context.Context, req *pb.CancelReleaseRequest) (*pb.CancelReleaseResponse, error) {
	l, err := a.services.cfg.Leading()
	if err != nil {
		return nil, err
	}
	switch r := a.services.apps.History(req.GetApp()).Find(req.GetReleaseId()); {
	case r.GetRemoval() && release.InProgress(r):
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s, which can't be undone; deploy it again afterwards", activity(r))
	case release.InProgress(r):
		l.rollouts.controlOf(r).cancel(&cancellation{by: userOf(ctx, req.GetCanceledBy())})
	}
	resp, err := a.WaitRelease(ctx, &pb.WaitReleaseRequest{App: req.GetApp(), ReleaseId: req.GetReleaseId()})
	return &pb.CancelReleaseResponse{Release: resp.GetRelease()}, err
}

// SetMaintenance implements the RPC of that name.
func (a *appService) SetMaintenance(ctx context.Context, req *pb.SetMaintenanceRequest) (*pb.SetMaintenanceResponse, error) {
	s, app := a.services, req.GetApp()
	l, err := a.informed(ctx)
	if err != nil {
		return nil, err
	}
	value, event := "", "app.maintenance_ended"
	if req.GetOn() {
		value, event = "on", "app.maintenance_began"
	}
	switch {
	case len(s.apps.History(app)) == 0:
		return nil, rpc.Errorf(rpc.AppNotFound, "no app has the name %q; list apps with `wasmatrix app ls`", app)
	case routing.InMaintenance(s.FSM, app) != req.GetOn():
		if err := s.Cluster.Apply(ctx, raftfsm.PutSetting(raftfsm.SettingMaintenance(app), value)); err != nil {
			return nil, err
		}
		view.ClusterEvent(ctx, s.Local, event, s.SelfID, app, nil)
	}
	l.router.Again()
	if l.router.Send(ctx) > 0 {
		return nil, rpc.Errorf(rpc.CommunicationFailure, "the change is stored, but some nodes have not confirmed it; try again")
	}
	return &pb.SetMaintenanceResponse{}, nil
}

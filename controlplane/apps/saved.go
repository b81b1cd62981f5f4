package apps

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A restored app starts with a rollback to its current release, so it runs no steps, and no
// commands that run only once. That rollback is stored before the saved releases. So an interrupted
// restore leaves an app that starts, and a retry recognizes it.

// roomLook is how often a restored app asks whether the nodes have room for it.
const roomLook = 500 * time.Millisecond

// RestoreApp implements the RPC of that name.
func (a *appService) RestoreApp(ctx context.Context, req *pb.RestoreAppRequest) (*pb.RestoreAppResponse, error) {
	s, saved := a.services, release.History(req.GetReleases()).Settled()
	if err := validateRestore(req); err != nil {
		return nil, err
	}
	l, err := a.informed(ctx)
	if err != nil {
		return nil, err
	}
	select {
	case s.updating <- struct{}{}:
		defer func() { <-s.updating }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	h := s.apps.History(req.GetApp())
	resp, missing := &pb.RestoreAppResponse{}, saved
	switch {
	case len(h) == 0:
		if err := s.apps.checkNotRestoring(req.GetApp()); err != nil {
			return nil, err
		}
		next, err := a.restored(ctx, l, saved, req)
		if err != nil {
			return nil, err
		}
		if err := l.rollouts.fit(next); err != nil {
			resp.Misfit = err.Error()
		}
		if err := s.holdSchedules(ctx, next); err != nil {
			return nil, err
		}
		missing = slices.Concat(release.History{next}, saved)
	case h[0].GetRestoredFrom() != saved.Current().GetReleaseId(), h[0].GetFailure() != nil:
		return &pb.RestoreAppResponse{Kept: true}, nil
	}
	expired := slices.Concat(h[:min(1, len(h))], missing).Expired()
	for _, r := range missing {
		if h.Find(r.GetReleaseId()) != nil || slices.Contains(expired, r) || len(h) > 0 && r.GetNumber() >= h[0].GetNumber() {
			continue
		}
		cmd, err := raftfsm.PutRelease(r)
		if err == nil {
			err = s.Cluster.Apply(l.Ctx, cmd)
		}
		if err != nil {
			return nil, err
		}
	}
	return resp, nil
}

func validateRestore(req *pb.RestoreAppRequest) error {
	saved := req.GetReleases()
	switch {
	case !fact.ValidID(req.GetReleaseId()):
		return rpc.Errorf(rpc.InvalidRequest, "release id %q is invalid: want a UUID in lower case", req.GetReleaseId())
	case !release.History(saved).Restorable():
		return rpc.Errorf(rpc.InvalidRequest, "the app was not running when it was saved")
	}
	for n, r := range saved {
		if r.GetApp() != req.GetApp() || !fact.ValidID(r.GetReleaseId()) || n > 0 && r.GetNumber() >= saved[n-1].GetNumber() {
			return rpc.Errorf(rpc.InvalidRequest, "release %d is invalid: want releases of %q with ids, newest first", r.GetNumber(),
				req.GetApp())
		}
	}
	return nil
}

// restored returns the release that starts a saved app.
func (a *appService) restored(
	ctx context.Context, l *Lead, saved release.History, req *pb.RestoreAppRequest,
) (*pb.Release, error) {
	current := saved.Current()
	next := &pb.Release{
		ReleaseId: req.GetReleaseId(), App: req.GetApp(), Components: current.GetComponents(), RollbackTo: current.GetNumber(),
		RestoredFrom: current.GetReleaseId(), DeployedBy: userOf(ctx, "a restore"), StartedAt: timestamppb.Now(),
		State: pb.UpdateState_UPDATE_STATE_RUNNING, Provenance: current.GetProvenance(),
	}
	if err := a.complete(ctx, saved, next); err != nil {
		return nil, err
	}
	saved.PlanProven(next, a.services.apps.Records, l.notary.Proven)
	return next, a.services.apps.restorePreview(l, next, a.services.cfg.Clock.Latest())
}

// awaitRoom lets a restored app wait until the nodes can take its instances. After a loss of all
// hosts, the new ones join one after the other.
func (r *releaseRollout) awaitRoom() {
	defer r.control.cramped.Store(false)
	for r.release.GetRestoredFrom() != "" && r.control.canceled() == nil && r.MayDecide() {
		err := r.fit(r.release)
		if err == nil {
			return
		}
		if !r.control.cramped.Swap(true) {
			r.log.Warn("a restored app waits until the nodes have room for it; add hosts, or deploy it with other settings", "err", err)
		}
		retry.Pause(r.control.ctx, roomLook)
	}
}

// displace cancels the release that waits for room, unless the next one doesn't fit either.
func (a *appService) displace(l *Lead, h release.History, next *pb.Release) error {
	h.Plan(next, a.services.apps.Records)
	if err := l.rollouts.fit(next); err != nil {
		return l.placer.Unplaced(err)
	}
	l.rollouts.controlOf(h.Active()).cancel(&cancellation{by: next.GetDeployedBy()})
	return nil
}

// open is like informed, but returns an error while a new cluster is still getting its data. The
// migrations of a deploy would create a database in the place of the saved one.
func (a *appService) open(ctx context.Context) (*Lead, error) {
	l, err := a.informed(ctx)
	if err != nil {
		return nil, err
	}
	return l, a.services.cfg.Restoring()
}

// holdSchedules holds the schedules of an app that is about to be restored. The cluster that it
// comes from may still run them, and shares no claims with this one.
func (s *Services) holdSchedules(ctx context.Context, r *pb.Release) error {
	if !slices.ContainsFunc(fact.SpecsOf(r.GetComponents()), fact.HasSchedule) {
		return nil
	}
	return view.PutSetting(ctx, s.Cluster, raftfsm.SettingHeld(r.GetApp()), "yes")
}

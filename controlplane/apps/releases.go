package apps

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// releaseWait is how long WaitRelease waits.
	releaseWait = 500 * time.Millisecond
	// maxDeployer is the maximum length of the name that a caller without a token gives.
	maxDeployer = 128
	// maxProvenance is the maximum size of what a deploy records about itself, in bytes.
	maxProvenance = 64 << 10
)

// appService stores and lists the releases of apps. Package deployer carries them out.
type appService struct {
	pb.UnimplementedAppServiceServer

	services *Services
}

// PlanRelease implements the RPC of that name.
func (a *appService) PlanRelease(ctx context.Context, req *pb.PlanReleaseRequest) (*pb.PlanReleaseResponse, error) {
	l, err := a.open(ctx)
	if err != nil {
		return nil, err
	}
	next, h := &pb.Release{App: req.GetApp(), Components: req.GetComponents()}, a.services.apps.History(req.GetApp())
	if err := cmp.Or(a.services.apps.checkNotRestoring(req.GetApp()), a.complete(ctx, h, next)); err != nil {
		return nil, err
	}
	resp := &pb.PlanReleaseResponse{}
	next.Secrets = req.GetSecrets()
	if h.Plan(next, a.services.apps.Records) {
		resp.Release = release.Shown(next)
	}
	if nodes, outcome, err := l.rollouts.try(next); err != nil {
		resp.Misfit = err.Error()
	} else {
		records, gauge := outcome.Apply(a.services.Ledger.All()), a.services.Usages.Gauge(a.services.Ledger.Get)
		resp.FailoverWarning = placement.CheckFailover(nodes, records, gauge, scope.Of(ctx).Own)
	}
	return resp, nil
}

// StartRelease implements the RPC of that name.
func (a *appService) StartRelease(ctx context.Context, req *pb.StartReleaseRequest) (*pb.StartReleaseResponse, error) {
	s := a.services
	l, err := a.open(ctx)
	if err != nil {
		return nil, err
	}
	select {
	case s.updating <- struct{}{}:
		defer func() { <-s.updating }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	h := a.services.apps.History(req.GetApp())
	known := h.Find(req.GetReleaseId())
	if busy, err := s.apps.restoring(req.GetApp()); known == nil && (busy != "" || err != nil) {
		if len(req.GetComponents()) > 0 { // the restore may undo the migrations that this deploy has run
			return nil, s.apps.checkNotRestoring(req.GetApp())
		}
		return &pb.StartReleaseResponse{Busy: busy}, err
	}
	if known != nil || req.GetRemoval() && len(h) == 0 {
		return &pb.StartReleaseResponse{Release: release.Shown(known)}, nil
	}
	if err := s.checkMigrationsKept(req); err != nil {
		return nil, err
	}
	if other := h.Active(); other != nil {
		// A request that can't succeed must not end a release. It gets its error when that has ended.
		switch next, err := a.requested(ctx, h, req); {
		case err != nil, next.GetCause() != 0, next.GetScaled() != "":
		case l.rollouts.controlOf(other).cramped.Load():
			if err := a.displace(l, h, next); err != nil {
				return nil, err
			}
		case !h.Repeats(next):
			l.rollouts.supersede(ctx, other, next)
		}
		return &pb.StartReleaseResponse{Busy: activity(other)}, nil
	}
	if busy := s.running.precede(ctx, req); busy != "" {
		return &pb.StartReleaseResponse{Busy: busy}, nil
	}
	next, err := a.requested(ctx, h, req)
	if err != nil {
		return nil, err
	}
	if busy := s.apps.occupied(h, next); busy != "" {
		return &pb.StartReleaseResponse{Busy: busy}, nil
	}
	if req.Restart != nil {
		return a.restart(l, h, next, req.GetRestart())
	}
	if next.GetCause() != 0 {
		h.Repeat(next, a.services.apps.Records, l.notary.Proven, false)
		return &pb.StartReleaseResponse{Release: release.Shown(next)}, l.rollouts.put(next)
	}
	staged, kept, err := s.apps.secretsFor(h, next, req.GetSecrets())
	if err != nil {
		return nil, err
	}
	if !h.PlanProven(next, a.services.apps.Records, l.notary.Proven) {
		err := a.keepProvenance(l, h.Current(), req.GetProvenance())
		return &pb.StartReleaseResponse{Release: release.Shown(h.Current()), Unchanged: true, KeptSecrets: kept}, err
	}
	if err := l.rollouts.fit(next); err != nil {
		return nil, l.placer.Unplaced(err)
	}
	// The token is held until the result is known, so that no other release gets the same number.
	return &pb.StartReleaseResponse{Release: release.Shown(next), KeptSecrets: kept}, l.rollouts.putWithSecrets(next, staged)
}

// restart stores the next release as a restart of a component, or of all for "".
func (a *appService) restart(l *Lead, h release.History, next *pb.Release, component string) (*pb.StartReleaseResponse, error) {
	if err := h.PlanRestart(next, component, a.services.apps.Records, l.notary.Proven); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if err := l.rollouts.fit(next); err != nil {
		return nil, l.placer.Unplaced(err)
	}
	return &pb.StartReleaseResponse{Release: release.Shown(next)}, l.rollouts.put(next)
}

// keepProvenance records the provenance of a deploy that has changed nothing else.
func (a *appService) keepProvenance(l *Lead, current *pb.Release, provenance *pb.Provenance) error {
	if current == nil || provenance == nil || proto.Equal(current.GetProvenance(), provenance) {
		return nil
	}
	current.Provenance = provenance
	return l.rollouts.put(current)
}

// informed returns the leadership once this leader knows all instances.
func (a *appService) informed(ctx context.Context) (*Lead, error) {
	l, err := a.services.cfg.Leading()
	if err != nil {
		return nil, err
	}
	if err := l.recovery.WaitRecovered(ctx); err != nil {
		return nil, err
	}
	if !l.recovery.KnowsEnough() {
		return nil, rpc.Errorf(rpc.NoLeader, "the new leader is still asking the nodes for their instances; try again")
	}
	return l, l.LeadsStill(ctx)
}

// requested returns the release that a request asks for, without its number and changes.
func (a *appService) requested(ctx context.Context, h release.History, req *pb.StartReleaseRequest) (*pb.Release, error) {
	next := &pb.Release{
		ReleaseId: req.GetReleaseId(), App: req.GetApp(), Components: req.GetComponents(), Removal: req.GetRemoval(),
		DeployedBy: userOf(ctx, req.GetDeployedBy()), StartedAt: timestamppb.Now(), State: pb.UpdateState_UPDATE_STATE_RUNNING,
		MigratedAfter: req.GetMigratedAfter(), RetriedAt: req.GetRetriedAt(), Provenance: req.GetProvenance(),
		ModuleNodeIds: slices.DeleteFunc(view.Unique(req.GetModuleNodeIds()), func(id string) bool {
			return !a.services.Orderable(id)
		}),
	}
	switch rollback, deploy := req.RollbackTo != nil, len(req.GetComponents()) > 0; {
	case !fact.ValidID(req.GetReleaseId()):
		return nil, rpc.Errorf(rpc.InvalidRequest, "release id %q is invalid: want a UUID in lower case", req.GetReleaseId())
	case rollback && deploy, req.GetRemoval() && (rollback || deploy):
		return nil, rpc.Errorf(rpc.InvalidRequest, "set only one of components, rollback_to and removal")
	case proto.Size(req.GetProvenance()) > maxProvenance:
		return nil, rpc.Errorf(rpc.InvalidRequest, "the bindings, routes and the name of the project exceed %d KiB", maxProvenance>>10)
	case req.GetScale() != nil:
		if rollback || deploy || req.GetRemoval() || req.GetPause() || req.GetResume() != "" || req.Restart != nil {
			return nil, rpc.Errorf(rpc.InvalidRequest, "set scale without another kind of release")
		}
		if err := scale(h, next, req.GetScale()); err != nil {
			return nil, err
		}
	case req.GetPause() || req.GetResume() != "" || req.Restart != nil:
		return next, setCause(h, req, next)
	case req.GetRemoval():
		return next, nil
	case rollback:
		number := req.GetRollbackTo()
		if number == 0 && (h.Active() != nil || len(h) > 0 && h[0].GetSupersededBy() == req.GetReleaseId()) {
			number = h.Current().GetNumber() // the release to take back is the one whose check fails
		}
		target, err := h.Target(number)
		if err != nil {
			return nil, rpc.Errorf(rpc.InvalidRequest, "%w; see `wasmatrix app releases %s`", err, req.GetApp())
		}
		if err := a.checkStored(ctx, h, target); err != nil {
			return nil, err
		}
		h.RollBack(next, target)
	}
	return next, a.complete(ctx, h, next, req.GetSecrets()...)
}

// scale makes the next release a copy of the current one, in which a component has another count.
func scale(h release.History, next *pb.Release, to *pb.Component) error {
	switch {
	case h.Current() == nil:
		return rpc.Errorf(rpc.AppNotFound, "no release of %q has succeeded; list apps with `wasmatrix app ls`", next.GetApp())
	case h.Paused():
		return rpc.Errorf(rpc.InvalidRequest, "%s", PausedAdvice(h[0]))
	}
	if err := h.Scale(next, to.GetName(), to.GetCount()); err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	return nil
}

// userOf returns the name of the caller's token, or else the name that the caller has given.
func userOf(ctx context.Context, given string) string {
	if caller, _ := rpc.CallerOf(ctx); caller.User != nil {
		return caller.User.GetName()
	}
	return fmt.Sprintf("%.*s", maxDeployer, cmp.Or(given, "somebody"))
}

// activity says who is changing an app.
func activity(r *pb.Release) string {
	if r.GetRemoval() {
		return fmt.Sprintf("%s is removing %s", r.GetDeployedBy(), r.GetApp())
	}
	if r.GetCause() == release.Restart {
		return fmt.Sprintf("%s is restarting %s", r.GetDeployedBy(), r.GetApp())
	}
	return fmt.Sprintf("%s is deploying release %d of %s", r.GetDeployedBy(), r.GetNumber(), r.GetApp())
}

// WaitRelease implements the RPC of that name.
func (a *appService) WaitRelease(ctx context.Context, req *pb.WaitReleaseRequest) (*pb.WaitReleaseResponse, error) {
	s := a.services
	l, err := s.cfg.Leading()
	if err != nil {
		return nil, err
	}
	for over := time.After(releaseWait); ; {
		changed := s.FSM.Changed()
		r := a.services.apps.History(req.GetApp()).Find(req.GetReleaseId())
		resp := &pb.WaitReleaseResponse{Release: release.Shown(r)}
		if !release.InProgress(r) {
			return resp, l.LeadsStill(ctx)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-over:
			if i, preparation := s.apps.preparing(ctx, s.apps.starting(r)); i != nil {
				spec := &pb.InstanceSpec{Name: i.GetSpec().GetName(), HttpCheck: i.GetSpec().GetHttpCheck()}
				resp.Starting = &pb.Instance{InstanceId: i.GetInstanceId(), NodeName: i.GetNodeName(), Spec: spec}
				resp.Preparation = preparation
			}
			resp.Awaited = s.apps.awaited(r, l.rollouts.awaits(r))
			return resp, nil
		}
	}
}

// ListApps implements the RPC of that name.
func (a *appService) ListApps(ctx context.Context, req *pb.ListAppsRequest) (*pb.ListAppsResponse, error) {
	s := a.services
	from, l, err := s.cfg.Source(ctx)
	if err != nil {
		return nil, err
	}
	if from.Copy != nil && (!s.Votes() || s.FSM.ClusterID() == "") {
		return nil, rpc.Errorf(rpc.NoLeader, "there is no leader, and node %s has no copy of the apps", s.SelfName)
	}
	resp := &pb.ListAppsResponse{Copy: from.Copy}
	for _, newest := range s.FSM.NewestReleases() {
		if req.GetName() != "" && req.GetName() != newest.GetApp() {
			continue
		}
		if req.GetBrief() {
			resp.Apps = append(resp.Apps, a.brief(newest))
			continue
		}
		h := a.services.apps.History(newest.GetApp())
		app := &pb.App{
			Name: newest.GetApp(), Current: h.Current().GetNumber(), Maintenance: routing.InMaintenance(s.FSM, newest.GetApp()),
			Components: release.Shown(cmp.Or(h.Current(), newest)).GetComponents(), Preview: s.FSM.Preview(newest.GetApp()),
		}
		for n, c := range app.GetComponents() {
			c.Running = countRunning(from, c.GetSpec().GetName())
			whole := cmp.Or(h.Current(), newest).GetComponents()[n] // with the values of its variables
			c.Completed = c.GetRunning() < c.GetCount() &&
				completedOf(whole, from.Ledger.List(c.GetSpec().GetName(), ""), s.FSM.Setting(raftfsm.SettingCompleted)) != ""
		}
		for _, r := range h {
			r.Components, r.Provenance = nil, nil
			app.Releases = append(app.Releases, release.Shown(r))
		}
		resp.Apps = append(resp.Apps, app)
	}
	if req.GetSafety() && !req.GetBrief() {
		a.assess(ctx, l, resp.GetApps())
	}
	return resp, nil
}

// brief describes an app by its current release. Each deploy asks for that of all apps, so it reads
// older releases only if the newest one has not succeeded.
func (a *appService) brief(newest *pb.Release) *pb.App {
	current := release.History{newest}.Current()
	if current == nil {
		current = a.services.apps.History(newest.GetApp()).Current()
	}
	r := release.Shown(cmp.Or(current, newest))
	app := &pb.App{Name: r.GetApp(), Current: current.GetNumber(), Components: r.GetComponents(), Releases: []*pb.Release{r}}
	r.Components, r.Changes, app.Preview = nil, nil, a.services.FSM.Preview(r.GetApp())
	return app
}

func countRunning(from *view.Source, name string) (running uint32) {
	for _, i := range from.Ledger.List(name, "") {
		if fact.ShownStatus(from.Shown(i)) == pb.InstanceStatus_INSTANCE_STATUS_RUNNING {
			running++
		}
	}
	return running
}

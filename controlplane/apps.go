package controlplane

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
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
)

// appService stores and lists the releases of apps. A releaser carries out each of them.
type appService struct {
	pb.UnimplementedAppServiceServer

	server *Server
}

// appIndex answers questions about apps from the metadata.
type appIndex struct {
	*base
}

func (x *appIndex) history(app string) release.History { return x.fsm.Releases(app) }

func (x *appIndex) records(name string) []*pb.Instance { return x.ledger.List(name, "") }

// owner returns the app that has a component with this name of instances, or "".
func (x *appIndex) owner(name string) string {
	if app, component, ok := strings.Cut(name, "."); ok && x.history(app).Has(component) {
		return app
	}
	return ""
}

// PlanRelease implements the RPC of that name.
func (a *appService) PlanRelease(ctx context.Context, req *pb.PlanReleaseRequest) (*pb.PlanReleaseResponse, error) {
	l, err := a.informed(ctx)
	if err != nil {
		return nil, err
	}
	next, h := &pb.Release{App: req.GetApp(), Components: req.GetComponents()}, a.server.apps.history(req.GetApp())
	if err := a.complete(h, next); err != nil {
		return nil, err
	}
	resp := &pb.PlanReleaseResponse{}
	if h.Plan(next, a.server.apps.records) {
		resp.Release = release.Shown(next)
		if err := a.fit(l, next); err != nil {
			resp.Misfit = err.Error()
		}
	}
	return resp, nil
}

// StartRelease implements the RPC of that name.
func (a *appService) StartRelease(ctx context.Context, req *pb.StartReleaseRequest) (*pb.StartReleaseResponse, error) {
	s := a.server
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
	h := a.server.apps.history(req.GetApp())
	if known := h.Find(req.GetReleaseId()); known != nil || req.GetRemoval() && len(h) == 0 {
		return &pb.StartReleaseResponse{Release: release.Shown(known)}, nil
	}
	if other := h.Active(); other != nil {
		return &pb.StartReleaseResponse{Busy: activity(other)}, nil
	}
	next, err := a.requested(ctx, h, req)
	if err != nil {
		return nil, err
	}
	for _, component := range h.Components(next) {
		if u := s.fsm.Update(fact.ComponentName(next.GetApp(), component)); u != nil && !updateEnded(u) {
			return &pb.StartReleaseResponse{Busy: u.GetName() + " is being updated"}, nil
		}
	}
	if !h.Plan(next, a.server.apps.records) {
		return &pb.StartReleaseResponse{Release: release.Shown(h.Current()), Unchanged: true}, nil
	}
	if err := a.fit(l, next); err != nil {
		return nil, l.placer.unplaced(err)
	}
	cmd, err := raftfsm.PutRelease(next)
	if err != nil {
		return nil, err
	}
	// The token is held until the result is known, so that no other release gets the same number.
	return &pb.StartReleaseResponse{Release: release.Shown(next)}, s.cluster.Apply(l.ctx, cmd)
}

// informed returns the leadership once this leader knows all instances.
func (a *appService) informed(ctx context.Context) (*lead, error) {
	l, err := a.server.leading()
	if err != nil {
		return nil, err
	}
	if err := l.recovery.waitRecovered(ctx); err != nil {
		return nil, err
	}
	if !l.recovery.knowsEnough() {
		return nil, rpc.Errorf(rpc.NoLeader, "the new leader is still asking the nodes for their instances; try again")
	}
	return l, l.leadsStill(ctx)
}

// requested returns the release that a request asks for, without its number and changes.
func (a *appService) requested(ctx context.Context, h release.History, req *pb.StartReleaseRequest) (*pb.Release, error) {
	next := &pb.Release{
		ReleaseId: req.GetReleaseId(), App: req.GetApp(), Components: req.GetComponents(), Removal: req.GetRemoval(),
		DeployedBy: fmt.Sprintf("%.*s", maxDeployer, cmp.Or(req.GetDeployedBy(), "somebody")),
		StartedAt:  timestamppb.Now(), State: pb.UpdateState_UPDATE_STATE_RUNNING,
		ModuleNodeIds: slices.DeleteFunc(uniqueStrings(req.GetModuleNodeIds()), func(id string) bool {
			return !a.server.orderable(id)
		}),
	}
	if caller, _ := rpc.CallerOf(ctx); caller.User != nil {
		next.DeployedBy = caller.User.GetName()
	}
	switch rollback, deploy := req.RollbackTo != nil, len(req.GetComponents()) > 0; {
	case !fact.ValidID(req.GetReleaseId()):
		return nil, rpc.Errorf(rpc.InvalidRequest, "release id %q is invalid: want a UUID in lower case", req.GetReleaseId())
	case rollback && deploy, req.GetRemoval() && (rollback || deploy):
		return nil, rpc.Errorf(rpc.InvalidRequest, "set only one of components, rollback_to and removal")
	case req.GetRemoval():
		return next, nil
	case rollback:
		target, err := h.Target(req.GetRollbackTo())
		if err != nil {
			return nil, rpc.Errorf(rpc.InvalidRequest, "%w; see `wasmatrix app releases %s`", err, req.GetApp())
		}
		if err := a.checkStored(ctx, h, target); err != nil {
			return nil, err
		}
		next.Components, next.RollbackTo = target.GetComponents(), target.GetNumber()
	}
	return next, a.complete(h, next)
}

// activity says who is changing an app.
func activity(r *pb.Release) string {
	if r.GetRemoval() {
		return fmt.Sprintf("%s is removing %s", r.GetDeployedBy(), r.GetApp())
	}
	return fmt.Sprintf("%s is deploying release %d of %s", r.GetDeployedBy(), r.GetNumber(), r.GetApp())
}

// releasing returns the release in progress that changes the instances with a name, or nil.
func (x *appIndex) releasing(name string) *pb.Release {
	app, component, _ := strings.Cut(name, ".")
	r := x.history(app).Active()
	if slices.ContainsFunc(r.GetChanges(), func(c *pb.Change) bool { return c.GetComponent() == component }) {
		return r
	}
	return nil
}

// WaitRelease implements the RPC of that name.
func (a *appService) WaitRelease(ctx context.Context, req *pb.WaitReleaseRequest) (*pb.WaitReleaseResponse, error) {
	s := a.server
	l, err := s.leading()
	if err != nil {
		return nil, err
	}
	for over := time.After(releaseWait); ; {
		changed := s.fsm.Changed()
		r := a.server.apps.history(req.GetApp()).Find(req.GetReleaseId())
		resp := &pb.WaitReleaseResponse{Release: release.Shown(r)}
		if !release.InProgress(r) {
			return resp, l.leadsStill(ctx)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-over:
			if i, preparation := s.apps.preparing(ctx, r); i != nil {
				spec := &pb.InstanceSpec{Name: i.GetSpec().GetName(), HttpCheck: i.GetSpec().GetHttpCheck()}
				resp.Starting = &pb.Instance{InstanceId: i.GetInstanceId(), NodeName: i.GetNodeName(), Spec: spec}
				resp.Preparation = preparation
			}
			return resp, nil
		}
	}
}

// preparing returns a new instance of a release that its node is fetching, compiling or checking.
func (x *appIndex) preparing(ctx context.Context, r *pb.Release) (*pb.Instance, *pb.Preparation) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for _, g := range release.Goals(r) {
		for _, i := range rollout.Reach(g, x.records(g.Name)).Starting {
			if _, preparation := x.now(ctx, i); preparation != nil {
				return i, preparation
			}
		}
	}
	return nil, nil
}

// ListApps implements the RPC of that name.
func (a *appService) ListApps(ctx context.Context, req *pb.ListAppsRequest) (*pb.ListAppsResponse, error) {
	s := a.server
	from, err := s.source(ctx)
	if err != nil {
		return nil, err
	}
	if from.copy != nil && (!s.votes() || s.fsm.ClusterID() == "") {
		return nil, rpc.Errorf(rpc.NoLeader, "there is no leader, and node %s has no copy of the apps", s.cfg.NodeName)
	}
	resp := &pb.ListAppsResponse{Copy: from.copy}
	for _, newest := range s.fsm.NewestReleases() {
		if req.GetName() != "" && req.GetName() != newest.GetApp() {
			continue
		}
		h := a.server.apps.history(newest.GetApp())
		app := &pb.App{
			Name: newest.GetApp(), Current: h.Current().GetNumber(),
			Components: release.Shown(cmp.Or(h.Current(), newest)).GetComponents(),
		}
		for _, c := range app.GetComponents() {
			c.Running = countRunning(from, c.GetSpec().GetName())
		}
		for _, r := range h {
			r.Components = nil
			app.Releases = append(app.Releases, release.Shown(r))
		}
		resp.Apps = append(resp.Apps, app)
	}
	return resp, nil
}

func countRunning(from *source, name string) (running uint32) {
	for _, i := range from.ledger.List(name, "") {
		if fact.ShownStatus(from.shown(i)) == pb.InstanceStatus_INSTANCE_STATUS_RUNNING {
			running++
		}
	}
	return running
}

// stored returns the hashes of the modules and files that are kept for releases, each with one of
// these releases, such as "release 3 of shop".
func (x *appIndex) stored() map[string]string {
	all := map[string]string{}
	for _, newest := range x.fsm.NewestReleases() {
		for hash, number := range x.history(newest.GetApp()).Stored() {
			all[hash] = fmt.Sprintf("release %d of %s", number, newest.GetApp())
		}
	}
	return all
}

package apps

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/providers"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// updateLook is the longest pause before a caller looks at the instances again.
	updateLook = 250 * time.Millisecond
	// answerBefore is how long before the end of a call its answer is sent.
	answerBefore = 500 * time.Millisecond
)

// Update replaces the instances with a name.
func (l *Lead) Update(ctx context.Context, req *pb.UpdateInstancesRequest) (*pb.UpdateInstancesResponse, error) {
	s := l.services
	ctx, cancel := l.WhileLeading(ctx)
	defer cancel()
	if err := l.recovery.WaitRecovered(ctx); err != nil {
		return nil, err
	}
	u, err := l.updater.beginUpdate(ctx, req.GetUpdate())
	if err != nil {
		return nil, err
	}
	if u != nil {
		if u, err = l.updater.awaitUpdate(ctx, u); err != nil {
			return nil, err
		}
	}
	resp := &pb.UpdateInstancesResponse{Update: u}
	name := req.GetUpdate().GetName()
	for look := view.FirstLook; ; look = min(look+view.FirstLook, updateLook) {
		newest, finishing := rollout.Newest(s.Ledger.List(name, ""))
		resp.Instances, resp.Finishing = newest, uint32(finishing)
		if deadline, some := ctx.Deadline(); finishing == 0 || some && time.Until(deadline) < answerBefore {
			break
		}
		if !retry.Pause(ctx, look) {
			return nil, l.StillUpdating(name)
		}
	}
	view.Durable(s.Local, s.SelfID, resp.GetInstances())
	return resp, l.LeadsStill(ctx)
}

// updater checks and stores updates. Package deployer carries them out.
type updater struct {
	term      *leadership.Term
	cluster   view.Cluster
	fsm       *raftfsm.FSM
	ledger    *ledger.Ledger
	updating  chan struct{}
	apps      *Index
	notary    *leadership.Notary
	providers *providers.Keeper
}

// beginUpdate stores an update, unless it is known already. It returns nil if there is nothing to
// change.
func (up *updater) beginUpdate(ctx context.Context, asked *pb.Update) (*pb.Update, error) {
	u := proto.CloneOf(asked)
	fields := u.GetFields().GetPaths()
	if err := rollout.CheckFields(fields); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	switch {
	case !fact.ValidID(u.GetUpdateId()):
		return nil, rpc.Errorf(rpc.InvalidRequest, "update id %q is invalid: want a UUID in lower case", u.GetUpdateId())
	case u.GetRollback() && (len(fields) > 0 || u.GetCount() > 0):
		return nil, rpc.Errorf(rpc.InvalidRequest, "a rollback can't change other settings")
	case slices.Contains(fields, "grants"):
		if err := up.providers.ReadyGrants(ctx, u.GetSpec(), true); err != nil {
			return nil, err
		}
	}
	select {
	case up.updating <- struct{}{}:
		defer func() { <-up.updating }()
	case <-ctx.Done():
		return nil, up.term.StillUpdating(u.GetName())
	}
	switch known := up.fsm.Update(u.GetName()); {
	case known.GetUpdateId() == u.GetUpdateId():
		return known, nil
	case known != nil && !instances.UpdateEnded(known):
		return nil, rpc.Errorf(rpc.InvalidRequest, "%q has been updated by somebody else since %s; try again when that has finished",
			u.GetName(), known.GetStartedAt().AsTime().Format(time.TimeOnly))
	}
	if r := up.apps.releasing(u.GetName()); r != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s; try again when that has finished", activity(r))
	}
	for _, i := range up.ledger.ActingFor(u.GetName()) {
		if view.Live(i) && fact.PausesProcess(i.GetSpec()) {
			return nil, rpc.Errorf(rpc.InvalidRequest, "%s has the volume of %s; try again when that has ended", i.GetSpec().GetName(),
				u.GetName())
		}
	}
	named := up.ledger.List(u.GetName(), "")
	switch newest, _ := rollout.Newest(named); {
	case len(newest) == 0:
		return nil, rpc.Errorf(rpc.InstanceNotFound, "no instance with the name %q runs; start one with `wasmatrix run --name %s`",
			u.GetName(), u.GetName())
	case len(newest) > 1 && fact.WritesAlone(newest[0].GetSpec()):
		return nil, rpc.Errorf(rpc.InvalidRequest, "the copies of %s share their data, so only a release replaces them in order; "+
			"use `wasmatrix deploy` or `wasmatrix app scale`", u.GetName())
	}
	plan := rollout.Next(u, named)
	for _, start := range plan.Starts {
		if err := checkOneSchedule(u, start.Spec, named); err != nil {
			return nil, err
		}
		if err := up.apps.checkPreviewUpdate(start.Spec); err != nil {
			return nil, err
		}
		if err := up.notary.CheckSources(start.Spec, start.Sources); err != nil {
			return nil, err
		}
		if err := fact.ValidateSpec(fact.WithDefaults(start.Spec)); err != nil {
			return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
		}
	}
	if len(plan.Starts) == 0 && len(plan.Surplus) == 0 {
		if u.GetRollback() {
			return nil, rpc.Errorf(rpc.InvalidRequest, "%s was not updated, so there is nothing to return to", u.GetName())
		}
		return nil, nil
	}
	u.StartedAt, u.State = timestamppb.Now(), pb.UpdateState_UPDATE_STATE_RUNNING
	cmd, err := raftfsm.PutUpdate(u)
	if err != nil {
		return nil, err
	}
	return u, up.cluster.Apply(ctx, cmd)
}

// awaitUpdate waits until an update has ended.
func (up *updater) awaitUpdate(ctx context.Context, u *pb.Update) (*pb.Update, error) {
	for {
		changed := up.fsm.Changed()
		now := up.fsm.Update(u.GetName())
		if now.GetUpdateId() != u.GetUpdateId() {
			return nil, rpc.Errorf(rpc.InvalidRequest, "%q was updated again by somebody else; see `wasmatrix ps --name %s`",
				u.GetName(), u.GetName())
		}
		if instances.UpdateEnded(now) {
			return now, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, up.term.StillUpdating(u.GetName())
		}
	}
}

// checkOneSchedule returns an error if an update would make several instances follow a schedule:
// each of them would run at each time. next is the spec of an instance that it starts.
func checkOneSchedule(u *pb.Update, next *pb.InstanceSpec, named []*pb.Instance) error {
	if !fact.HasSchedule(next) || fact.HasSchedule(next.GetPrevious()) {
		return nil
	}
	newest, _ := rollout.Newest(named)
	if count := cmp.Or(int(u.GetCount()), len(newest)); count > 1 {
		return rpc.Errorf(rpc.InvalidRequest, "%q would have %d instances, but a schedule runs one guest at a time; use --count 1",
			u.GetName(), count)
	}
	return nil
}

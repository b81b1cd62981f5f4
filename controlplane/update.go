package controlplane

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// The leader carries out updates. Package rollout decides what to do next, from the update in the
// metadata and the records of the instances. replace.go then stops what was replaced.

const (
	// updateAtOnce limits how many instances of an update start in parallel.
	updateAtOnce = 64
	// updatePatience is how long an update goes on without progress, for example while a node can't be
	// reached.
	updatePatience = time.Minute
	// unseenWithin is how long a new leader waits for nodes that don't answer, for example after a
	// power failure of all hosts. Their instances would miss the update.
	unseenWithin = 30 * time.Second
	// The shortest and the longest pause before an update looks at its instances again.
	firstLook, updateLook = 10 * time.Millisecond, 250 * time.Millisecond
	// answerBefore is how long before the end of a call its answer is sent.
	answerBefore = 500 * time.Millisecond
	// keepUpdates is how long the result of an update is known, so that callers who repeat their
	// request learn it.
	keepUpdates = time.Hour
)

// UpdateInstances replaces the instances with a name.
func (s *Server) UpdateInstances(ctx context.Context, req *pb.UpdateInstancesRequest) (*pb.UpdateInstancesResponse, error) {
	l, err := s.leading()
	if err != nil {
		return nil, err
	}
	ctx, cancel := l.whileLeading(ctx)
	defer cancel()
	if err := l.recovery.waitRecovered(ctx); err != nil {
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
	for look := firstLook; ; look = min(look+firstLook, updateLook) {
		newest, finishing := rollout.Newest(s.ledger.List(name, ""))
		resp.Instances, resp.Finishing = newest, uint32(finishing)
		if deadline, some := ctx.Deadline(); finishing == 0 || some && time.Until(deadline) < answerBefore {
			break
		}
		if pause(ctx, look); ctx.Err() != nil {
			return nil, l.stillUpdating(name)
		}
	}
	s.durable(resp.GetInstances())
	return resp, l.leadsStill(ctx)
}

// updater carries out the updates in the metadata.
type updater struct {
	*term

	apps      *appIndex
	providers *providerKeeper
	recovery  *recovery
	starter   *starter
	stopper   *stopper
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
		if err := up.providers.readyGrants(ctx, u.GetSpec(), true); err != nil {
			return nil, err
		}
	}
	select {
	case up.updating <- struct{}{}:
		defer func() { <-up.updating }()
	case <-ctx.Done():
		return nil, up.stillUpdating(u.GetName())
	}
	switch known := up.fsm.Update(u.GetName()); {
	case known.GetUpdateId() == u.GetUpdateId():
		return known, nil
	case known != nil && !updateEnded(known):
		return nil, rpc.Errorf(rpc.InvalidRequest, "%q has been updated by somebody else since %s; try again when that has finished",
			u.GetName(), known.GetStartedAt().AsTime().Format(time.TimeOnly))
	}
	if r := up.apps.releasing(u.GetName()); r != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s; try again when that has finished", activity(r))
	}
	named := up.ledger.List(u.GetName(), "")
	if newest, _ := rollout.Newest(named); len(newest) == 0 {
		return nil, rpc.Errorf(rpc.InstanceNotFound, "no instance with the name %q runs; start one with `wasmatrix run --name %s`",
			u.GetName(), u.GetName())
	}
	plan := rollout.Next(u, named)
	for _, start := range plan.Starts {
		if err := checkOneSchedule(u, start.Spec, named); err != nil {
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
	return u, up.storeUpdate(ctx, u)
}

func updateEnded(u *pb.Update) bool {
	return u.GetState() == pb.UpdateState_UPDATE_STATE_SUCCEEDED || u.GetState() == pb.UpdateState_UPDATE_STATE_FAILED
}

func (up *updater) storeUpdate(ctx context.Context, u *pb.Update) error {
	cmd, err := raftfsm.PutUpdate(u)
	if err != nil {
		return err
	}
	return up.cluster.Apply(ctx, cmd)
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
		if updateEnded(now) {
			return now, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, up.stillUpdating(u.GetName())
		}
	}
}

// stillUpdating returns the error for a caller who stops waiting, or whose leader was replaced.
func (t *term) stillUpdating(name string) error {
	if t.ctx.Err() != nil {
		return t.notLeading() // with the same id, the next leader finds the update
	}
	return rpc.Errorf(rpc.Timeout, "%q is still being updated; the cluster goes on with that", name)
}

// carryOutUpdates carries out the updates in the metadata while this node leads.
func (up *updater) carryOutUpdates() {
	if up.recovery.waitRecovered(up.ctx) != nil { // before that, instances may be missing
		return
	}
	var work sync.WaitGroup
	defer work.Wait()
	begun := map[string]bool{} // ids of updates
	for {
		changed := up.fsm.Changed()
		for _, u := range up.fsm.Updates() {
			switch {
			case updateEnded(u):
				if time.Since(u.GetEndedAt().AsTime()) > keepUpdates {
					_ = up.cluster.Apply(up.ctx, raftfsm.DropUpdate(u.GetName())) // tried again with the next change
				}
			case !begun[u.GetUpdateId()]:
				begun[u.GetUpdateId()] = true
				work.Go(func() { up.carryOutUpdate(u) })
			}
		}
		select {
		case <-changed:
		case <-up.ctx.Done():
			return
		}
	}
}

// carryOutUpdate finishes an update, or undoes it if a new instance fails. If the leadership ends
// before that, the next leader continues.
func (up *updater) carryOutUpdate(u *pb.Update) {
	log := up.cfg.Log.With("name", u.GetName(), "update_id", u.GetUpdateId())
	log.Info("updating instances")
	if u.GetState() == pb.UpdateState_UPDATE_STATE_RUNNING {
		failure := up.replaceAll(u)
		if up.ctx.Err() != nil {
			return
		}
		if failure == nil {
			u.State = pb.UpdateState_UPDATE_STATE_SUCCEEDED
			up.endUpdate(u)
			log.Info("updated instances")
			return
		}
		u.State = pb.UpdateState_UPDATE_STATE_UNDOING
		u.ErrorCode, u.Error, u.FailedInstanceId = failure.GetErrorCode(), failure.GetMessage(), failure.GetInstanceId()
		log.Warn("an update failed; undoing it", "instance_id", u.GetFailedInstanceId(), "err", u.GetError())
		up.keepStoring(u)
	}
	if left := up.undo(u); left > 0 {
		u.Error += fmt.Sprintf("; %d instances could not return to what ran before, and keep running as they are", left)
	}
	if up.ctx.Err() != nil {
		return
	}
	u.State = pb.UpdateState_UPDATE_STATE_FAILED
	up.endUpdate(u)
}

// endUpdate stores the result of an update, without the settings, which may contain secrets.
func (up *updater) endUpdate(u *pb.Update) {
	u.EndedAt, u.Spec = timestamppb.Now(), nil
	up.keepStoring(u)
}

// keepStoring stores an update, and tries again until that works or the leadership ends.
func (up *updater) keepStoring(u *pb.Update) {
	for up.ctx.Err() == nil {
		err := up.storeUpdate(up.ctx, u)
		if err == nil {
			return
		}
		up.cfg.Log.Warn("could not store the state of an update; retrying", "name", u.GetName(), "err", err)
		pause(up.ctx, time.Second)
	}
}

// replaceAll replaces the instances of an update. It returns a failure if a new one doesn't start,
// or ends too early. All new instances start at the same time. If the cluster lacks capacity for
// that, the rest starts when the first old ones have ended.
func (up *updater) replaceAll(u *pb.Update) *pb.StartFailure {
	progress, before, answered := time.Now(), 0, false
	for look := firstLook; up.recovery.mayDecide(); look = min(look+firstLook, updateLook) {
		named := up.ledger.List(u.GetName(), "")
		plan := rollout.Next(u, named)
		if i := plan.Failed; i != nil {
			return &pb.StartFailure{InstanceId: i.GetInstanceId(), ErrorCode: string(rpc.InvalidRequest),
				Message: "the new instance ended: " + cmp.Or(i.GetLastError(), "it was stopped")}
		}
		unproven, finishing := rollout.Unproven(u, named)
		if len(plan.Starts) == 0 && unproven == 0 {
			return up.stopSurplus(plan.Surplus)
		}
		if left := 2*len(plan.Starts) + unproven; left != before {
			progress, before, look = time.Now(), left, firstLook
		}
		if len(plan.Starts) > 0 && unproven == 0 { // nothing has been replaced yet
			answered = up.canAnswer(named)
		}
		for _, start := range plan.Starts {
			start.Spec.TryFirst = answered && fact.ServesHTTP(start.Spec) && len(start.Spec.GetReplaces()) > 0
		}
		failure, failed := up.startAll(up.ctx, plan.Starts, u.GetModuleNodeIds())
		someWillEnd := failed < len(plan.Starts) || unproven+finishing > 0
		full := failure.GetErrorCode() == string(rpc.ResourceExhausted) && someWillEnd
		switch {
		case failure != nil && !full && !rpc.Retryable(rpc.Errorf(rpc.Code(failure.GetErrorCode()), "")):
			return failure
		case time.Since(progress) > updatePatience && failure != nil:
			return failure
		case time.Since(progress) > updatePatience:
			return &pb.StartFailure{ErrorCode: string(rpc.Timeout),
				Message: fmt.Sprintf("%d new instances did not run within %s", unproven, updatePatience)}
		}
		pause(up.ctx, look)
	}
	return nil
}

// canAnswer reports whether an instance can answer a GET request for its route. If the old version
// can't, the new one needn't, either: it may only expect other requests.
func (up *updater) canAnswer(named []*pb.Instance) bool {
	n := slices.IndexFunc(named, func(i *pb.Instance) bool {
		return fact.ServesHTTP(i.GetSpec()) && i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING
	})
	if n < 0 {
		return false
	}
	m, _ := up.member(named[n].GetNodeId())
	agent, err := up.agent(m)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(up.ctx, callTimeout)
	defer cancel()
	resp, err := agent.TryInstance(ctx, &pb.TryInstanceRequest{InstanceId: named[n].GetInstanceId()})
	return err == nil && resp.GetAnswers() // otherwise its version may be too old
}

// startAll starts instances, and waits for them. It returns the failure that says most, if any, and
// how many instances failed. holders are nodes that are known to have their modules.
func (up *updater) startAll(ctx context.Context, starts []rollout.Start, holders []string) (worst *pb.StartFailure, failed int) {
	var (
		g        errgroup.Group
		mu       sync.Mutex // guards failures
		failures []*pb.StartFailure
	)
	g.SetLimit(updateAtOnce)
	for _, start := range starts {
		g.Go(func() error {
			if failure := up.startOne(ctx, start, holders); failure != nil {
				mu.Lock()
				defer mu.Unlock()
				failures = append(failures, failure)
			}
			return nil
		})
	}
	_ = g.Wait() // errors are in failures
	if len(failures) == 0 {
		return nil, 0
	}
	worst = slices.MinFunc(failures, func(a, b *pb.StartFailure) int { return cmp.Compare(helpful(a), helpful(b)) })
	return worst, len(failures)
}

// helpful orders failures: those that another attempt can't help come first.
func helpful(f *pb.StartFailure) int {
	switch {
	case f.GetErrorCode() == string(rpc.ResourceExhausted):
		return 2
	case rpc.Retryable(rpc.Errorf(rpc.Code(f.GetErrorCode()), "")):
		return 3
	}
	return 1
}

// startOne starts an instance. It waits for as long as a node fetches and compiles its module.
func (up *updater) startOne(ctx context.Context, start rollout.Start, holders []string) *pb.StartFailure {
	for {
		attempt, cancel := context.WithTimeout(ctx, relocateTimeout)
		resp, err := up.starter.start(attempt,
			&pb.StartInstanceRequest{Spec: start.Spec, InstanceIds: []string{start.ID}, ModuleNodeIds: holders})
		cancel()
		switch {
		case err == nil && len(resp.GetFailures()) > 0:
			err = rpc.Errorf(rpc.Code(resp.GetFailures()[0].GetErrorCode()), "%s", resp.GetFailures()[0].GetMessage())
		case err == nil:
			return nil
		}
		e := rpc.FromError(err)
		if i := up.ledger.Get(start.ID); e.Code == rpc.Timeout && i != nil && ctx.Err() == nil {
			if _, preparation := up.now(ctx, i); preparation != nil {
				continue // the same id finds what this call has begun
			}
		}
		return &pb.StartFailure{InstanceId: start.ID, ErrorCode: string(e.Code), Message: e.Message}
	}
}

// stopSurplus stops instances, because fewer are wanted.
func (up *updater) stopSurplus(surplus []*pb.Instance) *pb.StartFailure {
	if len(surplus) == 0 {
		return nil
	}
	refs := make([]string, 0, len(surplus))
	for _, i := range surplus {
		refs = append(refs, i.GetInstanceId())
	}
	if _, err := up.stopper.stop(up.ctx, &pb.StopInstanceRequest{Refs: refs}); err != nil {
		e := rpc.FromError(err)
		return &pb.StartFailure{ErrorCode: string(e.Code), Message: e.Message}
	}
	return nil
}

// undo returns to what ran before an update. It returns how many instances that was not possible
// for.
func (up *updater) undo(u *pb.Update) (left int) {
	for began := time.Now(); up.recovery.mayDecide(); pause(up.ctx, updateLook) {
		starts, stops := rollout.Undo(u, up.ledger.List(u.GetName(), ""))
		if left = len(starts) + len(stops); left == 0 || time.Since(began) > updatePatience {
			break
		}
		if failure, _ := up.startAll(up.ctx, starts, nil); failure != nil {
			up.cfg.Log.Warn("could not start what ran before an update; retrying", "name", u.GetName(),
				"instance_id", failure.GetInstanceId(), "err", failure.GetMessage())
		}
		up.withdraw(stops)
	}
	return left
}

// withdraw stops new instances whose predecessors still run, and take over again. Those whose
// predecessors are just being stopped wait for the next round.
func (up *updater) withdraw(stops []*pb.Instance) {
	up.plans.StopsBegan(stops)
	defer up.plans.StopsEnded(stops)
	for _, i := range stops {
		if up.waitStarted(up.ctx, i.GetInstanceId()) != nil { // the leadership has ended
			return
		}
	}
	stops = slices.DeleteFunc(slices.Clone(stops), func(i *pb.Instance) bool {
		return slices.ContainsFunc(i.GetSpec().GetReplaces(), up.plans.Stopping)
	})
	if len(stops) == 0 {
		return
	}
	if err := up.stopper.stopNow(up.ctx, stops, requestsWithin); err != nil {
		up.cfg.Log.Warn("could not stop the new instances of an update; retrying", "instances", len(stops), "err", err)
	}
}

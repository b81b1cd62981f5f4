package controlplane

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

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

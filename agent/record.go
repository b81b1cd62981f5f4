package agent

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// maxErrorText limits the error text in a record, in bytes. A report may have thousands of records.
const maxErrorText = 1 << 10

// Types of the events that an agent records.
const (
	eventStarted   = "instance.started"
	eventStopped   = "instance.stopped"
	eventCrashed   = "instance.crashed"
	eventRestarted = "instance.restarted"
	eventRunFailed = "instance.run_failed"
	eventSkipped   = "instance.run_skipped"
	eventAlarm     = "instance.alarm_failed"
	eventGranted   = "capability.granted"
	eventRevoked   = "capability.revoked"
	eventDenied    = "capability.denied"

	eventRenewed       = "instance.secrets_renewed"
	eventRenewalFailed = "instance.secrets_failed"
)

// acceptLocked returns the first record of a newly accepted instance.
func (a *Agent) acceptLocked(spec *pb.InstanceSpec, order *pb.StartOrder) *pb.Instance {
	now := timestamppb.Now()
	rec := &pb.Instance{
		InstanceId: order.GetInstanceId(),
		Spec:       spec,
		NodeId:     a.cfg.NodeID,
		NodeName:   a.cfg.NodeName,
		Status:     pb.InstanceStatus_INSTANCE_STATUS_STARTING,
		Durability: pb.Durability_DURABILITY_LOCAL,
		CreatedAt:  now,
		PlacedAt:   now,
		Generation: order.GetGeneration(),
		NodeEpoch:  a.epoch,
		Revision:   1,
		Grants:     spec.GetGrants(),

		ScheduledRuns: order.GetInheritedRuns(),
		Proof:         order.GetProof(),
	}
	if from := order.GetMovedFrom(); from != nil {
		rec.Grants, rec.Usage = from.GetGrants(), fact.AtRest(from.GetUsage())
		rec.Restarts, rec.ScheduledRuns = from.GetRestarts(), cmp.Or(earlierRuns(spec, from), rec.GetScheduledRuns())
		rec.LastError, rec.StartedAt = clip(from.GetLastError()), from.GetStartedAt()
		if from.GetNodeId() == "" { // an orderly move ends a row of losses
			rec.LostNodeIds = from.GetLostNodeIds()
		}
		if from.GetCreatedAt() != nil {
			rec.CreatedAt = from.GetCreatedAt()
		}
	}
	return rec
}

// revise returns a copy of a published record, with the next revision. The copy shares the parts
// that never change, above all the spec: 10,000 instances may have the same one.
func revise(rec *pb.Instance) *pb.Instance {
	return &pb.Instance{
		InstanceId: rec.InstanceId,
		Spec:       rec.Spec,
		NodeId:     rec.NodeId,
		NodeName:   rec.NodeName,
		Status:     rec.Status,
		Durability: rec.Durability,
		CreatedAt:  rec.CreatedAt,
		PlacedAt:   rec.PlacedAt,
		StartedAt:  rec.StartedAt,
		FinishedAt: rec.FinishedAt,
		RestartAt:  rec.RestartAt,
		Restarts:   rec.Restarts,
		Generation: rec.Generation,
		NodeEpoch:  rec.NodeEpoch,
		ExitCode:   rec.ExitCode,
		LastError:  rec.LastError,
		Grants:     rec.Grants,
		Usage:      rec.Usage,
		StartError: rec.StartError,
		Revision:   rec.Revision + 1,

		NotRestored: rec.NotRestored,
		NotWarm:     rec.NotWarm,
		SilentFor:   rec.SilentFor,
		ReadyNodes:  rec.ReadyNodes,

		ScheduledRuns: rec.ScheduledRuns,
		SecretState:   rec.SecretState,
		Proof:         rec.Proof,
		LostNodeIds:   rec.LostNodeIds,
	}
}

// running returns the record of an instance whose guest has just started.
func running(rec *pb.Instance, restarts uint32) *pb.Instance {
	rec = revise(rec)
	rec.Restarts = restarts
	rec.Status = pb.InstanceStatus_INSTANCE_STATUS_RUNNING
	rec.StartedAt = timestamppb.Now()
	rec.FinishedAt, rec.RestartAt, rec.ExitCode = nil, nil, nil
	return rec
}

// stopped returns the record of an instance that was stopped by request.
func stopped(rec *pb.Instance) *pb.Instance {
	rec = revise(rec)
	rec.Status = pb.InstanceStatus_INSTANCE_STATUS_STOPPED
	rec.FinishedAt, rec.RestartAt = timestamppb.Now(), nil
	return rec
}

// leftBehind returns the record of an instance that ended because its node leaves or the agent
// ends. Nobody asked for that, so the instance runs again when the node is back, unless its policy
// is never.
func leftBehind(stopped *pb.Instance) *pb.Instance {
	if stopped.GetSpec().GetRestartPolicy().GetPolicyType() == pb.PolicyType_POLICY_TYPE_NEVER {
		stopped.LastError = errLeaving.Error()
		return stopped
	}
	stopped.Status = pb.InstanceStatus_INSTANCE_STATUS_RESTARTING
	stopped.LastError = awaitsNode
	return stopped
}

// awaitsNode is the last error of a record from [leftBehind]. Journals of earlier versions have the
// same text.
var awaitsNode = errLeaving.Error() + "; it will run again when the node is back"

// wasLeftBehind reports whether the instance has not run since its node shut down cleanly.
func wasLeftBehind(rec *pb.Instance) bool {
	return rec.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RESTARTING && rec.GetLastError() == awaitsNode
}

// ended returns the record of an instance that ended by itself, with the decision of its restart
// policy.
func ended(rec *pb.Instance, restarts uint32, e end, v verdict) *pb.Instance {
	rec = revise(rec)
	rec.Restarts = restarts
	rec.FinishedAt, rec.RestartAt = timestamppb.Now(), nil
	rec.ExitCode = e.exitCode()
	if e.failed() {
		rec.LastError = e.why
	}
	switch {
	case v.restart:
		rec.Status = pb.InstanceStatus_INSTANCE_STATUS_RESTARTING
		rec.RestartAt = timestamppb.New(time.Now().Add(v.after))
	case e.failed():
		rec.Status = pb.InstanceStatus_INSTANCE_STATUS_CRASHED
		if v.exhausted {
			rec.LastError = fmt.Sprintf("%s; given up after %d restarts in a row", e.why, v.retries)
		}
	default:
		rec.Status = pb.InstanceStatus_INSTANCE_STATUS_STOPPED
	}
	return rec
}

// notStarted returns the record of an instance that could not be started.
func notStarted(rec *pb.Instance, failure *rpc.Error) *pb.Instance {
	rec = revise(rec)
	rec.Status = pb.InstanceStatus_INSTANCE_STATUS_CRASHED
	rec.FinishedAt = timestamppb.Now()
	rec.StartError, rec.LastError = string(failure.Code), clip(failure.Message)
	return rec
}

// details returns the event details about the end of a run.
func (e end) details(rec *pb.Instance, v verdict) map[string]string {
	d := map[string]string{}
	if e.exited {
		d["exit_code"] = strconv.Itoa(int(e.code))
	}
	if e.failed() {
		d["error"] = e.why
	}
	if v.restart {
		d["backoff"] = v.after.Round(time.Millisecond).String()
	}
	if rec.GetRestarts() > 0 {
		d["restarts"] = strconv.FormatUint(uint64(rec.GetRestarts()), 10)
	}
	return d
}

// latest holds the newest record of one instance.
type latest = atomic.Pointer[pb.Instance]

// clip makes a text from a guest fit for a record: valid UTF-8, which gRPC requires, and not too
// long.
func clip(text string) string {
	text = strings.ToValidUTF8(text, "\uFFFD")
	if len(text) <= maxErrorText {
		return text
	}
	cut := maxErrorText
	for cut > 0 && text[cut]&0xC0 == 0x80 { // don't split a rune
		cut--
	}
	return text[:cut] + "…"
}

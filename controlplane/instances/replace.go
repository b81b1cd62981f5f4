package instances

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// An update starts a new instance for each old one, and the record of the new one names the old
// one. Any leader can finish an update from these records, whoever began it: once the new instance
// runs, all nodes send their requests to it, and the leader stops the old one, wherever that is. If
// the new instance doesn't start, the old one keeps running.

const (
	// routedWithin is how long a replaced instance keeps running for nodes that don't take the new
	// routes. A node that can't be reached is declared dead sooner.
	routedWithin = 10 * time.Second
	// RequestsWithin is how long the requests of replaced and moved instances may take to finish.
	RequestsWithin = 30 * time.Second
)

// Replacer stops the instances that others have replaced.
type Replacer struct {
	term     *leadership.Term
	nodes    *view.Directory
	ledger   *ledger.Ledger
	plans    *ledger.Term
	log      *slog.Logger
	orders   *orders
	recovery *leadership.Recovery
	router   *routing.Router
	stopper  *Stopper
}

// FinishUpdates stops the instances that others have replaced, and those that failed to replace
// others, in the background.
func (rp *Replacer) FinishUpdates(work *sync.WaitGroup) {
	replaced, stops := rp.plans.DecideUpdates(rp.recovery.AnyUnseen(), time.Now())
	others := slices.DeleteFunc(slices.Clone(replaced), rests)
	resting := slices.DeleteFunc(replaced, func(r ledger.Replacement) bool { return !rests(r) })
	rp.beginFinish(work, resting, nil, 0)
	rp.beginFinish(work, others, stops, ledger.ProvenAfter)
}

// rests reports whether the old instance is stopped without a trial of the new one.
func rests(r ledger.Replacement) bool {
	switch fact.KindOf(r.Next.GetSpec()) {
	case fact.Command: // one that waits for its restart must not run in both versions
		return r.Old.GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_RUNNING
	case fact.Scheduled, fact.Worker: // its new version proves nothing by waiting
		return true
	case fact.Handler, fact.Static, fact.Redirect, fact.Process:
	}
	return false
}

// beginFinish finishes replacements in the background. Those of commands must have run for as long
// as proven.
func (rp *Replacer) beginFinish(work *sync.WaitGroup, replaced []ledger.Replacement, stops []*pb.Instance,
	proven time.Duration) {
	for _, r := range replaced {
		stops = append(stops, r.Old)
	}
	if len(stops) == 0 {
		return
	}
	work.Go(func() {
		err := rp.finishUpdate(replaced, stops, proven)
		if err != nil && rp.term.Ctx.Err() == nil {
			rp.log.Warn("could not finish an update; retrying", "instances", len(stops), "err", err)
			retry.Pause(rp.term.Ctx, routing.RouteAgain)
		}
		rp.plans.StopsEnded(stops)
		if err != nil {
			rp.router.Again()
		}
	})
}

// finishUpdate stops instances. Those that were replaced keep running until no node sends them
// requests, and only stop if the new ones still run.
func (rp *Replacer) finishUpdate(replaced []ledger.Replacement, stops []*pb.Instance, proven time.Duration) error {
	if slices.ContainsFunc(replaced, func(r ledger.Replacement) bool { return !fact.ServesHTTP(r.Next.GetSpec()) }) {
		retry.Pause(rp.term.Ctx, proven)
	}
	for until := time.Now().Add(routedWithin); rp.router.Send(rp.term.Ctx) > 0 && rp.term.Ctx.Err() == nil &&
		time.Now().Before(until); {
		retry.Pause(rp.term.Ctx, routing.RouteAgain)
	}
	var unsure error
	keep := map[string]bool{}
	for _, r := range replaced {
		if err := rp.confirmRunning(r.Next); err != nil {
			unsure, keep[r.Old.GetInstanceId()] = err, true
		}
	}
	err := rp.stopper.StopNow(rp.term.Ctx, slices.DeleteFunc(slices.Clone(stops), func(i *pb.Instance) bool {
		return keep[i.GetInstanceId()]
	}), RequestsWithin)
	return cmp.Or(err, unsure)
}

// confirmRunning returns an error unless the instance's node answers that it still has the
// instance, and it runs.
func (rp *Replacer) confirmRunning(i *pb.Instance) error {
	now := rp.ledger.Get(i.GetInstanceId())
	m, known := rp.nodes.Member(now.GetNodeId())
	if now.GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_RUNNING || !known || !view.Reachable(m) {
		return rpc.Errorf(rpc.CommunicationFailure, "%s no longer runs", view.Describe([]*pb.Instance{i}))
	}
	sure, err := rp.orders.vouchedFor(rp.term.Ctx, m, []*pb.Instance{now})
	if err == nil && len(sure) == 0 {
		return rpc.Errorf(rpc.CommunicationFailure, "%s was just given up on node %s", view.Describe([]*pb.Instance{i}), m.Name)
	}
	return err
}

// checkUpdate returns an error if another update, which this one doesn't continue, has replaced the
// same instances. named are the records with the spec's name.
func checkUpdate(named []*pb.Instance, spec *pb.InstanceSpec) error {
	live := map[string]bool{}
	for _, i := range named {
		live[i.GetInstanceId()] = fact.Live(i.GetStatus())
	}
	// This start may have waited seconds for leases to end. The update then decides again.
	if fact.StopsOnPartition(spec) && !slices.ContainsFunc(spec.GetReplaces(), func(id string) bool { return live[id] }) {
		return rpc.Errorf(rpc.CommunicationFailure, "%q was stopped during its update", spec.GetName())
	}
	for _, i := range named {
		if slices.Contains(spec.GetReplaces(), i.GetInstanceId()) {
			continue
		}
		for _, id := range spec.GetReplaces() {
			// A new instance that has ended, while the old one still runs, has failed to replace it.
			if slices.Contains(i.GetSpec().GetReplaces(), id) && (live[i.GetInstanceId()] || !live[id]) {
				return rpc.Errorf(rpc.InvalidRequest,
					"%q is being updated by somebody else: instance %s already replaces %s; see `wasmatrix ps --name %s`, and try again",
					spec.GetName(), i.GetInstanceId(), id, spec.GetName())
			}
		}
	}
	return nil
}

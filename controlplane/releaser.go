package controlplane

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// releaser takes one release from state to state. It stores each state before it acts on it, so the
// next leader can continue at any point.
type releaser struct {
	server  *Server
	lead    *lead
	release *pb.Release
	log     *slog.Logger
}

// carryOutReleases carries out the releases in the metadata while this node leads.
func carryOutReleases(s *Server, l *lead) {
	if l.recovery.waitRecovered(l.ctx) != nil {
		return
	}
	var work sync.WaitGroup
	defer work.Wait()
	var begun []string // ids of releases
	for {
		changed := s.fsm.Changed()
		var active []string
		for _, r := range s.fsm.NewestReleases() {
			if !release.InProgress(r) {
				continue
			}
			if active = append(active, r.GetReleaseId()); !slices.Contains(begun, r.GetReleaseId()) {
				work.Go((&releaser{s, l, r, s.cfg.Log.With("name", r.GetApp(), "release", r.GetNumber())}).run)
			}
		}
		begun = active
		select {
		case <-changed:
		case <-l.ctx.Done():
			return
		}
	}
}

// run finishes the release, or undoes it if a component fails.
func (w *releaser) run() {
	r := w.release
	w.log.Info("carrying out a release")
	w.awaitNodes()
	if r.GetState() == pb.UpdateState_UPDATE_STATE_RUNNING {
		failures := w.reachGoals()
		switch {
		case len(failures) == 0 && r.GetRemoval():
			w.remove()
			return
		case len(failures) == 0:
			w.end(pb.UpdateState_UPDATE_STATE_SUCCEEDED, "app.deployed")
			return
		}
		first := slices.Min(slices.Collect(maps.Keys(failures)))
		release.Fail(r, first, failures[first], w.server.apps.records)
		if r.GetRemoval() { // what it has stopped stays stopped
			w.end(pb.UpdateState_UPDATE_STATE_FAILED, "app.failed")
			return
		}
		if !w.store() {
			return
		}
		w.log.Warn("a release failed; undoing it", "instance_id", r.GetFailure().GetInstanceId(), "err", r.GetFailure().GetMessage())
	}
	for component, failure := range w.reachGoals() {
		w.log.Warn("could not return to what ran before a release", "err", component+": "+failure.GetMessage())
		r.NotUndone = append(r.NotUndone, component)
	}
	slices.Sort(r.GetNotUndone())
	w.end(pb.UpdateState_UPDATE_STATE_FAILED, "app.failed")
}

// awaitNodes lets a new leader wait until each node has answered or was declared lost. The last
// leader may have started instances on a node that failed before it could report them.
func (w *releaser) awaitNodes() {
	l := w.lead
	silent := func(n *pb.Node) bool {
		return !gone(n) && !l.recovery.hasAnswered(n.GetNodeId()) && !w.lead.recovery.longAbsent(n)
	}
	for l.ctx.Err() == nil && time.Since(l.began) < unseenWithin && slices.ContainsFunc(w.server.fsm.Nodes(), silent) {
		pause(l.ctx, releaseLook)
	}
}

// end deletes expired releases, and then stores the result, which lets the next release begin.
func (w *releaser) end(state pb.UpdateState, event string) {
	r := w.release
	for _, old := range w.server.apps.history(r.GetApp()).Expired() {
		w.apply(raftfsm.DropRelease(old))
	}
	r.State, r.EndedAt, r.ModuleNodeIds = state, timestamppb.Now(), nil
	for _, c := range r.GetChanges() {
		c.SpecBefore = nil
	}
	if w.store() {
		w.announce(w.lead.ctx, event)
	}
}

// remove deletes all releases of the app. The removal itself is the last one.
func (w *releaser) remove() {
	for _, r := range slices.Backward(w.server.apps.history(w.release.GetApp())) {
		if !w.apply(raftfsm.DropRelease(r)) {
			return
		}
	}
	w.announce(w.lead.ctx, "app.removed")
}

func (w *releaser) announce(ctx context.Context, event string) {
	r := w.release
	details := map[string]string{"release": fmt.Sprint(r.GetNumber()), "by": r.GetDeployedBy()}
	if r.GetFailure() != nil {
		details["component"], details["error"] = r.GetFailedComponent(), r.GetFailure().GetMessage()
	}
	w.server.clusterEvent(ctx, event, w.server.cfg.NodeID, r.GetApp(), details)
}

func (w *releaser) store() bool {
	cmd, err := raftfsm.PutRelease(w.release)
	if err != nil {
		w.log.Error("could not encode a release", "err", err)
		return false
	}
	return w.apply(cmd)
}

// apply changes the metadata, and retries until that works. It returns false if the leadership ends
// first.
func (w *releaser) apply(cmd *pb.Command) bool {
	for ctx := w.lead.ctx; ctx.Err() == nil; pause(ctx, time.Second) {
		err := w.server.cluster.Apply(ctx, cmd)
		if err == nil {
			return true
		}
		w.log.Warn("could not store the state of a release; retrying", "err", err)
	}
	return false
}

package apps

import (
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// taskLook is how often the leader looks at tasks that have outlasted their releases.
const taskLook = time.Second

// awaits returns the [rollout.Goal.Awaits] of a release. Who removes an app or cancels a release
// wants its instances to end now.
func (ro *rollouts) awaits(r *pb.Release) func(*pb.Instance) bool {
	c, began := ro.controlOf(r), r.GetStartedAt().AsTime()
	return func(i *pb.Instance) bool {
		if how := c.canceled(); r.GetRemoval() || release.Pauses(r) || how != nil && how.next == "" {
			return false
		}
		limited := i.GetSpec().GetRunTimeout().AsDuration() > 0 && i.GetStartedAt().AsTime().Before(began.Add(fact.WorkWithin))
		return limited || time.Since(began) < fact.WorkWithin
	}
}

// followTasks records in their releases how tasks end, while this node leads.
func (ro *rollouts) followTasks() {
	if ro.recovery.WaitRecovered(ro.term.Ctx) != nil {
		return
	}
	for {
		var apps []string
		for _, newest := range ro.fsm.NewestReleases() {
			apps = append(apps, newest.GetApp())
		}
		for more := false; !more; {
			var again <-chan time.Time
			if apps = slices.DeleteFunc(apps, ro.settleTasks); len(apps) > 0 {
				again = time.After(taskLook)
			}
			select {
			case <-again:
			case <-ro.moreTasks:
				more = true
			case <-ro.term.Ctx.Done():
				return
			}
		}
	}
}

// settleTasks stores the ends of an app's tasks, and reports whether all have ended.
func (ro *rollouts) settleTasks(app string) (ended bool) {
	runs := func(t *pb.Task) bool { return t.GetError() == "" }
	waits := func(r *pb.Release) bool { return slices.ContainsFunc(r.GetTasks(), runs) }
	if !slices.ContainsFunc(ro.apps.History(app), waits) {
		return true
	}
	select {
	case ro.updating <- struct{}{}: // so no release begins that could delete the one that is changed here
		defer func() { <-ro.updating }()
	case <-ro.term.Ctx.Done():
		return false
	}
	history := ro.apps.History(app)
	if history.Active() != nil || !ro.recovery.KnowsEnough() {
		return false
	}
	for _, r := range history {
		failed, changed := release.SettleTasks(r, ro.ledger.Get)
		if changed && !store(ro.term, ro.log, raftfsm.PutRelease, r) {
			return false
		}
		for _, task := range failed {
			view.ClusterEvent(ro.term.Ctx, ro.local, "app.task_failed", ro.nodes.SelfID, app, map[string]string{
				"release": fmt.Sprint(r.GetNumber()), "component": task.GetComponent(), "error": task.GetError(),
			})
		}
	}
	return !slices.ContainsFunc(history, waits)
}

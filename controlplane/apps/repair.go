package apps

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Voters have the records of other nodes only in memory. If all hosts lose power and one stays
// away, nobody knows what ran there. But the releases say what the apps had. The node is not
// declared lost, since it may return with instances of no app. If it does, the surplus is stopped.

// repairLook is how often the apps are compared with their releases while a node is unseen.
const repairLook = 2 * time.Second

// repair returns when all nodes are known and no app needs a repair, or when the term ends.
func (ro *rollouts) repair() {
	ctx, failed := ro.term.Ctx, map[string]string{}
	if ro.recovery.WaitRecovered(ctx) != nil {
		return
	}
	for ro.recovery.AwaitNodes(); ro.MayDecide(); retry.Pause(ctx, repairLook) {
		forgotten := slices.ContainsFunc(ro.fsm.Nodes(), ro.recovery.IsForgotten)
		again := ro.recovery.AnyUnseen() || !ro.recovery.KnowsAll()
		releases := ro.fsm.NewestReleases() // with production first
		slices.SortStableFunc(releases, func(a, b *pb.Release) int { return strings.Compare(previewOf(a), previewOf(b)) })
		evicting := false
		for _, newest := range releases {
			app := newest.GetApp()
			if previewOf(newest) != "" && (evicting || slices.ContainsFunc(ro.fsm.NewestReleases(), repairsProduction)) {
				again = true
				break
			}
			if again = again || release.InProgress(newest); release.InProgress(newest) || !ro.recovery.KnowsAll() {
				continue
			}
			if err := ro.exclusively(ctx, func() error { return ro.repairApp(app, forgotten) }); err != nil && ctx.Err() == nil {
				evicting = evicting || errors.Is(err, errEvicting)
				if again = true; failed[app] != err.Error() {
					failed[app] = err.Error()
					ro.log.Warn("can't give an app the instances of its release; retrying", "name", app, "err", err)
				}
			}
		}
		if !again {
			return
		}
	}
}

func repairsProduction(r *pb.Release) bool {
	return r.GetCause() == release.Repair && release.InProgress(r) && previewOf(r) == ""
}

func (ro *rollouts) repairApp(app string, forgotten bool) error {
	h := ro.apps.History(app)
	if h.Current() == nil || h.Active() != nil || h.Paused() || h[0].GetRemoval() || ro.fsm.ActiveRestore(app) != nil {
		return nil
	}
	if h[0].GetCause() == release.Repair && h[0].GetStartedAt().AsTime().After(ro.term.Began) {
		forgotten = false // what it could not start, or what has ended since, is known
	}
	next := &pb.Release{
		ReleaseId: uuid.NewString(), App: app, Cause: release.Repair, DeployedBy: "the cluster", StartedAt: timestamppb.Now(),
		State: pb.UpdateState_UPDATE_STATE_RUNNING,
	}
	h.Repeat(next, ro.apps.Records, ro.notary.Proven, forgotten)
	if len(next.GetChanges()) == 0 || h[0].GetCause() == release.Repair && h[0].GetFailure() != nil && !forgotten {
		return nil
	}
	for _, c := range next.GetChanges() {
		if u := ro.fsm.Update(c.GetSpecBefore().GetName()); u != nil && !instances.UpdateEnded(u) {
			return errors.New(u.GetName() + " is being updated")
		}
	}
	if err := ro.fitOrEvict(next); err != nil {
		return err
	}
	return ro.put(next)
}

var errEvicting = errors.New("previews are being stopped to make room")

// fitOrEvict is like fit, but begins to evict previews if the whole release fits without them.
func (ro *rollouts) fitOrEvict(r *pb.Release) error {
	var nodes []placement.Candidate
	ro.ledger.Look(func(now ledger.Now) { nodes = ro.placer.Candidates(now, nil) })
	gauge := ro.usages.Gauge(ro.ledger.Get)
	placement.VacatePreviews(nodes, ro.ledger.All(), gauge)
	if _, err := placement.Fit(nodes, release.Goals(r), ro.apps.Records, gauge); err != nil {
		return ro.fit(r)
	}
	again, err := ro.evictor.Try(r.GetApp(), func() error { return ro.fit(r) })
	if again != nil {
		return errEvicting
	}
	return err
}

// MadeUpFor returns those of a returning node's instances, given with their names, that nobody knew
// of while their apps were repaired or paused. A process must not run twice, even for a moment.
func (x *Index) MadeUpFor(names map[string]string) (ids []string) {
	for id, name := range names {
		app, component, _ := strings.Cut(name, ".")
		i := x.ledger.Get(id)
		others := slices.DeleteFunc(x.Records(name), func(other *pb.Instance) bool { return names[other.GetInstanceId()] != "" })
		if (i == nil || fact.Live(i.GetStatus())) && x.History(app).Replaced(component, others) {
			ids = append(ids, id)
		}
	}
	return ids
}

// note records in the current releases of their apps what somebody does to live instances.
func (ro *rollouts) note(ctx context.Context, instances []*pb.Instance, what func(*pb.Release, *pb.Instance)) error {
	byApp := map[string][]*pb.Instance{}
	for _, i := range instances {
		if app := i.GetSpec().GetApp(); app != "" && fact.Live(i.GetStatus()) && !fact.RunsOnce(i.GetSpec()) {
			byApp[app] = append(byApp[app], i)
		}
	}
	for app, instances := range byApp {
		if err := ro.exclusively(ctx, func() error {
			h := ro.apps.History(app)
			current := h.Current()
			if current == nil || h.Active().GetRemoval() {
				return nil
			}
			for _, i := range instances {
				what(current, i)
			}
			return ro.put(current)
		}); err != nil {
			return err
		}
	}
	return nil
}

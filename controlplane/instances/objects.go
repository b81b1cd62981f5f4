package instances

import (
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// objectsLook is how often the instances with Durable Objects are compared with the voters.
	objectsLook = time.Second
	// objectsAgain is the delay after such an instance could not be moved.
	objectsAgain = 10 * time.Second
)

// FollowVoters moves instances with Durable Objects to the voters that lack one, while this node
// leads. So the next leader of the databases has the code, the grants and the secrets already.
func (mv *Mover) FollowVoters() {
	ctx := mv.term.Ctx
	if mv.recovery.WaitRecovered(ctx) != nil {
		return
	}
	for failedAt := map[string]*time.Time{}; retry.Pause(ctx, objectsLook); {
		hosts := mv.placer.objectHosts()
		if len(hosts) == 0 {
			continue
		}
		var moves errgroup.Group
		moves.SetLimit(moveAtOnce)
		for name, named := range mv.settledWithObjects() {
			if failedAt[name] == nil {
				failedAt[name] = new(time.Time)
			}
			if at := failedAt[name]; time.Since(*at) > objectsAgain {
				moves.Go(func() error {
					if err := mv.moveToVoter(named, hosts); err != nil && ctx.Err() == nil {
						*at = time.Now()
						mv.log.Warn("a voter lacks an instance, so its objects can't run there; retrying", "name", name, "err", err)
					}
					return nil
				})
			}
		}
		_ = moves.Wait() // failures are logged
	}
}

// settledWithObjects returns the running instances with objects by their names, unless some of a
// name are being started or replaced.
func (mv *Mover) settledWithObjects() map[string][]*pb.Instance {
	all := map[string][]*pb.Instance{}
	for _, i := range mv.ledger.Routed() {
		name := i.GetSpec().GetName()
		if fact.Live(i.GetStatus()) && fact.RunsObjects(i.GetSpec()) && mv.nodes.Orderable(i.GetNodeId()) {
			all[name] = append(all[name], i)
		}
	}
	starts := func(i *pb.Instance) bool { return i.GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_RUNNING }
	if len(all) > 0 {
		deploys := mv.deploying()
		maps.DeleteFunc(all, func(name string, named []*pb.Instance) bool {
			return deploys(name) || slices.ContainsFunc(named, starts)
		})
	}
	return all
}

// deploying returns a function that reports whether an update or a release may replace the
// instances of a name.
func (mv *Mover) deploying() func(name string) bool {
	apps, names := map[string]bool{}, map[string]bool{}
	for _, r := range mv.fsm.NewestReleases() {
		apps[r.GetApp()] = release.InProgress(r)
	}
	for _, u := range mv.fsm.Updates() {
		names[u.GetName()] = !UpdateEnded(u)
	}
	return func(name string) bool { return names[name] || apps[fact.AppOf(name)] }
}

// moveToVoter moves one instance, if a host lacks one.
func (mv *Mover) moveToVoter(named []*pb.Instance, hosts []string) error {
	for _, host := range hosts {
		if m, _ := mv.nodes.Member(host); m.Sick() {
			continue
		}
		i := placement.Spare(named, hosts, host)
		if n, ok := mv.fsm.Node(host); i == nil || !ok || !mv.nodes.Orderable(host) || !mv.recovery.HasAnswered(host) ||
			mv.nodes.IsDraining(n) || view.Gone(n) {
			continue
		}
		_, err := mv.move(mv.term.Ctx, i, "its objects run on the voters", mv.placer.only(i, host), mv.evictor)
		return err
	}
	return nil
}

// UpdateEnded reports whether an update has succeeded or failed.
func UpdateEnded(u *pb.Update) bool {
	return u.GetState() == pb.UpdateState_UPDATE_STATE_SUCCEEDED || u.GetState() == pb.UpdateState_UPDATE_STATE_FAILED
}

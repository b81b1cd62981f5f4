package apps

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// countedEvents counts the events that a leader announces.
type countedEvents struct {
	rig.DiscardEvents

	count int
}

func (c *countedEvents) RecordEvent(*pb.Event) { c.count++ }

func TestLeaderAnnouncesOnlyWhatItHasStored(t *testing.T) {
	for what, store := range map[string]func(*releaseRollout) bool{
		"a staged secret": func(r *releaseRollout) bool { return r.endSecrets(pb.UpdateState_UPDATE_STATE_SUCCEEDED) },
		"a failed task":   func(r *releaseRollout) bool { return r.settleTasks("shop") },
	} {
		for _, full := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				r, rel, events := servesShop(t), rig.ReleaseOf(rig.SpecOf("shop")), &countedEvents{}
				rel.Tasks = []*pb.Task{{InstanceId: "task"}}
				r.s.Ledger.Heard(rig.Web("task", "n1", rig.Crashed))
				r.Put(raftfsm.PutRelease(rel))
				r.Put(raftfsm.PutStagedSecrets(&pb.StagedSecrets{
					App: "shop", ReleaseId: rel.GetReleaseId(), Secrets: []*pb.Secret{{Name: "shop.KEY", Value: "next"}},
				}))
				r.apps.rollouts.local = events
				r.Raft.Full.Store(full)
				time.AfterFunc(time.Minute, r.ShortTerm())
				done := store(&releaseRollout{rollouts: r.apps.rollouts, release: rel, log: r.Log})
				if done == full || (events.count == 0) != full {
					t.Errorf("%s: the disk is full: %t, done: %t, events: %d", what, full, done, events.count)
				}
			})
		}
	}
}

func TestReleaseDoesNotCountAProcessOnADeadNodeAsStopped(t *testing.T) {
	for _, spec := range []*pb.InstanceSpec{rig.SpecOf("shop"), rig.SpecOf("shop", rig.NeverTwice)} {
		r := servesShop(t)
		id := r.Runs(spec)
		r.Raft.Nodes[1].State = "dead"
		r.Others.Answer(&pb.NodeAgentServiceStartInstanceResponse{
			Instances: []*pb.Instance{rig.Instance(id, "me", 2, 1, rig.Stopped)},
		})
		err := (&releaseRollout{rollouts: r.apps.rollouts}).stop(r.s.Ledger.All())
		if stays := fact.StopsOnPartition(spec); (err != nil) != stays || view.Live(r.s.Ledger.Get(id)) != stays {
			t.Errorf("the stop returns %v, and leaves %v", err, r.s.Ledger.Get(id))
		}
	}
}

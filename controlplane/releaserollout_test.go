package controlplane

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// countedEvents counts the events that a leader announces.
type countedEvents struct {
	discardEvents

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
				r, rel, events := servesShop(t), releaseOf(specOf("shop")), &countedEvents{}
				rel.Tasks = []*pb.Task{{InstanceId: "task"}}
				r.s.ledger.Heard(web("task", "n1", crashed))
				r.put(raftfsm.PutRelease(rel))
				r.put(raftfsm.PutStagedSecrets(&pb.StagedSecrets{
					App: "shop", ReleaseId: rel.GetReleaseId(), Secrets: []*pb.Secret{{Name: "shop.KEY", Value: "next"}},
				}))
				r.apps.rollouts.local = events
				r.raft.full.Store(full)
				time.AfterFunc(time.Minute, r.shortTerm())
				done := store(&releaseRollout{rollouts: r.apps.rollouts, release: rel, log: r.log})
				if done == full || (events.count == 0) != full {
					t.Errorf("%s: the disk is full: %t, done: %t, events: %d", what, full, done, events.count)
				}
			})
		}
	}
}

func TestReleaseDoesNotCountAProcessOnADeadNodeAsStopped(t *testing.T) {
	for _, spec := range []*pb.InstanceSpec{specOf("shop"), specOf("shop", neverTwice)} {
		r := servesShop(t)
		id := r.runs(spec)
		r.raft.members[1].State = "dead"
		r.others.answer(&pb.NodeAgentServiceStartInstanceResponse{Instances: []*pb.Instance{instance(id, "me", 2, 1, stopped)}})
		err := (&releaseRollout{rollouts: r.apps.rollouts}).stop(r.s.ledger.All())
		if stays := fact.StopsOnPartition(spec); (err != nil) != stays || live(r.s.ledger.Get(id)) != stays {
			t.Errorf("the stop returns %v, and leaves %v", err, r.s.ledger.Get(id))
		}
	}
}

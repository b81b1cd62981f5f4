package instances

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestLeaderMovesNothingAfterItsTerm(t *testing.T) {
	r := servesShop(t)
	i := r.s.Ledger.Get(r.Runs(rig.SpecOf("blog", rig.Restarted)))
	r.Plans.End()
	if _, err := r.Mover.move(t.Context(), i, "drain", rig.OnNode("n2"), nil); rpc.CodeOf(err) != rpc.NoLeader {
		t.Errorf("a move returns %v", err)
	}
	r.HasNotCalled("StartInstance")
}

// A new leader once moved an instance that had been stopped, because it had not heard from its
// node.
func TestNothingIsMovedOffANodeThatHasNotAnsweredTheLeader(t *testing.T) {
	c := rig.Cluster{Nodes: []cluster.Member{{NodeID: "n", Name: "n", State: "alive"}}}
	s := rig.NewNode(view.Config{NodeID: "me"}, c, raftfsm.New())
	i := rig.Instance("i", "n", 1, 2, rig.Running)
	s.Ledger.Heard(i)
	l := withParts(s, s.NewLead(t.Context(), 1, time.Now()))
	moved, err := l.Mover.move(t.Context(), i, "drain", l.Mover.placer.Choose(i), nil)
	if moved != nil || rpc.CodeOf(err) != rpc.CommunicationFailure {
		t.Errorf("the answer is %v, %v", moved, err)
	}
}

func TestMoveFailsIfItsCallerLeavesDuringARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, job := servesShop(t), rig.Web("a", "n1", rig.Running)
		defer r.ShortTerm()()
		proto.Merge(job.GetSpec(), rig.Hourly)
		job.ScheduledRuns = &pb.ScheduledRuns{LastResult: pb.RunResult_RUN_RESULT_RUNNING}
		r.s.Ledger.Heard(job)
		r.Others.Down.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if err := r.Mover.awaitRun(ctx, job); err == nil || !strings.Contains(err.Error(), "is still in progress") {
			t.Errorf("got %v", err)
		}
	})
}

func TestProcessWaitsForItsCronJobUnlessItsNodeHasNoContact(t *testing.T) {
	for reason, waits := range map[string]bool{"drain": true, noContact.reason: false, setAside.reason: false} {
		synctest.Test(t, func(t *testing.T) {
			r, job := servesShop(t), rig.Web("job", "n1", rig.Running)
			defer r.ShortTerm()()
			process := r.s.Ledger.Get(r.Runs(rig.SpecOf("wiki", rig.WithVolume, rig.Restarted)))
			job.Spec = rig.SpecOf("wiki", rig.WithVolume, rig.Hourly, &pb.InstanceSpec{Name: "wiki.job", ActsFor: "wiki.web"})
			job.ScheduledRuns, job.StartedAt = &pb.ScheduledRuns{LastResult: pb.RunResult_RUN_RESULT_RUNNING}, timestamppb.Now()
			r.s.Ledger.Heard(job)
			r.Others.Down.Store(true)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := r.Mover.move(ctx, process, reason, rig.OnNode("n2"), nil)
			if waited := strings.Contains(fmt.Sprint(err), "wiki.job still uses the volume"); waited != waits {
				t.Errorf("%s: got %v", reason, err)
			}
		})
	}
}

package apps

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestDeposedLeaderDecidesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		if !r.apps.rollouts.MayDecide() {
			t.Fatal("the leader may not decide")
		}
		r.Raft.Deposed.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		before, l := r.FSM.Metadata(), withParts(r.s, r.s.NewLead(ctx, 1, time.Now()))
		err := l.apps.restores.Release(&pb.Release{ReleaseId: rig.OnceID, App: "shop", Cause: release.Pause}, 0)
		if err == nil || !proto.Equal(before, r.FSM.Metadata()) {
			t.Errorf("it has stopped an app or changed the metadata: %v", err)
		}
		ended := &releaseRollout{rollouts: l.apps.rollouts, log: l.Log}
		if ended.drop(r.FSM.Releases("shop")) {
			t.Error("after its term, it reports that it has deleted a release")
		}
	})
}

func TestStartThatTheAgentRefusesFailsInARollout(t *testing.T) {
	r := servesShop(t)
	r.Others.RefuseStart(rig.OnceID, rpc.InvalidRequest)
	if r.apps.rollouts.startOne(t.Context(), rollout.Start{ID: rig.OnceID, Spec: rig.SpecOf("blog")}, nil) == nil {
		t.Error("a rollout takes the instance for started")
	}
}

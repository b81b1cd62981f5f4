package controlplane

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestStartThatTheAgentRefusesIsNotAcknowledged(t *testing.T) {
	r := servesShop(t)
	r.Others.RefuseStart(rig.OnceID, rpc.CommunicationFailure)
	r.Refuses("the agent refuses", startOf(rig.SpecOf("blog")))

	exec := &pb.StartExecRequest{App: "shop", Component: "web", ExecId: rig.OnceID}
	r.Others.RefuseStart(rollout.Derive(rig.OnceID, "exec shop"), rpc.InvalidRequest)
	r.Refuses("the agent refuses", exec)
}

func TestDrainLeavesAnInstanceThatCannotMoveSafely(t *testing.T) {
	for reason, c := range map[string]struct {
		spec  *pb.InstanceSpec
		state string // of its node
	}{
		"its restart policy is never": {rig.SpecOf("blog", rig.RunOnce), "alive"},
		"the agent refuses":           {rig.SpecOf("blog", rig.Restarted), "alive"},
		"can't be reached":            {rig.SpecOf("blog", rig.Restarted, rig.NeverTwice), "dead"},
	} {
		r := servesShop(t)
		r.Others.RefuseStart(r.Runs(c.spec), rpc.InvalidRequest)
		r.Raft.Nodes[1].State = c.state
		resp, err := r.s.DrainNode(t.Context(), &pb.DrainNodeRequest{Node: "n1"})
		if left := resp.GetUnmoved(); len(left) != 1 || !strings.Contains(left[0].GetMessage(), reason) {
			t.Errorf("%s, but the drain returns %v, %v", reason, resp, err)
		}
		r.HasNotCalled("StopInstance")
	}
}

func TestStartTakesNothingFromOtherInstances(t *testing.T) {
	r, process := servesShop(t), rig.SpecOf("wiki", rig.WithVolume, rig.Restarted, rig.ServingHost("wiki.test"))
	r.Runs(process)
	r.Refuses("would have 2 copies", startOf(process))
	r.Refuses("act for a component of their app",
		startOf(rig.SpecOf("blog", rig.RunOnce, &pb.InstanceSpec{Exec: true, ActsFor: "wiki.web"})))

	loose, route := rig.Instance("loose", "n1", 1, 1, rig.Running), rig.ServingHost("blog.test")
	loose.Spec = rig.SpecOf("blog", route)
	r.s.Ledger.Heard(loose)
	r.Refuses(`belongs to "blog.web"`, startOf(rig.SpecOf("rival", route)))
	r.Refuses("another module", startOf(rig.SpecOf("blog", route, rig.AnotherModule)))

	next := rig.SpecOf("shop", &pb.InstanceSpec{Replaces: []string{r.Runs(rig.SpecOf("shop"))}})
	r.Runs(next)
	r.Refuses("already replaces", startOf(next))
	r.Refuses("was stopped during its update",
		startOf(rig.SpecOf("shop", rig.Hourly, rig.NeverTwice, &pb.InstanceSpec{Replaces: []string{uuid.NewString()}})))
	r.HasNotCalled("StartInstance")
}

// A leader of 0.7 would let none of the copies run.
func TestCopiesNeedCurrentNodesAndARelease(t *testing.T) {
	r, process := servesShop(t), rig.SpecOf("wiki", rig.WithVolume, rig.Restarted)
	r.Runs(process)
	r.Runs(process)
	r.Refuses("only a release replaces them", rig.ScalingOf("wiki.web"))
	deploy := rig.DeployOf(rig.SpecOf("blog", rig.WithVolume, rig.Restarted))
	deploy.Components[0].Count = 2
	r.Install("n2", false)
	r.Refuses("does not support copies of a process", deploy)
}

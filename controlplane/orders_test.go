package controlplane

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func (o *otherNodes) refuseStart(instanceID string, code rpc.Code) {
	o.answer(&pb.NodeAgentServiceStartInstanceResponse{
		Failures: []*pb.StartFailure{{InstanceId: instanceID, ErrorCode: string(code), Message: "the agent refuses"}},
	})
}

func TestStartThatTheAgentRefusesIsNotAcknowledged(t *testing.T) {
	r := servesShop(t)
	r.others.refuseStart(onceID, rpc.InvalidRequest)
	if r.apps.rollouts.startOne(t.Context(), rollout.Start{ID: onceID, Spec: specOf("blog")}, nil) == nil {
		t.Error("a rollout takes the instance for started")
	}
	r.others.refuseStart(onceID, rpc.CommunicationFailure)
	r.refuses("the agent refuses", startOf(specOf("blog")))

	exec := &pb.StartExecRequest{App: "shop", Component: "web", ExecId: onceID}
	r.others.refuseStart(rollout.Derive(onceID, "exec shop"), rpc.InvalidRequest)
	r.refuses("the agent refuses", exec)
}

func TestDrainLeavesAnInstanceThatCannotMoveSafely(t *testing.T) {
	for reason, c := range map[string]struct {
		spec  *pb.InstanceSpec
		state string // of its node
	}{
		"its restart policy is never": {specOf("blog", runOnce), "alive"},
		"the agent refuses":           {specOf("blog", restarted), "alive"},
		"can't be reached":            {specOf("blog", restarted, neverTwice), "dead"},
	} {
		r := servesShop(t)
		r.others.refuseStart(r.runs(c.spec), rpc.InvalidRequest)
		r.raft.members[1].State = c.state
		resp, err := r.s.DrainNode(t.Context(), &pb.DrainNodeRequest{Node: "n1"})
		if left := resp.GetUnmoved(); len(left) != 1 || !strings.Contains(left[0].GetMessage(), reason) {
			t.Errorf("%s, but the drain returns %v, %v", reason, resp, err)
		}
		r.hasNotCalled("StopInstance")
	}
}

func TestStartTakesNothingFromOtherInstances(t *testing.T) {
	r, process := servesShop(t), specOf("wiki", withVolume, restarted, servingHost("wiki.test"))
	r.runs(process)
	r.refuses("would have 2 copies", startOf(process))
	r.refuses("only within their app", startOf(specOf("blog", runOnce, &pb.InstanceSpec{Exec: true, ActsFor: "wiki.web"})))

	loose, route := instance("loose", "n1", 1, 1, running), servingHost("blog.test")
	loose.Spec = specOf("blog", route)
	r.s.ledger.Heard(loose)
	r.refuses(`belongs to "blog.web"`, startOf(specOf("rival", route)))
	r.refuses("another module", startOf(specOf("blog", route, anotherModule)))

	next := specOf("shop", &pb.InstanceSpec{Replaces: []string{r.runs(specOf("shop"))}})
	r.runs(next)
	r.refuses("already replaces", startOf(next))
	r.refuses("was stopped during its update",
		startOf(specOf("shop", hourly, neverTwice, &pb.InstanceSpec{Replaces: []string{uuid.NewString()}})))
	r.hasNotCalled("StartInstance")
}

package controlplane

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestAgentActsOnlyForItself(t *testing.T) {
	r := servesShop(t)
	id := r.Runs(rig.SpecOf("shop", rig.UsingSecret("shop.KEY")))
	for _, c := range []struct {
		nodeID string
		req    proto.Message
	}{
		{"n1", &pb.FetchSecretsRequest{NodeId: "n1", InstanceId: id}},
		{"n1", &pb.RenewContactRequest{NodeId: "n1"}},
		{"n1", &pb.ClaimRunRequest{InstanceId: id, Claim: &pb.Claim{ScheduleId: id, Holder: id}}},
		{"n1", &pb.ReportStatusRequest{NodeId: "n1", BootId: "boot"}},
		{"n2", &pb.DrainNodeRequest{Node: "n2"}},
		{"me", &pb.ReadLogbookRequest{}},
		{rig.OnceID, &pb.RegisterNodeRequest{Node: &pb.Node{NodeId: rig.OnceID, Name: "n4", Capabilities: feature.Names()}}},
	} {
		r.AsAgent("n3").Refuses("with role agent", c.req)
		r.AsAgent(c.nodeID).Accepts(c.req)
	}
}

func TestLogsAreOnlyForTheirAppAndTheirNode(t *testing.T) {
	r := servesShop(t)
	req := &pb.FollowLogsRequest{Ref: r.Runs(rig.SpecOf("shop"))}
	r.AsUser("viewer", "blog").Refuses("can't see this instance", req)
	r.AsAgent("n2").Refuses("only its own logs", req)
	r.AsUser("viewer", "shop").Refuses("nobody serves", req) // the leader has asked the node
	r.AsAgent("stranger").Accepts(&pb.SearchLogsRequest{App: "shop"})
	if rig.HasKey(&r.Others.Called, "ReadLogbook") {
		t.Error("an agent has searched the logs of other nodes")
	}
}

func TestDeposedLeaderConfirmsNothing(t *testing.T) {
	r := servesShop(t)
	rig.WithProviders(t, r.s.View, nil, rig.Provider("kv", "kv", "memory"))
	id := r.Runs(rig.SpecOf("blog"), rig.Grant("kv", "kv:read"))
	r.s.Ledger.Heard(rig.Instance(rig.OnceID, "n1", 1, 1, pb.InstanceStatus_INSTANCE_STATUS_STOPPED))
	for _, req := range []proto.Message{
		rig.DeployOf(rig.SpecOf("wiki")), &pb.WaitReleaseRequest{App: "shop"}, &pb.WaitRestoreRequest{App: "shop"},
		&pb.CancelRestoreRequest{App: "shop"}, &pb.ListPreviewsRequest{}, &pb.RemovePreviewRequest{App: "blog"},
		&pb.FetchSecretsRequest{NodeId: "n1", InstanceId: id}, &pb.RemoveSecretRequest{Name: "key"},
		&pb.StartInstanceRequest{InstanceIds: []string{id}, Spec: rig.SpecOf("blog")},
		&pb.UpdateInstancesRequest{Update: &pb.Update{UpdateId: id, Name: "blog.web", Count: 1}},
		&pb.RevokeCapabilityRequest{Ref: id, CapabilityId: "kv"}, &pb.StopInstanceRequest{Refs: []string{rig.OnceID}},
	} {
		r.Raft.Deposed.Store(true)
		r.Refuses("may no longer be the leader", req)
		r.Raft.Deposed.Store(false)
		r.Accepts(req)
	}
}

// An empty id equals that of a record that doesn't exist, or stands for the newest one.
func TestRequestWithoutAnIDIsNotAcknowledgedAsARetry(t *testing.T) {
	r := servesShop(t)
	rig.WriteRestore(t, r.s.View, &pb.Restore{App: "shop", RestoreId: rig.OnceID, Phase: pb.Restore_PHASE_ENDED})
	for _, req := range []proto.Message{
		&pb.SetSecretRequest{Name: "new", Value: "value"}, &pb.StartRestoreRequest{App: "shop", To: "5m"},
		&pb.TriggerRunRequest{Ref: r.Runs(rig.SpecOf("blog", rig.Hourly))},
		&pb.UpdateInstancesRequest{Update: &pb.Update{Name: "blog.web", Count: 2}},
	} {
		r.Refuses("want a UUID", req)
	}
}

func TestDeposedLeaderDoesNotTakeOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		r.Raft.Deposed.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		before := r.FSM.Metadata()
		r.s.leadTerm(ctx, 1)
		if ctx.Err() != nil || !proto.Equal(before, r.FSM.Metadata()) {
			t.Error("it has taken over without the whole log")
		}
	})
}

package controlplane

import (
	"strings"
	"testing"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func (n served) fetch(id, nodeID string) error {
	return n.Call(&pb.FetchSecretsRequest{InstanceId: id, NodeId: nodeID})
}

func (n served) reserve(start rollout.Start) (*ledger.Call, error) {
	calls, _, err := n.Starter.ReserveStarts(&pb.StartInstanceRequest{Spec: start.Spec, InstanceIds: []string{start.ID}},
		start.Sources...)
	return calls[start.ID], err
}

func TestOnlyWhatFollowsFromAProvenRecordGetsSecrets(t *testing.T) {
	const updateID = "0190a000-0000-7000-8000-000000000002"
	next := func(n served, u *pb.Update, start int) (*ledger.Call, error) {
		return n.reserve(rollout.Next(u, n.s.Ledger.All()).Starts[start])
	}
	for way, follow := range map[string]func(served) (*ledger.Call, error){
		"drain": func(n served) (*ledger.Call, error) { return n.Plans.Move(rig.OnceID, "n1", rig.OnNode("n2")) },
		"loss": func(n served) (*ledger.Call, error) {
			rig.Lose(n.T, n.s.View, "n1")
			return n.Plans.Relocate(n.s.Ledger.Get(rig.OnceID), n.s.Orderable, rig.OnNode("n2"))
		},
		"refusal": func(n served) (*ledger.Call, error) {
			call, err := n.Plans.Move(rig.OnceID, "n1", rig.OnNode("n2"))
			if err == nil {
				_, err = n.Plans.TryNext(call, 3, rig.OnNode("n3"))
			}
			return call, err
		},
		"rollback": func(n served) (*ledger.Call, error) {
			return next(n, &pb.Update{UpdateId: updateID, Rollback: true}, 0)
		},
		"more instances": func(n served) (*ledger.Call, error) { return next(n, &pb.Update{UpdateId: updateID, Count: 2}, 0) },
		"undo": func(n served) (*ledger.Call, error) {
			starts, _ := rollout.Undo(&pb.Update{UpdateId: rig.OnceID}, n.s.Ledger.All())
			return n.reserve(starts[0])
		},
	} {
		for _, signed := range []bool{true, false} {
			n := serves(t)
			n.Reports("n1", signed)
			if err := n.fetch(rig.OnceID, "n1"); (err == nil) != signed {
				t.Errorf("signed is %t, and the node gets %v", signed, err)
			}
			call, err := follow(n)
			if err == nil {
				err = n.fetch(call.Reserved().GetInstanceId(), call.Reserved().GetNodeId())
			}
			if signed && err != nil || !signed && (err == nil || !strings.Contains(err.Error(), "has no proof")) {
				t.Errorf("%s: signed is %t, and the next node gets %v", way, signed, err)
			}
		}
	}
}

// Otherwise, the next update could add a secret to a module that a node has chosen.
func TestUpdateWithoutSecretsGivesNoProofToAMadeUpInstance(t *testing.T) {
	n := serves(t)
	n.Reports("n1", false).Spec.Secrets = nil
	call, err := n.reserve(rollout.Next(&pb.Update{UpdateId: rig.OnceID, Count: 2}, n.s.Ledger.All()).Starts[0])
	if err != nil || n.notary.Proven(call.Reserved()) {
		t.Errorf("the start is %v, %v", call, err)
	}
}

func TestUndoOfAReleaseDoesNotReturnToAMadeUpInstance(t *testing.T) {
	for _, signed := range []bool{true, false} {
		n := serves(t)
		n.Reports("n1", signed)
		version := func(module string) []*pb.Component {
			return []*pb.Component{{Name: "web", Count: 1,
				Spec: fact.WithDefaults(&pb.InstanceSpec{Name: "shop.web", ModuleHash: module})}}
		}
		h := release.History{{App: "shop", Number: 1, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED, Components: version("1")}}
		next := &pb.Release{App: "shop", Components: version("2")}
		h.PlanProven(next, n.s.apps.Records, n.notary.Proven)
		if before := next.GetChanges()[0].GetSpecBefore(); (before.GetModuleHash() == "1") == signed {
			t.Errorf("signed is %t, and an undo returns to %v", signed, before)
		}
	}
}

func TestNodeGetsNoSecretsForAnInstanceThatHasMovedOrStopped(t *testing.T) {
	n := serves(t)
	first := n.Reports("n1", true)
	call, err := n.Plans.Move(rig.OnceID, "n1", rig.OnNode("n2"))
	if err != nil {
		t.Fatal(err)
	}
	moved := proto.CloneOf(call.Reserved())
	moved.Revision, moved.Status = 1, rig.Running
	n.s.Ledger.Heard(moved, first)
	if err := n.fetch(rig.OnceID, "n1"); rpc.CodeOf(err) != rpc.InstanceNotFound {
		t.Errorf("after the move: %v", err)
	}
	stopped := proto.CloneOf(moved)
	stopped.Revision, stopped.Status = 2, pb.InstanceStatus_INSTANCE_STATUS_STOPPED
	n.s.Ledger.Heard(stopped)
	if err := n.fetch(rig.OnceID, "n2"); rpc.CodeOf(err) != rpc.InstanceNotFound {
		t.Errorf("after the stop: %v", err)
	}
}

func TestMadeUpInstanceWithSecretsIsNotUpdated(t *testing.T) {
	r, u := servesShop(t), &pb.Update{UpdateId: uuid.NewString(), Name: "shop.web", Count: 2}
	r.Reports("n1", false)
	r.Refuses("has no proof", &pb.UpdateInstancesRequest{Update: u})
	if call, err := r.reserve(rollout.Next(u, r.s.Ledger.All()).Starts[0]); err == nil {
		t.Errorf("the leader starts %v", call.Reserved())
	}
}

package controlplane

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// storingCluster applies commands to the metadata.
type storingCluster struct {
	simulatedCluster

	apply func(*pb.Command)
}

func (c storingCluster) Apply(_ context.Context, cmd *pb.Command) error {
	c.apply(cmd)
	return nil
}

// notarized is a leader with the secret "key".
type notarized struct {
	*lead

	t *testing.T
	s *Server
}

// leadsWithOlder returns a leader of me, n1, n2 and n3, of which some haven't returned from an
// upgrade.
func leadsWithOlder(t *testing.T, older ...string) notarized {
	t.Helper()
	s, l, c := leads(t)
	surroundingsOf(s).Cluster = storingCluster{c, func(cmd *pb.Command) { write(t, s.fsm, cmd) }}
	secret, err := raftfsm.PutSecret(&pb.Secret{Name: "key", Value: "value"})
	if err != nil {
		t.Fatal(err)
	}
	write(t, s.fsm, secret)
	n := notarized{l, t, s}
	for _, m := range c.members {
		n.install(m.NodeID, !slices.Contains(older, m.NodeID))
	}
	n.look(time.Now())
	return n
}

func (n notarized) install(nodeID string, current bool) {
	node, _ := n.fsm.Node(nodeID)
	node = proto.CloneOf(node)
	node.Capabilities = []string{"secrets"}
	if current {
		node.Capabilities = feature.Names()
	}
	write(n.t, n.fsm, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: node}}})
}

func (n notarized) look(began time.Time) (asks bool) {
	for _, k := range proofKinds {
		if err := n.notary.adopt(k, began); err != nil {
			n.t.Fatal(err)
		}
	}
	return n.notary.asks(instanceProofs)
}

// reports lets a node report an instance that needs the secret, and so did its previous version.
func (n notarized) reports(nodeID string, signed bool) *pb.Instance {
	i := once(nodeID, 1, 10)
	i.Spec.Name, i.Spec.OnPartition, i.Spec.Secrets = "shop.web", pb.OnPartition_ON_PARTITION_KEEP, map[string]string{"KEY": "key"}
	i.Spec.Previous = proto.CloneOf(i.GetSpec())
	i.Spec.Previous.Args, i.Spec.UpdateId = []string{"earlier"}, onceID
	if signed {
		i.Proof = n.plans.Sign(i, nil)
	}
	n.s.ledger.Heard(i)
	return i
}

func (n notarized) fetch(id, nodeID string) error {
	_, err := (&secretService{services: n.s.services}).FetchSecrets(n.t.Context(), &pb.FetchSecretsRequest{InstanceId: id, NodeId: nodeID})
	return err
}

func (n notarized) reserve(start rollout.Start) (*ledger.Call, error) {
	calls, _, err := n.starter.reserveStarts(&pb.StartInstanceRequest{Spec: start.Spec, InstanceIds: []string{start.ID}},
		start.Sources...)
	return calls[start.ID], err
}

func TestOnlyWhatFollowsFromAProvenRecordGetsSecrets(t *testing.T) {
	const updateID = "0190a000-0000-7000-8000-000000000002"
	next := func(n notarized, u *pb.Update, start int) (*ledger.Call, error) {
		return n.reserve(rollout.Next(u, n.s.ledger.All()).Starts[start])
	}
	for way, follow := range map[string]func(notarized) (*ledger.Call, error){
		"drain": func(n notarized) (*ledger.Call, error) { return n.plans.Move(onceID, "n1", onNode("n2")) },
		"loss": func(n notarized) (*ledger.Call, error) {
			lose(n.t, n.s, "n1")
			return n.plans.Relocate(n.s.ledger.Get(onceID), n.s.orderable, onNode("n2"))
		},
		"refusal": func(n notarized) (*ledger.Call, error) {
			call, err := n.plans.Move(onceID, "n1", onNode("n2"))
			if err == nil {
				_, err = n.plans.TryNext(call, 3, onNode("n3"))
			}
			return call, err
		},
		"rollback": func(n notarized) (*ledger.Call, error) {
			return next(n, &pb.Update{UpdateId: updateID, Rollback: true}, 0)
		},
		"more instances": func(n notarized) (*ledger.Call, error) { return next(n, &pb.Update{UpdateId: updateID, Count: 2}, 0) },
		"undo": func(n notarized) (*ledger.Call, error) {
			starts, _ := rollout.Undo(&pb.Update{UpdateId: onceID}, n.s.ledger.All())
			return n.reserve(starts[0])
		},
	} {
		for _, signed := range []bool{true, false} {
			n := leadsWithOlder(t)
			n.reports("n1", signed)
			if err := n.fetch(onceID, "n1"); (err == nil) != signed {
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
	n := leadsWithOlder(t)
	n.reports("n1", false).Spec.Secrets = nil
	call, err := n.reserve(rollout.Next(&pb.Update{UpdateId: onceID, Count: 2}, n.s.ledger.All()).Starts[0])
	if err != nil || n.notary.proven(call.Reserved()) {
		t.Errorf("the start is %v, %v", call, err)
	}
}

func TestUndoOfAReleaseDoesNotReturnToAMadeUpInstance(t *testing.T) {
	for _, signed := range []bool{true, false} {
		n := leadsWithOlder(t)
		n.reports("n1", signed)
		version := func(module string) []*pb.Component {
			return []*pb.Component{{Name: "web", Count: 1,
				Spec: fact.WithDefaults(&pb.InstanceSpec{Name: "shop.web", ModuleHash: module})}}
		}
		h := release.History{{App: "shop", Number: 1, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED, Components: version("1")}}
		next := &pb.Release{App: "shop", Components: version("2")}
		h.PlanProven(next, n.s.apps.records, n.notary.proven)
		if before := next.GetChanges()[0].GetSpecBefore(); (before.GetModuleHash() == "1") == signed {
			t.Errorf("signed is %t, and an undo returns to %v", signed, before)
		}
	}
}

func TestNodeGetsNoSecretsForAnInstanceThatHasMovedOrStopped(t *testing.T) {
	n := leadsWithOlder(t)
	first := n.reports("n1", true)
	call, err := n.plans.Move(onceID, "n1", onNode("n2"))
	if err != nil {
		t.Fatal(err)
	}
	moved := proto.CloneOf(call.Reserved())
	moved.Revision, moved.Status = 1, running
	n.s.ledger.Heard(moved, first)
	if err := n.fetch(onceID, "n1"); rpc.CodeOf(err) != rpc.InstanceNotFound {
		t.Errorf("after the move: %v", err)
	}
	stopped := proto.CloneOf(moved)
	stopped.Revision, stopped.Status = 2, pb.InstanceStatus_INSTANCE_STATUS_STOPPED
	n.s.ledger.Heard(stopped)
	if err := n.fetch(onceID, "n2"); rpc.CodeOf(err) != rpc.InstanceNotFound {
		t.Errorf("after the stop: %v", err)
	}
}

func TestAdoptionWaitsAnHourForANodeThatHasNotReturnedFromAnUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, began := leadsWithOlder(t, "n1"), time.Now()
		n.reports("n1", false)
		lose(t, n.s, "n1")
		time.Sleep(ledger.KeepLost - time.Second)
		if n.look(began) {
			t.Fatal("the node may still return with instances")
		}
		time.Sleep(time.Second)
		if !n.look(began) || !n.notary.proven(n.s.ledger.Get(onceID)) {
			t.Fatal("the leader doesn't ask for proofs, or hasn't adopted the instance")
		}
	})
}

func TestAdoptionDoesNotWaitForARemovedNode(t *testing.T) {
	n := leadsWithOlder(t, "n1")
	write(t, n.fsm, raftfsm.PutSetting(raftfsm.SettingRemoved("n1"), raftfsm.Removed))
	if !n.look(time.Now()) {
		t.Error("the leader doesn't ask for proofs")
	}
}

func TestAdoptionWaitsForSilentNodes(t *testing.T) {
	n := leadsWithOlder(t, "n1")
	n.install("n1", true)
	n.recovery.forget("n2")
	if n.look(time.Time{}) {
		t.Error("n2 may run instances without a proof, but the leader asks for proofs")
	}
}

func keyGrant(permissions ...string) []*pb.Grant {
	return []*pb.Grant{{CapabilityId: "kv", ProviderType: "kv", Permissions: permissions}}
}

// reportsGrants lets n1 report an instance that it was sent without grants, and that has some.
func (n notarized) reportsGrants(assigned, reported []*pb.Grant) *pb.Instance {
	i, order := once("n1", 1, 10), &pb.ChangeGrantsRequest{Assign: assigned}
	i.Spec.OnPartition = pb.OnPartition_ON_PARTITION_KEEP
	i.Proof = n.plans.Sign(i, nil)
	if err := n.notary.signChange(i, order); err != nil {
		n.t.Fatal(err)
	}
	i.Proof, i.Grants = order.GetProof(), reported
	n.s.ledger.Heard(i)
	return i
}

// A node could add grants to its record, use them, or drain itself to have a voter use them.
func TestOnlyGrantsFromALeaderCountAndMove(t *testing.T) {
	for reported, want := range map[string]bool{"kv:read": true, "kv:bucket:* kv:read": false} {
		for _, lost := range []bool{false, true} {
			n := leadsWithOlder(t)
			i := n.reportsGrants(keyGrant("kv:read"), keyGrant(strings.Fields(reported)...))
			if err := n.notary.signChange(i, &pb.ChangeGrantsRequest{Assign: keyGrant("kv:write")}); (err == nil) != want {
				t.Errorf("%s: a further grant returns %v", reported, err)
			}
			var call *ledger.Call
			var err error
			if lost {
				lose(t, n.s, "n1")
				call, err = n.plans.Relocate(n.s.ledger.Get(onceID), n.s.orderable, onNode("n2"))
			} else {
				call, err = n.plans.Move(onceID, "n1", onNode("n2"))
			}
			if n.notary.proven(i) != want || (call != nil) != want || want && !n.notary.proven(call.Reserved()) {
				t.Errorf("%s: lost is %t, proven is %t, and the move is %v, %v", reported, lost, n.notary.proven(i), call, err)
			}
		}
	}
}

// Versions 0.3 and 0.4 sign instances, but no changes of their grants.
func TestGrantsFromOlderLeadersAreAdoptedWhileSecretsStillNeedProofs(t *testing.T) {
	n := leadsWithOlder(t)
	n.install("n2", false)
	write(t, n.fsm, raftfsm.PutSetting(raftfsm.SettingAdoptedGrants, ""))
	n.notary.follow()
	i := n.reportsGrants(nil, keyGrant("kv:read"))
	if !n.look(time.Now()) || n.notary.asks(grantProofs) || !n.notary.proven(i) {
		t.Fatalf("during the upgrade, the settings are %q", n.notary.rules.Load().settings)
	}
	n.install("n2", true)
	n.look(time.Now())
	wider := proto.CloneOf(i)
	if wider.Grants = keyGrant("kv:write"); !n.notary.proven(i) || n.notary.proven(wider) {
		t.Errorf("afterwards, proven is %t for its grants, and %t for others", n.notary.proven(i), n.notary.proven(wider))
	}
}

func TestMadeUpInstanceWithSecretsIsNotUpdated(t *testing.T) {
	r, u := servesShop(t), &pb.Update{UpdateId: uuid.NewString(), Name: "shop.web", Count: 2}
	r.reports("n1", false)
	r.refuses("has no proof", &pb.UpdateInstancesRequest{Update: u})
	if call, err := r.reserve(rollout.Next(u, r.s.ledger.All()).Starts[0]); err == nil {
		t.Errorf("the leader starts %v", call.Reserved())
	}
}

package leadership_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// notarized is a [rig.Leader] with its term.
type notarized struct {
	rig.Leader
	*rig.Lead

	s *rig.Node
}

// leadsWithOlder returns a leader of nodes of which some haven't returned from an upgrade.
func leadsWithOlder(t *testing.T, older ...string) notarized {
	t.Helper()
	s, l, _ := rig.Leads(t)
	return notarized{rig.NewLeader(t, s.View, l, nil, older...), l, s}
}

func (n notarized) look(began time.Time) (asks bool) {
	n.Notary.AdoptAll(began)
	return n.Notary.AsksForInstances()
}

func TestAdoptionWaitsAnHourForANodeThatHasNotReturnedFromAnUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, began := leadsWithOlder(t, "n1"), time.Now()
		n.Reports("n1", false)
		rig.Lose(t, n.s.View, "n1")
		time.Sleep(ledger.KeepLost - time.Second)
		if n.look(began) {
			t.Fatal("the node may still return with instances")
		}
		time.Sleep(time.Second)
		if !n.look(began) || !n.Notary.Proven(n.s.Ledger.Get(rig.OnceID)) {
			t.Fatal("the leader doesn't ask for proofs, or hasn't adopted the instance")
		}
	})
}

func TestAdoptionDoesNotWaitForARemovedNode(t *testing.T) {
	n := leadsWithOlder(t, "n1")
	rig.Write(t, n.FSM, raftfsm.PutSetting(raftfsm.SettingRemoved("n1"), raftfsm.Removed))
	if !n.look(time.Now()) {
		t.Error("the leader doesn't ask for proofs")
	}
}

func TestAdoptionWaitsForSilentNodes(t *testing.T) {
	n := leadsWithOlder(t, "n1")
	n.Install("n1", true)
	n.Recovery.Forget("n2")
	if n.look(time.Time{}) {
		t.Error("n2 may run instances without a proof, but the leader asks for proofs")
	}
}

func keyGrant(permissions ...string) []*pb.Grant {
	return []*pb.Grant{{CapabilityId: "kv", ProviderType: "kv", Permissions: permissions}}
}

// reportsGrants lets n1 report an instance that it was sent without grants, and that has some.
func (n notarized) reportsGrants(assigned, reported []*pb.Grant) *pb.Instance {
	i, order := rig.Once("n1", 1, 10), &pb.ChangeGrantsRequest{Assign: assigned}
	i.Spec.OnPartition = pb.OnPartition_ON_PARTITION_KEEP
	i.Proof = n.Plans.Sign(i, nil)
	if err := n.Notary.SignChange(i, order); err != nil {
		n.T.Fatal(err)
	}
	i.Proof, i.Grants = order.GetProof(), reported
	n.s.Ledger.Heard(i)
	return i
}

// A node could add grants to its record, use them, or drain itself to have a voter use them.
func TestOnlyGrantsFromALeaderCountAndMove(t *testing.T) {
	for reported, want := range map[string]bool{"kv:read": true, "kv:bucket:* kv:read": false} {
		for _, lost := range []bool{false, true} {
			n := leadsWithOlder(t)
			i := n.reportsGrants(keyGrant("kv:read"), keyGrant(strings.Fields(reported)...))
			if err := n.Notary.SignChange(i, &pb.ChangeGrantsRequest{Assign: keyGrant("kv:write")}); (err == nil) != want {
				t.Errorf("%s: a further grant returns %v", reported, err)
			}
			var call *ledger.Call
			var err error
			if lost {
				rig.Lose(t, n.s.View, "n1")
				call, err = n.Plans.Relocate(n.s.Ledger.Get(rig.OnceID), n.s.Orderable, rig.OnNode("n2"))
			} else {
				call, err = n.Plans.Move(rig.OnceID, "n1", rig.OnNode("n2"))
			}
			if n.Notary.Proven(i) != want || (call != nil) != want || want && !n.Notary.Proven(call.Reserved()) {
				t.Errorf("%s: lost is %t, proven is %t, and the move is %v, %v", reported, lost, n.Notary.Proven(i), call, err)
			}
		}
	}
}

// Versions 0.3 and 0.4 sign instances, but no changes of their grants.
func TestGrantsFromOlderLeadersAreAdoptedWhileSecretsStillNeedProofs(t *testing.T) {
	n := leadsWithOlder(t)
	n.Install("n2", false)
	rig.Write(t, n.FSM, raftfsm.PutSetting(raftfsm.SettingAdoptedGrants, ""))
	n.Notary.Follow()
	i := n.reportsGrants(nil, keyGrant("kv:read"))
	if !n.look(time.Now()) || n.Notary.AsksForGrants() || !n.Notary.Proven(i) {
		t.Fatalf("during the upgrade, the settings are %q", n.Notary.Settings())
	}
	n.Install("n2", true)
	n.look(time.Now())
	wider := proto.CloneOf(i)
	if wider.Grants = keyGrant("kv:write"); !n.Notary.Proven(i) || n.Notary.Proven(wider) {
		t.Errorf("afterwards, proven is %t for its grants, and %t for others", n.Notary.Proven(i), n.Notary.Proven(wider))
	}
}

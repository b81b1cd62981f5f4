package operator

import (
	"errors"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// keyless is a node that can issue certificates only with the settings from a snapshot.
type keyless struct{ Access }

func (keyless) Adopt(*pb.Security) error { return nil }

func (keyless) CheckFounder(saved *pb.Security) error {
	if saved == nil {
		return errors.New("no authority")
	}
	return nil
}

func TestNewQuorumNeedsAFounderThatCanIssueCertificates(t *testing.T) {
	t.Parallel()
	voter, n := twoNodes(t)
	waitFor(t, "a standby", func() bool { return len(n.cluster.Standbys()) == 1 })
	n.cfg.Access = keyless{}
	before := n.cluster.Quorum()
	must(t, voter.cluster.Leave())
	voter.stop()
	waitFor(t, "the voter to be missed", func() bool {
		return n.cluster.Leadership().NodeID == "" && n.byID()[voter.cfg.NodeID].State != "alive"
	})
	withKeys := &pb.RecoverQuorumRequest{Security: &pb.Security{}}
	wantError(t, errorOf(n.RecoverQuorum(t.Context(), nil)), "no authority")
	n.recovering.Lock() // as another call does
	wantError(t, errorOf(n.RecoverQuorum(t.Context(), withKeys)), "already founding")
	n.recovering.Unlock()
	waitFor(t, "a new quorum", func() bool { // Raft may still remember its leader
		return errorOf(n.RecoverQuorum(t.Context(), withKeys)) == nil
	})
	if got := n.cluster.Quorum(); got.Generation != before.Generation+1 {
		t.Errorf("the quorum %v follows %v", got, before)
	}
}

func TestGroupIsFoundedAgainOnlyIfNoNodeMayHaveANewerCopy(t *testing.T) {
	t.Parallel()
	n, silent := twoNodes(t)
	n.foundKeys(t, "gone")
	silent.server.Stop()
	recovers := func(force bool, want string, lost bool) {
		t.Helper()
		wantError(t, errorOf(n.RecoverQuorum(t.Context(), &pb.RecoverQuorumRequest{Force: force})), want)
		_, founder, _ := n.fsm.Founding(raftfsm.SettingReplicas)
		if (founder == "gone") != lost {
			t.Fatalf("after %q, the founder is %s", want, founder)
		}
	}
	recovers(false, "other is alive but did not report", true)
	n.refounding.Lock() // as another call does
	recovers(true, "already founding", true)
	n.refounding.Unlock()
	recovers(true, "<nil>", false)
}

func TestRecoveryIsAdvisedOnlyForAGroupWithoutQuorum(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", 1)
	for voter, want := range map[string]int{n.cfg.NodeID: 0, "gone": 1} {
		n.data.copy.Store(&pb.DataCopy{Generation: 1, FounderId: keys.Founder, LastIndex: 1, VoterIds: []string{voter}})
		got := n.quorumWarnings(tally{Groups: append(n.groups(), keys), Now: n.askHolders(t.Context(), nil)})
		if len(got) != want {
			t.Errorf("with the voter %s, the warnings are %q", voter, got)
		}
	}
}

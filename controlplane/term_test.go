package controlplane

import (
	"log/slog"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestLeaseIsGrantedOnlyWhileMostVotersAreInTheLeadersTerm(t *testing.T) {
	for _, test := range []struct {
		terms   [3]uint64 // of me, n1 and n2
		deposed bool
		granted bool
	}{
		{terms: [3]uint64{1, 1, 1}, granted: true},
		{terms: [3]uint64{1, 1, 1}, deposed: true, granted: true}, // Raft's own check is not used
		{terms: [3]uint64{1, 2, 1}, granted: true},                // a candidate that got no other vote
		// there may be a new leader that this node does not know
		{terms: [3]uint64{1, 2, 2}},
		// its own vote for another candidate doesn't count either
		{terms: [3]uint64{2, 1, 2}},
		// n1 and n2 have not voted in that term
		{terms: [3]uint64{2, 1, 1}, granted: true},
	} {
		s, _, c := leads(t)
		t.Cleanup(func() { _ = s.Peers.Close() })
		voters := []string{"me", "n1", "n2"}
		for n, in := range test.terms {
			term := &atomic.Uint64{}
			term.Store(in)
			if n == 0 {
				rig.SurroundingsOf(s.View).Cluster = rig.VotingCluster{
					Cluster: c, VoterIDs: voters, Current: term, Outvoted: test.deposed,
				}
				continue
			}
			g := rpc.NewServer(rpc.ServerConfig{})
			pb.RegisterControlPlaneServiceServer(g,
				New(Config{NodeID: voters[n], Log: slog.New(slog.DiscardHandler)},
					rig.VotingCluster{Cluster: c, Current: term}, s.FSM, s.Peers, rig.DiscardEvents{}))
			c.Nodes[n].RPCAddr = rig.DialServed(t, g).Target()[len("passthrough:///"):]
		}
		resp, err := s.RenewContact(t.Context(), &pb.RenewContactRequest{NodeId: "n3"})
		if granted := resp.GetValidFor().AsDuration() == instances.LeaseLength; granted != test.granted ||
			(!granted && rpc.CodeOf(err) != rpc.NoLeader) {
			t.Errorf("in terms %v, deposed %t, granted is %t: %v", test.terms, test.deposed, granted, err)
		}
	}
}

func TestNodeAtTheAddressOfADeadVoterDoesNotConfirmTheTerm(t *testing.T) {
	r, renew := servesShop(t), &pb.RenewContactRequest{NodeId: "n3"}
	r.Others.Answer(&pb.CheckTermResponse{Term: 1})
	r.Raft.VoterIDs = []string{"me", "n1", "unknown"}
	r.Raft.Nodes[1].State, r.Raft.Nodes[1].RPCAddr = "dead", "here"
	r.Accepts(renew)
	r.Raft.Nodes[2].RPCAddr = "here"
	r.Refuses("may no longer be the leader", renew)
}

func TestCallerIsSentToTheNextLeaderIfTheTermEndsDuringAnOrder(t *testing.T) {
	for _, req := range []proto.Message{
		startOf(rig.SpecOf("blog")), rig.ScalingOf("blog.web"), &pb.RevokeCapabilityRequest{Ref: "blog.web", CapabilityId: "kv"},
		&pb.StopInstanceRequest{Refs: []string{"live"}}, &pb.StopInstanceRequest{Refs: []string{"ended"}},
		&pb.StopInstanceRequest{Refs: []string{"silent"}},
	} {
		r := servesShop(t)
		rig.WithProviders(t, r.s.View, nil, rig.Provider("kv", "kv", "memory"))
		r.Runs(rig.SpecOf("blog"))
		r.s.Ledger.Heard(rig.Web("live", "n1", rig.Running),
			rig.Web("ended", "n1", rig.Stopped), rig.Web("silent", "dead", rig.Running))
		end := r.ShortTerm()
		r.Others.Down.Store(true)
		r.Others.OnCall, r.Raft.OnApply = end, func(cmd *pb.Command) { rig.Write(t, r.FSM, cmd); end() }
		r.Fails("is not the leader", req)
	}
}

// A list of unmoved instances is final, so a node that shut down during an election stopped them.
func TestDrainThatOutlastsTheTermIsLeftToTheNextLeader(t *testing.T) {
	r := servesShop(t)
	r.Runs(rig.SpecOf("blog", rig.Restarted))
	r.Others.Down.Store(true)
	r.Accepts(&pb.DrainNodeRequest{Node: "n1"})
	r.Runs(rig.SpecOf("wiki", rig.Restarted))
	r.Others.OnCall = r.ShortTerm()
	if err := r.Call(&pb.DrainNodeRequest{Node: "n1"}); rpc.CodeOf(err) != rpc.NoLeader {
		t.Errorf("got %v, want an error that callers retry", err)
	}
}

func TestLeaderOrdersNothingAfterItsTerm(t *testing.T) {
	r := servesShop(t)
	r.Runs(rig.SpecOf("blog", rig.Restarted))
	r.Plans.End()
	r.Refuses("is not the leader", startOf(rig.SpecOf("wiki")))
	r.ShortTerm()()
	r.Refuses("is not the leader", &pb.RebalanceRequest{})
	r.Refuses("is not the leader", &pb.WatchEventsRequest{Follow: true})
	r.HasNotCalled("StartInstance")
}

func TestLostOrUnheardNodeGetsNoLease(t *testing.T) {
	r := servesShop(t)
	r.recovery.Forget("n2")
	r.Refuses("has not reported its instances", &pb.RenewContactRequest{NodeId: "n2"})
	r.Refuses("is not registered", &pb.RenewContactRequest{NodeId: "n4"})
	rig.Lose(t, r.s.View, "n1")
	resp, err := r.s.RenewContact(t.Context(), &pb.RenewContactRequest{NodeId: "n1"})
	if resp.GetValidFor() != nil || resp.GetFence().GetNodeEpoch() != 1 {
		t.Errorf("a lost node gets %v, %v", resp, err)
	}
}

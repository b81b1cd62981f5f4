package controlplane

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// votingCluster has voters and a term.
type votingCluster struct {
	simulatedCluster
	voters  []string
	term    *atomic.Uint64
	deposed bool // according to Raft's own check
}

func (c votingCluster) Voters() []string { return c.voters }
func (c votingCluster) Term() uint64     { return c.term.Load() }

func (c votingCluster) VerifyLeader(context.Context) error {
	if c.deposed {
		return errors.New("node is not the leader")
	}
	return nil
}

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
		t.Cleanup(func() { _ = s.peers.Close() })
		voters := []string{"me", "n1", "n2"}
		for n, in := range test.terms {
			term := &atomic.Uint64{}
			term.Store(in)
			if n == 0 {
				surroundingsOf(s).Cluster = votingCluster{c, voters, term, test.deposed}
				continue
			}
			g := rpc.NewServer(rpc.ServerConfig{})
			pb.RegisterControlPlaneServiceServer(g,
				New(Config{NodeID: voters[n], Log: slog.New(slog.DiscardHandler)},
					votingCluster{c, nil, term, false}, s.fsm, s.peers, discardEvents{}))
			c.members[n].RPCAddr = dialServed(t, g).Target()[len("passthrough:///"):]
		}
		resp, err := s.RenewContact(t.Context(), &pb.RenewContactRequest{NodeId: "n3"})
		if granted := resp.GetValidFor().AsDuration() == contactFor; granted != test.granted ||
			(!granted && rpc.CodeOf(err) != rpc.NoLeader) {
			t.Errorf("in terms %v, deposed %t, granted is %t: %v", test.terms, test.deposed, granted, err)
		}
	}
}

func TestNodeAtTheAddressOfADeadVoterDoesNotConfirmTheTerm(t *testing.T) {
	r, renew := servesShop(t), &pb.RenewContactRequest{NodeId: "n3"}
	r.others.answer(&pb.CheckTermResponse{Term: 1})
	r.raft.voters = []string{"me", "n1", "unknown"}
	r.raft.members[1].State, r.raft.members[1].RPCAddr = "dead", "here"
	r.accepts(renew)
	r.raft.members[2].RPCAddr = "here"
	r.refuses("may no longer be the leader", renew)
}

func TestCallerIsSentToTheNextLeaderIfTheTermEndsDuringAnOrder(t *testing.T) {
	for _, req := range []proto.Message{
		startOf(specOf("blog")), scalingOf("blog.web"), &pb.RevokeCapabilityRequest{Ref: "blog.web", CapabilityId: "kv"},
		&pb.StopInstanceRequest{Refs: []string{"live"}}, &pb.StopInstanceRequest{Refs: []string{"ended"}},
		&pb.StopInstanceRequest{Refs: []string{"silent"}},
	} {
		r := servesShop(t)
		withProviders(t, r.s, nil, aProvider("kv", "kv", "memory"))
		r.runs(specOf("blog"))
		r.s.ledger.Heard(web("live", "n1", running), web("ended", "n1", stopped), web("silent", "dead", running))
		end := r.shortTerm()
		r.others.down.Store(true)
		r.others.onCall, r.raft.apply = end, func(cmd *pb.Command) { write(t, r.fsm, cmd); end() }
		r.fails("is not the leader", req)
	}
}

// A list of unmoved instances is final, so a node that shut down during an election stopped them.
func TestDrainThatOutlastsTheTermIsLeftToTheNextLeader(t *testing.T) {
	r := servesShop(t)
	r.runs(specOf("blog", restarted))
	r.others.down.Store(true)
	r.accepts(&pb.DrainNodeRequest{Node: "n1"})
	r.runs(specOf("wiki", restarted))
	r.others.onCall = r.shortTerm()
	if err := r.call(&pb.DrainNodeRequest{Node: "n1"}); rpc.CodeOf(err) != rpc.NoLeader {
		t.Errorf("got %v, want an error that callers retry", err)
	}
}

func TestLeaderOrdersNothingAfterItsTerm(t *testing.T) {
	r := servesShop(t)
	i := r.s.ledger.Get(r.runs(specOf("blog", restarted)))
	r.plans.End()
	r.refuses("is not the leader", startOf(specOf("wiki")))
	if _, err := r.mover.move(t.Context(), i, "drain", onNode("n2"), nil); rpc.CodeOf(err) != rpc.NoLeader {
		t.Errorf("a move returns %v", err)
	}
	r.shortTerm()()
	r.refuses("is not the leader", &pb.RebalanceRequest{})
	r.refuses("is not the leader", &pb.WatchEventsRequest{Follow: true})
	r.hasNotCalled("StartInstance")
}

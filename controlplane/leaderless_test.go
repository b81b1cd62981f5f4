package controlplane

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// leaderlessCluster is a cluster that has lost its leader.
type leaderlessCluster struct{ rig.Cluster }

func (leaderlessCluster) Leadership() cluster.Leadership { return cluster.Leadership{} }
func (leaderlessCluster) Voters() []string               { return []string{"me", "n1", "n2"} }

// accepted returns the context of a call whose caller accepts a copy.
func accepted(ctx context.Context) context.Context {
	sent, _ := metadata.FromOutgoingContext(rpc.AcceptCopy(ctx))
	return metadata.NewIncomingContext(ctx, sent)
}

// The voters n1 and n2 died, and gossip has not noticed it yet.
func TestVoterAnswersFromItsCopyAfterAnElectionWouldBeOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := leaderlessCluster{}
		for _, id := range []string{"me", "n1", "n2"} {
			c.Nodes = append(c.Nodes, cluster.Member{NodeID: id, Name: id, State: "alive", Voter: true})
		}
		s := New(Config{NodeID: "me", NodeName: "me", Log: slog.New(slog.DiscardHandler)}, c, raftfsm.New(), rpc.NewPeers(nil),
			rig.DiscardEvents{})
		s.Ledger.Heard(rig.Instance("a", "me", 1, 1, rig.Running),
			rig.Instance("b", "n1", 1, 1, rig.Running), rig.Instance("c", "n2", 1, 1, rig.Crashed))
		s.Reporters.Begin("n1")
		s.Reporters.End("n1")
		ask := &pb.GetClusterStatusRequest{}
		if _, err := s.GetClusterStatus(accepted(t.Context()), ask); rpc.CodeOf(err) != rpc.NoLeader {
			t.Fatalf("during an election: %v", err)
		}
		time.Sleep(view.ElectionMost)
		if _, err := s.GetClusterStatus(t.Context(), ask); rpc.CodeOf(err) != rpc.NoLeader {
			t.Errorf("a caller that accepts no copy: %v", err)
		}
		status, err := s.GetClusterStatus(accepted(t.Context()), ask)
		if err != nil {
			t.Fatal(err)
		}
		counts, silent := status.GetInstances(), status.GetCopy().GetSilentNodes()
		if counts["running"] != 1 || counts["unknown"] != 1 || counts["crashed"] != 1 {
			t.Errorf("the instances are %v", counts)
		}
		if len(silent) != 2 || silent[0].GetSilentFor().AsDuration() != view.ElectionMost || silent[1].GetSilentFor() != nil {
			t.Errorf("the silent nodes are %v", silent)
		}
		b, err := s.QueryInstance(accepted(t.Context()), &pb.QueryInstanceRequest{Ref: "b"})
		if err != nil || b.GetInstance().GetSilentFor().AsDuration() != view.ElectionMost {
			t.Errorf("the instance of a silent node is %v, %v", b, err)
		}
		// it may be on n2, of which nothing is known
		if _, err := s.QueryInstance(accepted(t.Context()), &pb.QueryInstanceRequest{Ref: "d"}); rpc.CodeOf(err) != rpc.NoLeader {
			t.Errorf("an instance that is not in the copy: %v", err)
		}
	})
}

// Each node asked all others every five seconds. With a hundred nodes, their handshakes alone kept
// the cluster overloaded.
func TestOnlyTheStandbyAsksAllAgentsToSendAlerts(t *testing.T) {
	for _, id := range []string{"agent", "standby"} {
		synctest.Test(t, func(t *testing.T) {
			c := leaderlessCluster{}
			c.Nodes = []cluster.Member{{NodeID: id, State: "alive"}, {NodeID: "other", State: "alive"}}
			asked := false
			peers := rpc.NewPeersOver(func(string, string) (rpc.Conn, error) {
				asked = true
				return &rig.OtherNodes{}, nil
			})
			cfg := Config{NodeID: id, Log: slog.New(slog.DiscardHandler), Standbys: func() []string { return []string{"standby"} }}
			s := New(cfg, c, raftfsm.New(), peers, rig.DiscardEvents{})
			s.Vacancy.Leaderless()
			time.Sleep(view.TellAfter)
			if _, err := s.Problems(t.Context()); asked != (id == "standby") || asked != (err == nil) {
				t.Errorf("the %s has asked the agents: %t, %v", id, asked, err)
			}
			status, err := s.GetClusterStatus(accepted(t.Context()), &pb.GetClusterStatusRequest{})
			if len(status.GetProblems().GetAll()) == 0 {
				t.Errorf("the %s shows its users no problem: %v", id, err)
			}
		})
	}
}

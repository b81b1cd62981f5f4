package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// RemoveVoter implements the RPC.
func (s *Service) RemoveVoter(ctx context.Context, req *pb.RemoveVoterRequest) (*pb.RemoveVoterResponse, error) {
	if err := s.leading(); err != nil {
		return nil, err
	}
	m, err := s.resolve(req.GetNode())
	if err != nil {
		return nil, err
	}
	voters, members := s.cluster.Voters(), s.byID()
	live := 0
	for _, id := range voters {
		if id != m.NodeID && members[id].State == "alive" {
			live++
		}
	}
	switch rest := len(voters) - 1; {
	case !m.Voter:
		return nil, rpc.Errorf(rpc.InvalidRequest, "node %s is not a voter; see wasmatrix operator raft ls", m.Name)
	case m.NodeID == s.cfg.NodeID:
		return nil, rpc.Errorf(rpc.InvalidRequest,
			"node %s is the leader: transfer leadership first, with wasmatrix operator raft transfer", m.Name)
	case req.GetForce():
	case live < rest/2+1:
		return nil, rpc.Errorf(rpc.InvalidRequest,
			"without %s, only %d of %d voters would be alive, too few to elect a leader: "+
				"bring a dead voter back or remove it first, or remove %s anyway with --force", m.Name, live, rest, m.Name)
	case m.State == "alive":
		return nil, rpc.Errorf(rpc.InvalidRequest,
			"node %s is alive, so the cluster may make it a voter again: "+
				"stop the node, and another one replaces it, or remove it anyway with --force", m.Name)
	}
	if err := s.cluster.RemoveVoter(ctx, m.NodeID); err != nil {
		return nil, fmt.Errorf("remove voter %s: %w", m.Name, err)
	}
	s.cfg.Log.WarnContext(ctx, "an operator removed a voter", "peer", m.Name, "peer_id", m.NodeID, "force", req.GetForce())
	return &pb.RemoveVoterResponse{NodeId: m.NodeID, Name: m.Name}, nil
}

// TransferLeadership implements the RPC.
//
// The node that was asked calls the leader directly and then waits for the new one. Normal
// forwarding wouldn't work, because it ends a call when the leader changes.
func (s *Service) TransferLeadership(
	ctx context.Context, req *pb.TransferLeadershipRequest,
) (*pb.TransferLeadershipResponse, error) {
	before := s.cluster.Leadership()
	switch {
	case req.GetDirect() || before.Self:
		if err := s.handOver(ctx, req.GetTo()); err != nil || req.GetDirect() {
			return &pb.TransferLeadershipResponse{}, err
		}
	case before.Addr == "":
		return nil, rpc.Errorf(rpc.NoLeader, "no leader is known at the moment; if that lasts, see wasmatrix operator raft ls")
	default:
		c := s.client(before.NodeID, before.Addr)
		_, err := c.TransferLeadership(ctx, &pb.TransferLeadershipRequest{To: req.GetTo(), Direct: true})
		if err != nil {
			return nil, rpc.FromError(err)
		}
	}
	resp, err := s.waitLeader(ctx, req.GetTo(), before)
	if err == nil {
		s.moveGroups(ctx, req, resp)
	}
	return resp, err
}

// handOver makes another voter the leader.
func (s *Service) handOver(ctx context.Context, to string) error {
	if err := s.leading(); err != nil {
		return err
	}
	members := s.byID()
	var heirs []string
	for _, id := range s.cluster.Voters() {
		if id != s.cfg.NodeID && members[id].State == "alive" {
			heirs = append(heirs, members[id].Name)
		}
	}
	slices.Sort(heirs)
	if to == "" {
		if len(heirs) == 0 {
			return rpc.Errorf(rpc.InvalidRequest,
				"node %s leads, and no other voter is alive; see wasmatrix operator raft ls", s.cfg.NodeName)
		}
		return s.cluster.TransferLeadership(ctx)
	}
	m, err := s.resolve(to)
	switch {
	case err != nil:
		return err
	case m.NodeID == s.cfg.NodeID:
		return nil // it already leads
	case !slices.Contains(heirs, m.Name):
		return rpc.Errorf(rpc.InvalidRequest, "node %s can't lead: it must be one of the live voters (%s)",
			m.Name, strings.Join(append(heirs, s.cfg.NodeName), ", "))
	}
	return handOverTo(ctx, s.cluster.Metadata(), m.NodeID)
}

// waitLeader waits until this node knows the new leader: the requested node, or any other than
// before.
func (s *Service) waitLeader(ctx context.Context, to string, before cluster.Leadership) (*pb.TransferLeadershipResponse, error) {
	for {
		changed := s.cluster.Changed()
		now := s.cluster.Leadership()
		name := s.byID()[now.NodeID].Name
		asked := to != "" && (to == name || to == now.NodeID)
		if now.NodeID != "" && (asked || to == "" && now.NodeID != before.NodeID) {
			return &pb.TransferLeadershipResponse{LeaderId: now.NodeID, LeaderName: name, Term: now.Term}, nil
		}
		if now.NodeID != "" && now.Term > before.Term {
			return nil, rpc.Errorf(rpc.NoLeader, "node %s has won the election instead; try again", name)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, rpc.Errorf(rpc.Timeout,
				"leadership was transferred, but this node doesn't know the new leader yet: %w", ctx.Err())
		}
	}
}

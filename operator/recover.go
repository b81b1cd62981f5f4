package operator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// leadTimeout is how long the only voter of a new quorum may take to elect itself.
const leadTimeout = 30 * time.Second

// RecoverQuorum implements the RPC.
func (s *Service) RecoverQuorum(ctx context.Context, req *pb.RecoverQuorumRequest) (*pb.RecoverQuorumResponse, error) {
	if !s.recovering.TryLock() {
		return nil, rpc.Errorf(rpc.InvalidRequest,
			"node %s is already founding a new quorum; see wasmatrix operator raft ls", s.cfg.NodeName)
	}
	defer s.recovering.Unlock()
	surveyed := s.survey(ctx)
	if groups, err := s.foundGroups(ctx, surveyed, req); err != nil || len(groups) > 0 {
		return &pb.RecoverQuorumResponse{Groups: groups}, err
	}
	p, err := surveyed.judge(req.GetForce())
	if err != nil {
		return nil, err
	}
	resp := &pb.RecoverQuorumResponse{
		FounderId: s.cfg.NodeID, FounderName: s.cfg.NodeName, Survivors: p.Survivors, LastIndex: p.LastIndex,
		Generation: s.cluster.Quorum().Generation + 1,
	}
	metadata := &pb.RecoveredGroup{
		Group: raftcopy.Metadata, FounderId: s.cfg.NodeID, FounderName: s.cfg.NodeName, LastIndex: p.LastIndex,
		Generation: resp.GetGeneration(), Loss: surveyed.loss(raftcopy.Metadata, s.cfg.NodeID),
	}
	resp.Groups = append([]*pb.RecoveredGroup{metadata}, surveyed.groups(resp.GetGeneration())...)
	for _, id := range p.GivenUp {
		resp.GivenUp = append(resp.GivenUp, surveyed.name(id))
	}
	slices.Sort(resp.GivenUp)
	if s.cfg.Access != nil {
		if err := s.cfg.Access.CheckFounder(req.GetSecurity()); err != nil {
			return nil, err
		}
	}
	if req.GetDryRun() {
		return resp, nil
	}
	if s.cfg.Access != nil {
		if err := s.cfg.Access.Adopt(req.GetSecurity()); err != nil {
			return nil, err
		}
	}
	settings := func(q cluster.Quorum) map[string]string { return foundings(surveyed.groups(q.Generation)) }
	if err := s.cluster.FoundQuorum(p.GivenUp, settings); err != nil {
		return nil, err
	}
	// The new quorum exists from here on, even if the caller has disconnected.
	ctx, cancel := context.WithTimeout(ctx, leadTimeout)
	defer cancel()
	for {
		changed := s.cluster.Changed()
		if now := s.cluster.Leadership(); now.Self {
			resp.Generation, resp.Term = s.cluster.Quorum().Generation, now.Term
			return resp, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, fmt.Errorf("a new quorum was founded, but node %s does not lead it yet; "+
				"see wasmatrix operator raft ls: %w",
				s.cfg.NodeName, ctx.Err())
		}
	}
}

// foundGroups lets the metadata's leader, if there is one, found the groups again that have lost
// their quorum, and returns these.
func (s *Service) foundGroups(ctx context.Context, surveyed survey, req *pb.RecoverQuorumRequest) ([]*pb.RecoveredGroup, error) {
	for _, m := range surveyed.Members {
		if !surveyed.States[m.NodeID].GetLeads() {
			continue
		}
		c := s.client(m.NodeID, m.RPCAddr)
		resp, err := c.FoundGroups(ctx, &pb.FoundGroupsRequest{DryRun: req.GetDryRun(), Force: req.GetForce()})
		if err != nil {
			return nil, rpc.FromError(err)
		}
		return resp.GetGroups(), nil
	}
	return nil, nil
}

func (s *Service) survey(ctx context.Context) survey {
	members := s.cluster.Members()
	states, silent := s.askAll(ctx, members)
	names := map[string]string{}
	for id, n := range s.lastKnown() {
		names[id] = n.GetName()
	}
	return survey{
		Self: s.cfg.NodeID, ClusterID: s.cluster.ClusterID(), Members: members, States: states, Silent: silent, Names: names,
	}
}

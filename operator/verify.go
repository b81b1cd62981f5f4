package operator

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/internal/calendar"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// verifyFirst is the longest time from a node's start to its first search for damage. Hosts may be
	// restarted every day.
	verifyFirst = calendar.Hour
	// verifyEvery is the time between two searches. With the time that one takes, damage is found
	// within a day.
	verifyEvery = 8 * calendar.Hour
)

// keepVerifying reads this node's copies in the background.
func (s *Service) keepVerifying(ctx context.Context) {
	for rest := verifyFirst/2 + rand.N(verifyFirst/2); ; rest = verifyEvery { //nolint:gosec // not a secret
		if !retry.Pause(ctx, rest) {
			return
		}
		for _, c := range s.verify(ctx, damage.Background) {
			if c.GetError() != "" && ctx.Err() == nil {
				s.cfg.Log.WarnContext(ctx, "could not search this node's copy for damage", "group", c.GetGroup(), "err", c.GetError())
			}
		}
	}
}

// VerifyCopies implements the RPC.
func (s *Service) VerifyCopies(ctx context.Context, req *pb.VerifyCopiesRequest) (*pb.VerifyCopiesResponse, error) {
	if req.GetLocal() {
		return &pb.VerifyCopiesResponse{Copies: s.verify(ctx, damage.Now)}, nil
	}
	holders, err := s.holdersOfLeader(ctx)
	if err != nil {
		return nil, err
	}
	results := make([][]*pb.VerifiedCopy, len(holders))
	var asked sync.WaitGroup
	for i, m := range holders {
		asked.Go(func() { results[i] = s.verifyOn(ctx, m) })
	}
	asked.Wait()
	return &pb.VerifyCopiesResponse{Copies: slices.Concat(results...)}, ctx.Err()
}

// holdersOfLeader returns the voters and the standby as the leader knows them, or else this node.
func (s *Service) holdersOfLeader(ctx context.Context) (all []cluster.Member, _ error) {
	st := s.state()
	if leader, known := s.cluster.Member(s.cluster.Leadership().NodeID); known && !leader.Self {
		var err error
		if st, err = s.ask(ctx, leader, &pb.ListRaftRequest{Local: true}); err != nil {
			return nil, err
		}
	}
	ids := st.GetVoterIds()
	if copies := st.GetCopies(); len(copies) > 0 {
		ids = slices.Concat(copies[0].GetVoterIds(), copies[0].GetStandbyIds())
	}
	if len(ids) == 0 {
		return nil, rpc.Errorf(rpc.NoLeader, "node %s knows no leader and no voters; ask a voter", s.cfg.NodeName)
	}
	return s.members(ids), nil
}

func (s *Service) verifyOn(ctx context.Context, m cluster.Member) []*pb.VerifiedCopy {
	if m.State != "alive" {
		return []*pb.VerifiedCopy{{Node: m.Name, Error: "it " + isDead}}
	}
	c := s.client(m.NodeID, m.RPCAddr)
	resp, err := c.VerifyCopies(ctx, &pb.VerifyCopiesRequest{Local: true})
	if err != nil {
		return []*pb.VerifiedCopy{{Node: m.Name, Error: rpc.FromError(err).Message}}
	}
	return resp.GetCopies()
}

// verify reads all copies of this node.
func (s *Service) verify(ctx context.Context, pace damage.Pace) (all []*pb.VerifiedCopy) {
	for _, name := range []string{raftcopy.Metadata, raftcopy.Keys, raftcopy.Databases} {
		// A node that has lost its vote may have an old copy, which no leader brings up to date.
		if c := s.copies[name].Copy(); c == nil || pace == damage.Background && c.GetLeaderId() == "" {
			continue
		}
		found, err := s.copies[name].Verify(ctx, pace)
		if name == raftcopy.Metadata && err == nil && len(found) == 0 {
			found = s.compareMetadata(ctx)
		}
		result := &pb.VerifiedCopy{Node: s.cfg.NodeName, Group: name, Damage: raftcopy.Describe(found)}
		if err != nil {
			result.Error = err.Error()
		}
		all = append(all, result)
	}
	return append(all, s.verifyBlobs(ctx, pace)...)
}

// compareMetadata compares this node's metadata with that of the voters at the same entry. If most
// of them agree on something else, this node gets a new copy.
func (s *Service) compareMetadata(ctx context.Context) []damage.Finding {
	ours, index := s.fsm.Digest()
	voters := s.cluster.Voters()
	if index == 0 || !s.cluster.Votes() {
		return nil
	}
	others := map[string]int{} // how many voters have each other digest
	for _, m := range s.members(voters) {
		if m.Self || m.State != "alive" {
			continue
		}
		st, err := s.ask(ctx, m, &pb.ListRaftRequest{Local: true, WithDigest: true})
		if err != nil || st.GetDigestIndex() != index || bytes.Equal(st.GetDigest(), ours) {
			continue // a voter that doesn't answer is reported by its own check
		}
		if others[string(st.GetDigest())]++; others[string(st.GetDigest())] > len(voters)/2 {
			return s.cluster.Metadata().Differs(index)
		}
	}
	return nil
}

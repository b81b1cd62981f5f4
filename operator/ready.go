package operator

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// promotedWithin is how long after its start a node may expect to replace a missing voter.
	promotedWithin = 10 * time.Second
	// enoughVoters is how many voters with current copies let any host be restarted.
	enoughVoters = 3
)

// What [Service.Ready] has found since the node's start.
const (
	neverCurrent = iota
	currentVoter
	formerVoter // it was a current voter, and has lost its vote since
)

// Ready returns an error if this node is a voter, or is about to become one, and lacks a good,
// current copy of any group. So the next host can be restarted when it returns nil. status is the
// leader's: a node that has lost its copy doesn't know that it votes.
//
// When one of five voters leaves, a healthy one loses its vote too, and gets it back later. It has
// served without copies meanwhile, so it stays ready while it fetches them.
func (s *Service) Ready(ctx context.Context, status *pb.GetClusterStatusResponse) error {
	if err := s.bootstrapStuck(); err != nil {
		return err
	}
	if s.cluster.Disk().Bad() && cluster.MostVotersWork(s.cluster.Members(), s.cluster.Voters()) {
		return rpc.Errorf(rpc.NoLeader, "writes to this node's disk hang or fail; see its log")
	}
	self, _ := s.cluster.Member(s.cfg.NodeID)
	if self.Aside != nil {
		return rpc.Errorf(rpc.NoLeader, "this node is set aside: %s", self.Aside.String())
	}
	if self.AgentOnly {
		return nil
	}
	if !slices.Contains(status.GetVoters(), s.cfg.NodeName) {
		s.readiness.CompareAndSwap(currentVoter, formerVoter)
		if len(status.GetVoters()) > 1 && time.Since(s.started) < promotedWithin && hasAbsent(status.GetCopies()) {
			return rpc.Errorf(rpc.NoLeader, "this node is about to replace a missing voter")
		}
		return nil
	}
	err := s.copiesReady(ctx)
	switch {
	case err == nil:
		s.readiness.Store(currentVoter)
	case s.readiness.Load() == formerVoter && len(status.GetVoters()) > enoughVoters &&
		!slices.ContainsFunc(status.GetCopies(), func(c *pb.DataCopies) bool { return len(c.GetGood()) < enoughVoters }):
		return nil
	}
	return err
}

func (s *Service) copiesReady(ctx context.Context) error {
	var checks errgroup.Group
	for _, g := range s.groups() {
		checks.Go(func() error {
			if err := s.copies[g.Name].Ready(ctx); err != nil {
				return rpc.Errorf(rpc.NoLeader, "this voter's copy of the %s is not current: %s", g.Name, err.Error())
			}
			return nil
		})
	}
	if err := checks.Wait(); err != nil {
		return err
	}
	return s.blobsReady()
}

func hasAbsent(all []*pb.DataCopies) bool {
	return len(all) > 0 && slices.ContainsFunc(all[0].GetLacking(), (*pb.LackingCopy).GetAbsent)
}

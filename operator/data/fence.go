package data

import (
	"context"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A call of a deposed leader may arrive after its successor has finished the restore, and the app
// has written again. So each change first takes the turn for its data, and then asks the present
// leader. Whatever follows that answer waits for the turn.

// CheckRestoreFence implements the RPC.
func (s *Service) CheckRestoreFence(
	ctx context.Context, req *pb.CheckRestoreFenceRequest,
) (*pb.CheckRestoreFenceResponse, error) {
	return &pb.CheckRestoreFenceResponse{}, s.cfg.Control.CheckRestoreFence(ctx, req.GetFence())
}

// checkFence returns an error unless a fence is nil, or its restore may still change data.
func (s *Service) checkFence(ctx context.Context, fence *pb.RestoreFence) error {
	if fence == nil {
		return nil
	}
	leader := s.cfg.Cluster.Leadership()
	if leader.Self || leader.Addr == "" {
		return s.cfg.Control.CheckRestoreFence(ctx, fence) // which says that there is no leader
	}
	client := pb.NewDataServiceClient(s.cfg.Peers.Conn(leader.NodeID, leader.Addr))
	if _, err := client.CheckRestoreFence(ctx, &pb.CheckRestoreFenceRequest{Fence: fence}); err != nil {
		return rpc.Errorf(rpc.NoLeader, "ask the leader whether the restore of %s goes on: %v", fence.GetApp(), err)
	}
	return nil
}

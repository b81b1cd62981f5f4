package node

import (
	"context"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// checkPeers returns an error if a live node is too old to work with. The leader must have
// registered this node, because only then is its metadata sure to be current.
func (n *node) checkPeers(ctx context.Context) error {
	leader := n.cluster.Leadership()
	if leader.Addr == "" {
		return rpc.Errorf(rpc.NoLeader, "the leader has changed")
	}
	client := pb.NewControlPlaneServiceClient(n.peers.Conn(leader.NodeID, leader.Addr))
	resp, err := client.ListMembers(ctx, &pb.ListMembersRequest{Local: true})
	if err != nil {
		return rpc.Errorf(rpc.CommunicationFailure, "ask the leader for the versions of the nodes: %w", err)
	}
	return refuseOldPeers(resp.GetMembers(), n.cluster.Member)
}

// refuseOldPeers judges the leader's members. A registration alone proves nothing: after all nodes
// were stopped for an upgrade, each has its old one until it registers again.
func refuseOldPeers(members []*pb.Member, gossip func(nodeID string) (cluster.Member, bool)) error {
	var old []string
	var unknown error
	for _, m := range members {
		registered, gone := m.GetLimits() != nil, m.GetState() == "dead" || m.GetState() == "left"
		if !registered || gone || !feature.TooOld(m.GetCapabilities()) {
			continue
		}
		switch now, known := gossip(m.GetNodeId()); {
		case !known:
			unknown = rpc.Errorf(rpc.CommunicationFailure, "gossip hasn't told yet which version node %s runs", m.GetName())
		case now.State == "alive" && now.DataFormat == 0:
			old = append(old, m.GetName())
		}
	}
	if len(old) > 0 {
		return rpc.Errorf(rpc.InvalidRequest, "%w", &feature.TooOldError{Names: old})
	}
	return unknown
}

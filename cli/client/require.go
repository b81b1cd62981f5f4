package client

import (
	"context"
	"slices"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// RequireFor returns an error if a node is too old for the settings of some specs. As the leader,
// such a node would ignore them: it would serve a site without its password, or skip a release
// step.
func (c *Client) RequireFor(ctx context.Context, specs ...*pb.InstanceSpec) error {
	features := placement.NeededByAll(specs...)
	if len(features) == 0 {
		return nil
	}
	return c.Require(ctx, features...)
}

// Require returns an error if a node lacks one of the features.
func (c *Client) Require(ctx context.Context, features ...feature.Feature) error {
	resp, err := Ask(ctx, c, c.registeredMembers, &pb.ListMembersRequest{})
	if err != nil {
		return err
	}
	absent := map[string]pb.NodeState{"left": pb.NodeState_NODE_STATE_LEFT, "dead": pb.NodeState_NODE_STATE_LOST}
	var nodes []*pb.Node
	for _, m := range resp.GetMembers() {
		if registered := m.GetCapabilities(); len(registered) > 0 {
			nodes = append(nodes, &pb.Node{Name: m.GetName(), State: absent[m.GetState()], Capabilities: registered})
		}
	}
	for _, f := range features {
		if err := f.Require(nodes...); err != nil {
			return err
		}
	}
	return nil
}

// registeredMembers lists the members. It returns a retryable error until the first node of a new
// cluster has registered, and so said what it supports.
func (c *Client) registeredMembers(
	ctx context.Context, req *pb.ListMembersRequest, opts ...grpc.CallOption,
) (*pb.ListMembersResponse, error) {
	resp, err := c.Control.ListMembers(ctx, req, opts...)
	if err == nil && !slices.ContainsFunc(resp.GetMembers(), func(m *pb.Member) bool { return m.GetLimits() != nil }) {
		return nil, rpc.Errorf(rpc.NoLeader, "no node has registered with a leader yet; try again, or see wasmatrix status")
	}
	return resp, err
}

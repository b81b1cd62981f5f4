package client

import (
	"context"
	"slices"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// RequireFor returns an error if a node is too old for the settings of some specs. As the leader,
// such a node would ignore them: it would serve a site without its password, or skip a release
// step.
func (c *Client) RequireFor(ctx context.Context, specs ...*pb.InstanceSpec) error {
	var feature, plural string
	switch {
	case slices.ContainsFunc(specs, placement.HasProject):
		feature, plural = placement.Projects, "the setting project"
	case slices.ContainsFunc(specs, fact.PausesProcess):
		feature, plural = fact.Exec, "release steps with a volume"
	case slices.ContainsFunc(specs, fact.NeedsObjects):
		feature, plural = fact.Objects, "objects and calls between apps"
	case slices.ContainsFunc(specs, (*pb.InstanceSpec).GetProcess):
		feature, plural = fact.Processes, "processes"
	case slices.ContainsFunc(specs, (*pb.InstanceSpec).GetPrivateSubjects):
		feature, plural = fact.PrivateSubjects, "private subjects"
	case slices.ContainsFunc(specs, fact.IsWorker):
		feature, plural = fact.Workers, fact.Worker.Traits().Plural
	case slices.ContainsFunc(specs, fact.IsSpin):
		feature, plural = fact.Spin, "Spin apps"
	case slices.ContainsFunc(specs, fact.HasExactRoutes):
		feature, plural = fact.ExactRoutes, "routes with ="
	case slices.ContainsFunc(specs, (*pb.InstanceSpec).GetReleaseStep):
		feature, plural = fact.ReleaseSteps, "release steps"
	case slices.ContainsFunc(specs, fact.HasRouteRules):
		feature, plural = fact.RouteRules, "headers, redirects, passwords and rate limits of routes"
	default:
		return nil
	}
	return c.Require(ctx, feature, plural)
}

// Require returns an error if a node lacks a feature. plural names it for the user.
func (c *Client) Require(ctx context.Context, feature, plural string) error {
	resp, err := Ask(ctx, c, c.registeredMembers, &pb.ListMembersRequest{})
	if err != nil {
		return err
	}
	members := resp.GetMembers()
	supports := func(m *pb.Member) bool { return slices.Contains(m.GetCapabilities(), feature) }
	if !slices.ContainsFunc(members, supports) {
		return rpc.Errorf(rpc.InvalidRequest, "the version of the leader does not support %s: upgrade all nodes first", plural)
	}
	for _, m := range members {
		if registered := len(m.GetCapabilities()) > 0; registered && !supports(m) && m.GetState() != "left" &&
			m.GetState() != "dead" {
			return rpc.Errorf(rpc.InvalidRequest, "the version of node %s does not support %s: upgrade all nodes first", m.GetName(),
				plural)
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

// ExplainOldLeader replaces the error of a node that doesn't know a call.
func ExplainOldLeader(err error) error {
	if rpc.UnknownMethod(err) {
		return rpc.Errorf(rpc.InvalidRequest,
			"this node or the leader runs an earlier version, which can't do this; upgrade all nodes first")
	}
	return err
}

package client

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// nodeStates is a cluster of one node that has its next state at each call.
type nodeStates struct {
	pb.ControlPlaneServiceClient

	states []*pb.Member
}

func (c *nodeStates) ListMembers(context.Context, *pb.ListMembersRequest, ...grpc.CallOption) (*pb.ListMembersResponse, error) {
	resp := &pb.ListMembersResponse{Members: c.states[:1]}
	c.states = c.states[1:]
	return resp, nil
}

// A deploy in the first second of a cluster was told to upgrade all nodes.
func TestNodeThatHasNotRegisteredIsNotTakenForAnOldOne(t *testing.T) {
	require := func(capabilities ...string) error {
		states := []*pb.Member{{Name: "n1"}, {Name: "n1", Limits: &pb.NodeLimits{}, Capabilities: capabilities}}
		c := &Client{Timeout: time.Minute, Control: &nodeStates{states: states}, chosen: func() error { return nil }}
		return c.Require(t.Context(), feature.Trials)
	}
	if err := require(feature.Trials.Name); err != nil {
		t.Errorf("a new node: %v", err)
	}
	if err := require("scale"); err == nil || !strings.Contains(err.Error(), "n1") {
		t.Errorf("a node with other features: %v", err)
	}
}

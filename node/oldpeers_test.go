package node

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestNodeRefusesOnlyPeersThatLiveAndAreTooOld(t *testing.T) {
	registered := func(state string, names ...string) *pb.Member {
		return &pb.Member{NodeId: "other", Name: "n2", State: state, Limits: &pb.NodeLimits{}, Capabilities: names}
	}
	silent, upgraded := &cluster.Member{State: "alive"}, &cluster.Member{State: "alive", DataFormat: feature.DataFormat}
	const accepted, refused = "<nil>", "node n2 runs a version before 0.7"
	for name, c := range map[string]struct {
		listed *pb.Member
		gossip *cluster.Member // nil if it is unknown
		want   string
	}{
		"0.6":                           {registered("alive", "proofs"), silent, refused},
		"0.6 that drains":               {registered("draining", "proofs"), silent, refused},
		"0.1, which lists no features":  {registered("alive"), silent, refused},
		"0.7":                           {registered("alive", "proofs", "scale"), silent, accepted},
		"upgraded, but not registered":  {registered("alive", "proofs"), upgraded, accepted},
		"new, and not registered":       {&pb.Member{NodeId: "other", State: "alive"}, silent, accepted},
		"dead for the leader":           {registered("dead", "proofs"), nil, accepted},
		"left":                          {registered("left", "proofs"), nil, accepted},
		"dead for this node":            {registered("alive", "proofs"), &cluster.Member{State: "dead"}, accepted},
		"unknown to this node's gossip": {registered("alive", "proofs"), nil, "hasn't told yet"},
	} {
		err := refuseOldPeers([]*pb.Member{c.listed}, func(string) (cluster.Member, bool) {
			if c.gossip == nil {
				return cluster.Member{}, false
			}
			return *c.gossip, true
		})
		stops := err != nil && rpc.CodeOf(err) == rpc.InvalidRequest
		if !strings.Contains(fmt.Sprint(err), c.want) || stops != (c.want == refused) {
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}
}

package feature

import (
	"slices"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Feature describes something that earlier versions can't do.
type Feature struct {
	// Name is what nodes register. Features that came together may share one.
	Name string
	// Text completes "does not support".
	Text string

	// guardsData is set if an old node would destroy data when it returns.
	guardsData bool
}

// In reports whether a node that has registered these names has the feature.
func (f Feature) In(registered []string) bool { return slices.Contains(registered, f.Name) }

// Require returns an error if a node lacks the feature. Nodes that have left don't count. Lost
// nodes count only if their return could destroy data, so a dead host holds up no upgrade.
func (f Feature) Require(nodes ...*pb.Node) error {
	for _, n := range nodes {
		if f.In(n.GetCapabilities()) || n.GetState() == pb.NodeState_NODE_STATE_LEFT {
			continue
		}
		advice := "upgrade all nodes first"
		if n.GetState() == pb.NodeState_NODE_STATE_LOST || n.GetGivenUp() {
			if !f.guardsData {
				continue
			}
			advice = "the node is lost, and could delete data when it returns; upgrade or remove it first"
		}
		return rpc.Errorf(rpc.InvalidRequest, "the version of node %s does not support %s: %s", n.GetName(), f.Text, advice)
	}
	return nil
}

package node

import (
	"context"
	"net/http"
	"slices"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
	sqlreplica "github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// objectCluster implements [objects.Cluster].
type objectCluster struct {
	*sqlreplica.Group

	node *node
}

func (c objectCluster) OpenObject(ctx context.Context, database string) (objects.Storage, error) {
	return c.Group.OpenObject(ctx, database, func() (sqlreplica.Limits, error) {
		return c.node.providers.ObjectLimits(fact.AppOf(database))
	})
}

// Voters returns the leader first.
func (c objectCluster) Voters() (nodeIDs []string) {
	leader, _ := c.Leader()
	for _, v := range c.Wanted().GetVoters() {
		if v.GetNodeId() == leader {
			nodeIDs = slices.Insert(nodeIDs, 0, leader)
		} else {
			nodeIDs = append(nodeIDs, v.GetNodeId())
		}
	}
	return nodeIDs
}

func (c objectCluster) Alive(nodeID string) bool {
	m, _ := c.node.cluster.Member(nodeID)
	return m.State == "alive"
}

func (c objectCluster) Call(call fact.Call, r *http.Request) (*http.Response, error) {
	return c.node.ingress.Call(call, r)
}

func (c objectCluster) CallNode(nodeID, receiver string, call fact.Call, r *http.Request) (*http.Response, bool, error) {
	m, _ := c.node.cluster.Member(nodeID)
	return c.node.ingress.CallNode(nodeID, m.RPCAddr, receiver, call, r)
}

// allowCall implements [ingress.Config.AllowCall].
func (n *node) allowCall(ctx context.Context, nodeID string, c fact.Call, instanceID string) error {
	app := n.agent.AppOf(instanceID)
	if app == "" {
		return rpc.Errorf(rpc.InstanceNotFound, "node %s has no instance %s", n.cfg.NodeName, instanceID)
	}
	if c.Caller == "" {
		return n.guard.AllowComponent(ctx, nodeID, app)
	}
	return n.guard.AllowCall(ctx, nodeID, c.CallerID, c.Caller, app)
}

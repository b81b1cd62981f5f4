package node

import (
	"context"
	"net"

	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
)

// probeLinks looks for links that are broken or lose large packets, until ctx ends.
func (n *node) probeLinks(ctx context.Context) error {
	return n.cluster.Links().Run(ctx, linkwatch.Network{
		Unanswered: func() []string { return append(n.peers.Unanswered(), n.control.NotReporting()...) },
		Dial:       new(net.Dialer).DialContext, Log: n.cfg.Log,
		Others: func() map[string]linkwatch.Node {
			others := map[string]linkwatch.Node{}
			for _, m := range n.cluster.Members() {
				if !m.Self && m.State != "dead" && m.State != "left" {
					others[m.NodeID] = linkwatch.Node{Name: m.Name, RPCAddr: m.RPCAddr}
				}
			}
			return others
		},
	})
}

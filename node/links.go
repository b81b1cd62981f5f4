package node

import (
	"context"
	"net"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
)

// probeLinks looks for links that are broken or lose large packets, until ctx ends.
func (n *node) probeLinks(ctx context.Context) error {
	return n.cluster.Links().Run(ctx, linkwatch.Network{
		Unanswered: n.unanswered, Votes: n.cluster.Votes, Dial: new(net.Dialer).DialContext, Log: n.cfg.Log,
		Others: func() map[string]linkwatch.Node {
			others, votes := map[string]linkwatch.Node{}, n.cluster.Votes()
			for _, m := range n.cluster.Members() {
				if !m.Self && m.State != "dead" && m.State != "left" {
					others[m.NodeID] = linkwatch.Node{Name: m.Name, RPCAddr: m.RPCAddr, Watched: votes && m.Voter}
				}
			}
			return others
		},
	})
}

// keepScores finds sick hosts, until ctx ends.
func (n *node) keepScores(ctx context.Context) error {
	return n.cluster.KeepScores(ctx, cluster.Host{
		Dial: new(net.Dialer).DialContext, Usage: usage,
		LacksCopy: func() bool { return n.replicas.Abstains() || n.databases.Abstains() },
	})
}

// unanswered returns the nodes whose links may be faulty. A voter also checks the nodes that other
// voters can't reach, so that it doesn't only seem to be the better leader.
func (n *node) unanswered() []string {
	ids := append(n.peers.Unanswered(), n.control.NotReporting()...)
	if n.cluster.Votes() {
		for _, others := range n.cluster.BrokenLinks() {
			ids = append(ids, others...)
		}
	}
	return ids
}

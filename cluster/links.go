package cluster

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// Links returns the watch that hears the answers to pings.
func (c *Cluster) Links() *linkwatch.Watch { return c.udp.links }

// Clock returns the clock that hears the times of the other nodes.
func (c *Cluster) Clock() *clock.Clock { return c.udp.cfg.Clock }

// keepTime tells the clock who votes, and whether it must wait for other nodes, until ctx ends.
func (c *Cluster) keepTime(ctx context.Context) error {
	for range wake.Every(ctx, clock.RoundEvery) {
		c.Clock().SetVoters(c.seats.configuredVoters())
		c.Clock().Round(max(c.roster.size(), 1+len(c.Missing())), c.Leadership().NodeID != "")
	}
	return nil
}

// ProbeFailed is [linkwatch.Watch.ProbeFailed]. It waits longer than gossip does for a dead node,
// so that a node which restarts isn't lost any sooner. Probes have no handshake, so they also count
// as failed if the node may reject certificates.
func (c *Cluster) ProbeFailed(nodeID string) (failed, losesLarge bool) {
	failed, losesLarge = c.udp.links.ProbeFailed(nodeID, 2*c.udp.cfg.timing().settle)
	return failed || c.MayRejectCertificates(nodeID), losesLarge
}

// MayRejectCertificates reports whether a node's clock is so wrong that valid certificates may seem
// invalid there.
func (c *Cluster) MayRejectCertificates(nodeID string) bool {
	return c.Clock().Outvoted(nodeID, c.udp.cfg.NodeID, identity.MaxSkew+clock.Tolerance)
}

// LinkFaults returns the faults of the nodes that are alive, which include this one.
func (c *Cluster) LinkFaults(alive []string) linkwatch.Findings {
	found := c.udp.links.Findings(alive)
	found.Broken, found.Slow = c.BrokenLinks(), c.SlowLinks()
	return found
}

// BrokenLinks returns the live nodes to which each live voter can't connect, by node id.
func (c *Cluster) BrokenLinks() map[string][]string {
	broken := map[string][]string{}
	for _, id := range c.Voters() {
		m := c.roster.get(id)
		if m == nil || m.State != stateAlive {
			continue
		}
		for _, raw := range m.meta.GetBrokenLinks() {
			if other := decodeID(raw); c.staysAlive(other) {
				broken[id] = append(broken[id], other)
			}
		}
	}
	return broken
}

// aliveFor is how long a node must have been alive until its broken links count. Before that, the
// voters may not agree on them yet.
const aliveFor = 10 * time.Second

func (c *Cluster) staysAlive(nodeID string) bool {
	m := c.roster.get(nodeID)
	return m != nil && m.State == stateAlive && time.Since(m.since) >= aliveFor
}

// brokenLinks returns the nodes that this one announces as unreachable. Only voters announce any:
// otherwise one closed port would make all nodes flood the network.
func (g *gossip) brokenLinks() (ids [][]byte) {
	if !contains(g.seats.configuredVoters(), g.cfg.NodeID) {
		return nil
	}
	for _, nodeID := range g.udp.links.Broken() {
		if id := encodeID(nodeID); id != nil {
			ids = append(ids, id)
		}
	}
	return ids
}

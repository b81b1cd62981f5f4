package sim

import (
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/health"
)

// scores holds the state of package health in one life of a node. Its probes fail where messages
// do, and its findings take the ways of gossip.
type scores struct {
	links    health.Links
	disk     health.Disk
	findings []health.Finding
	heard    map[string][]health.Finding // by node id
	suspects map[string]string           // by the id of the node that has told it
	aside    map[string]health.Verdict
}

// score performs one tick of all nodes that run.
func (s *Sim) score() {
	lives := s.alive()
	for _, n := range s.all {
		if l := lives[n]; l != nil && !s.net.isFrozen(n.addr) {
			l.cluster.score(lives)
		}
	}
}

// score measures and decides. Only one goroutine calls it, so it reads the findings of others
// without their locks.
func (c *clusterView) score(lives map[*node]*life) {
	self, voters := c.life.node, c.Voters()
	c.mu.Lock()
	defer c.mu.Unlock()
	peers, nodes := map[string]health.Peer{}, []health.Node(nil)
	if c.scores.heard == nil {
		c.scores.heard, c.scores.suspects = map[string][]health.Finding{}, map[string]string{}
	}
	for _, p := range c.peers {
		id, votes := p.node.id, slices.Contains(voters, p.node.id)
		if l := lives[p.node]; l != nil && (p.reached || p.node == self) {
			c.scores.heard[id], c.scores.suspects[id] = l.cluster.scores.findings, l.cluster.scores.links.Suspect()
		}
		if p.known || votes {
			nodes = append(nodes, health.Node{ID: id, Voter: votes, Alive: p.alive, Findings: c.scores.heard[id]})
		}
		if p.known && p.node != self && slices.Contains(voters, self.id) {
			probed := c.probe(p.node, lives[p.node] != nil)
			probed.Voter, probed.Dead, probed.Suspects = votes, !p.alive, c.scores.suspects[id] == self.id
			peers[id] = probed
		}
	}
	c.scores.links = c.scores.links.After(peers)
	c.scores.disk = c.scores.disk.After(health.DiskWork{Failed: self.badDisk.Load()})
	c.scores.findings = c.scores.links.Findings()
	if own, found := c.scores.disk.Finding(self.id); found {
		c.scores.findings = append(c.scores.findings, own)
	}
	c.scores.aside = health.Decide(nodes)
}

func (c *clusterView) probe(to *node, runs bool) health.Peer {
	switch {
	case !c.sim.net.joined(c.life.node.addr, to.addr):
		return health.Peer{Probes: []health.Probe{{Connect: health.Patience, Total: health.Patience}}}
	case !runs:
		return health.Peer{}
	}
	return health.Peer{Probes: []health.Probe{{Connect: time.Millisecond, Total: 2 * time.Millisecond}}, Answered: true}
}

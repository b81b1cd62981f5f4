package cluster

import (
	"slices"

	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
	"github.com/wasmatrix/wasmatrix/cluster/succession"
)

// Judge adds what gossip, the scores and the probes have found to a view of a group that this node
// leads.
func (c *Cluster) Judge(view *succession.View) {
	members, links := c.Members(), c.Links()
	view.LeastDistance = links.Distance(view.Leader).Least
	judgeHealth(view, members, c.LinkFaults)
	rejects := c.MayRejectCertificates(view.Leader)
	for id, voter := range view.Voters {
		m, _ := c.Member(id)
		voter.Distance = links.Distance(id).Usual
		voter.NoHandshake = m.State == stateAlive && (rejects || links.Fault(id) != "")
		view.Voters[id] = voter
		switch known := c.roster.get(id); {
		case id == view.Leader: // raftcopy knows when it has resigned
		case c.overview.isRemoved(id) || known != nil && (known.AgentOnly || known.meta.GetLeaving()):
			view.Mark(id, succession.Gone)
		case m.State != stateAlive:
			view.Mark(id, succession.Silent)
		}
	}
}

// judgeHealth marks the sick voters, and counts the faulty links of all voters. Distances count
// only while all voters are alive, and no link is broken or slow.
func judgeHealth(view *succession.View, members []Member, faultsOf func(alive []string) linkwatch.Findings) {
	var alive, trusted []string
	for _, m := range members {
		if _, votes := view.Voters[m.NodeID]; votes && m.Sick() {
			view.Mark(m.NodeID, succession.Unfit)
		}
		if m.State != stateAlive || m.Aside != nil { // its own fault explains those of its links
			continue
		}
		alive = append(alive, m.NodeID)
		if m.Voter {
			trusted = append(trusted, m.NodeID)
		}
	}
	found := faultsOf(alive)
	faulty := found.FaultyLinks(alive, trusted)
	for id, voter := range view.Voters {
		voter.FaultyLinks = faulty[id]
		view.Voters[id] = voter
	}
	view.SlowLink = len(found.MutuallySlow(view.Leader)) > 0
	isMissing := func(m Member) bool { return m.Voter && m.State != stateAlive }
	if len(found.Broken)+len(found.Slow) > 0 || slices.ContainsFunc(members, isMissing) {
		view.LeastDistance = 0
	}
}

package placement

import (
	"cmp"
	"slices"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// companions is what the instances need that will follow the one that is being placed.
type companions struct {
	instances   int
	memory, cpu uint64
}

// Together restricts the nodes for an instance that shares a disk. It belongs with the others. If
// they have no node that it may use, it needs one with room for all. The nodes must be weighed for
// the instance, and sharers is from [ledger.Sharers].
func Together(
	nodes []Candidate, i *pb.Instance, sharers []*pb.Instance, rests func(*pb.Instance) bool, g fact.Gauge,
) []Candidate {
	spec := i.GetSpec()
	if len(sharers) == 0 && spec.GetCopies() == 0 {
		return nodes
	}
	others := slices.DeleteFunc(slices.Clone(sharers), func(other *pb.Instance) bool {
		return other.GetInstanceId() == i.GetInstanceId()
	})
	for n := range nodes {
		nodes[n].join(spec, others, g)
	}
	usable := slices.DeleteFunc(slices.Clone(others), func(other *pb.Instance) bool {
		return !slices.ContainsFunc(nodes, func(c Candidate) bool { return c.NodeID == other.GetNodeId() && c.Refusal == "" })
	})
	home := cmp.Or(ledger.Home(usable, rests), ledger.Home(others, rests))
	at := slices.IndexFunc(nodes, func(c Candidate) bool { return c.NodeID == home.GetNodeId() })
	switch {
	case home == nil && fact.RunsBeside(spec):
		return nodes
	case home != nil && !mayLeave(i, nodes, at):
		return onlyAt(nodes, at, fact.DataName(spec))
	}
	all := slices.Clone(nodes)
	for n := range all {
		all[n].expect(i, others, g)
	}
	switch _, err := Place(all, spec, 1); {
	case err == nil || isNew(i) || i.GetNodeId() != "":
		return all
	case at >= 0 && nodes[at].Refusal == "":
		return onlyAt(nodes, at, fact.DataName(spec))
	}
	return nodes // its node is lost, and one copy is better than none
}

// join makes a node attract an instance if it has others with the same disk. A further copy needs
// as much memory as those that run.
func (c *Candidate) join(spec *pb.InstanceSpec, others []*pb.Instance, g fact.Gauge) {
	c.SameName = 0
	for _, other := range others {
		c.stays = c.stays || c.NodeID == other.GetNodeId() && !c.Crowded
		if other.GetSpec().GetName() == spec.GetName() {
			c.peak = max(c.peak, g.Peak(other))
		}
	}
}

// isNew reports whether an instance has not run yet. A node may have refused it.
func isNew(i *pb.Instance) bool {
	return i.GetRevision() == 0 && (i.GetGeneration() == 0 || i.GetNodeId() != "")
}

// mayLeave reports whether an instance may take the others away from their home, which has an index
// among the nodes or -1. A new version that runs beside the old one doesn't do so for lack of room,
// because visitors would have to wait.
func mayLeave(i *pb.Instance, nodes []Candidate, home int) bool {
	spec, unfit, full := i.GetSpec(), !isNew(i), true
	if home >= 0 {
		var reason string
		reason, full = Refuses(nodes[home], spec)
		unfit = reason != "" && !full
	}
	switch {
	case fact.RunsBeside(spec):
		return false
	case !isNew(i):
		return unfit || full && (home < 0 || nodes[home].NodeID != i.GetNodeId())
	}
	return len(spec.GetReplaces()) > 0 && (unfit || full && !spec.GetSharesDisk())
}

func onlyAt(nodes []Candidate, at int, name string) []Candidate {
	for n := range nodes {
		switch {
		case at < 0:
			nodes[n].Refusal = "the instance must run beside " + name + ", which has no other node yet"
		case n != at:
			nodes[n].Refusal = "the instance shares the data of " + name + " on " + nodes[at].Name
		}
	}
	return nodes
}

// expect makes a node keep room for the instances that share the disk of i, and are elsewhere.
func (c *Candidate) expect(i *pb.Instance, others []*pb.Instance, g fact.Gauge) {
	add := func(spec *pb.InstanceSpec, peak uint64) {
		if reason, full := Refuses(*c, spec); reason != "" && !full {
			c.Refusal = reason
		}
		c.companions.instances++
		c.companions.memory += fact.PlannedMemory(spec, peak)
		c.companions.cpu += uint64(spec.GetCpuMillicores())
	}
	for n := uint32(1); isNew(i) && n < i.GetSpec().GetCopies(); n++ {
		add(i.GetSpec(), c.peak)
	}
	for _, other := range others {
		follows := fact.HasSchedule(other.GetSpec()) || !isNew(i) && fact.WritesAlone(other.GetSpec())
		if follows && other.GetNodeId() != c.NodeID {
			add(other.GetSpec(), g.Peak(other))
		}
	}
}

package placement

import (
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Data describes the replicated data of guests.
type Data struct {
	Groups  map[string]capability.Group // by the id of a provider that stores its data on the voters
	Leaders map[capability.Group]string // node ids
}

// The shares of its limits up to which a node is preferred for its data. Requests, statements and
// compilers need the rest, and the leader also runs the statements and objects of all other nodes.
const (
	leaderShare = 0.5
	voterShare  = 0.75
)

// leastMemory is the least with which an instance counts for these shares. Handlers have no planned
// memory, but their code and guests take some.
const leastMemory = 32 << 20

// groupOf returns the group that matters most to the guests of a spec, or "". A transaction takes
// more round trips than a key.
func (d *Data) groupOf(spec *pb.InstanceSpec) capability.Group {
	uses := func(group capability.Group) bool {
		return slices.ContainsFunc(spec.GetGrants(), func(g *pb.Grant) bool { return d.Groups[g.GetCapabilityId()] == group })
	}
	switch {
	case d == nil:
	case spec.GetVolume() != "" || uses(capability.DatabasesGroup):
		return capability.DatabasesGroup
	case uses(capability.KeysGroup):
		return capability.KeysGroup
	}
	return ""
}

// nearness ranks a node for the data of a spec: 2 for a leader with room, 1 for a voter with room,
// and otherwise 0.
func (c *Candidate) nearness(spec *pb.InstanceSpec) int {
	group := c.Data.groupOf(spec)
	if group == "" || c.Crowded {
		return 0
	}
	switch share := c.shareWith(spec); {
	case share <= leaderShare && c.Data.Leaders[group] == c.NodeID:
		return 2
	case share <= voterShare:
		return 1
	}
	return 0
}

// shareWith returns the largest share of a limit that the node would use with one more instance.
func (c *Candidate) shareWith(spec *pb.InstanceSpec) float64 {
	share := func(used, limit uint64) float64 {
		if limit == 0 {
			return 0
		}
		return float64(used) / float64(limit)
	}
	then := *c
	then.add(spec)
	count := uint64(then.Instances)
	memory := max(then.Memory, count*leastMemory)
	return max(share(memory, c.MaxMemory), share(then.CPU, c.MaxCPU), share(count, uint64(c.MaxInstances)))
}

// Crowded reports whether a node uses over two thirds of its memory, whatever is planned there. It
// may lack room for a compiler then.
func Crowded(b *pb.MemoryBudget) bool {
	var used int64
	for purpose, bytes := range b.GetPurposes() {
		if purpose != "caches" && purpose != "compilers" {
			used += bytes
		}
	}
	return b.GetLimit() > 0 && used > b.GetLimit()/3*2
}

// elections returns a copy of the nodes for each voter that may take over the groups of a lost
// node, or one copy if it led none.
func elections(nodes []Candidate, lost Candidate) (outcomes [][]Candidate) {
	for _, heir := range nodes {
		if heir.Data == nil {
			continue
		}
		next, led := &Data{Groups: heir.Data.Groups, Leaders: map[capability.Group]string{}}, false
		for group, id := range heir.Data.Leaders {
			if id == lost.NodeID {
				id, led = heir.NodeID, true
			}
			next.Leaders[group] = id
		}
		if !led {
			break
		}
		then := slices.Clone(nodes)
		for n := range then {
			if then[n].Data != nil {
				then[n].Data = next
			}
		}
		outcomes = append(outcomes, then)
	}
	if len(outcomes) == 0 {
		return [][]Candidate{slices.Clone(nodes)}
	}
	return outcomes
}

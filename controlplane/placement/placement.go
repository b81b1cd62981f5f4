package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Draining is the [Candidate.Refusal] of a node that works, but gets no new instances.
const Draining = "it is draining"

// Candidate describes a node to the placement.
type Candidate struct {
	NodeID string
	Name   string
	Epoch  uint64 // the node's current epoch
	// Why the node accepts no instances at all, such as "it is draining"; empty if it does.
	Refusal string
	Labels  map[string]string
	// The types of capabilities that its guests can use.
	Capabilities []string
	Instances    int    // live ones, including those being started
	Memory       uint64 // sum of their planned memory in bytes
	CPU          uint64 // sum of their CPU requests in millicores
	// The node's limits; zero means no limit.
	MaxInstances int
	MaxMemory    uint64
	MaxCPU       uint64
	// How many live instances it has of the name that is being placed.
	SameName int
	// It is set aside, or its disk is nearly full or fails. So starts may fail.
	Sick bool
	// It has compiled the module. Only set for instances that are away, and should return quickly.
	Ready bool
	// How urgently the Durable Objects of the spec need an instance on it; 0 if they don't.
	Wanted int
	// The data of which it has a copy; nil unless it is a voter.
	Data *Data
	// It uses most of its memory, so neither data nor an earlier version draws instances to it.
	Crowded bool

	// The peak of the instance that is being placed, and the memory that it takes over here.
	peak, inherited uint64
	// It runs an instance that the new one replaces, and isn't crowded.
	stays bool
	// They must fit, too.
	companions companions
}

// Weigh tells the candidates how much memory the instance takes that is being placed, and where its
// earlier version runs.
func Weigh(nodes []Candidate, i *pb.Instance, g fact.Gauge) []Candidate {
	peak := g.Peak(i)
	for n := range nodes {
		nodes[n].peak, nodes[n].inherited = peak, g.Inherited(i.GetSpec(), nodes[n].NodeID)
		nodes[n].stays = !nodes[n].Crowded && slices.ContainsFunc(fact.Follows(i.GetSpec()), func(id string) bool {
			old := g.Get(id)
			return fact.Live(old.GetStatus()) && old.GetNodeId() == nodes[n].NodeID
		})
	}
	return nodes
}

// needed returns how much memory the node must have free for an instance.
func (c *Candidate) needed(spec *pb.InstanceSpec) uint64 {
	need := fact.NeededMemory(spec, c.peak)
	return need - min(need, c.inherited) + c.companions.memory
}

// add counts the instance that is being placed.
func (c *Candidate) add(spec *pb.InstanceSpec) {
	c.Instances++
	c.Memory += fact.PlannedMemory(spec, c.peak)
	c.CPU += uint64(spec.GetCpuMillicores())
}

// remove frees what an instance takes on the node.
func (c *Candidate) remove(spec *pb.InstanceSpec, peak uint64) {
	c.Instances--
	c.Memory -= min(c.Memory, fact.PlannedMemory(spec, peak))
	c.CPU -= min(c.CPU, uint64(spec.GetCpuMillicores()))
}

// Spread returns how many live instances with the name of a spec each node has. During an update,
// only those count that will remain: otherwise, the new ones could all end up on one node.
func Spread(now ledger.Now, spec *pb.InstanceSpec) map[string]int {
	if len(spec.GetReplaces()) == 0 && spec.GetUpdateId() == "" {
		return now.Spread(spec.GetName())
	}
	named, replaced := now.Named(spec.GetName()), map[string]bool{}
	for _, i := range append(named, &pb.Instance{Spec: spec, Status: pb.InstanceStatus_INSTANCE_STATUS_STARTING}) {
		for _, id := range i.GetSpec().GetReplaces() {
			replaced[id] = replaced[id] || fact.Live(i.GetStatus())
		}
	}
	spread := map[string]int{}
	for _, i := range named {
		joined := len(spec.GetReplaces()) == 0 && i.GetSpec().GetModuleHash() == spec.GetModuleHash()
		if fact.Live(i.GetStatus()) && !replaced[i.GetInstanceId()] && (joined || i.GetSpec().GetUpdateId() == spec.GetUpdateId()) {
			spread[i.GetNodeId()]++
		}
	}
	return spread
}

// Unplaceable is the error that no node can take an instance. It has one reason per node.
type Unplaceable struct {
	Reasons map[string]string // node name → reason
	// At least one node is suitable, but full.
	Full bool

	spec  *pb.InstanceSpec
	nodes []Candidate
}

func (e *Unplaceable) Error() string {
	if len(e.Reasons) == 0 {
		return "no node can take the instance: the cluster has no live node"
	}
	parts := make([]string, 0, len(e.Reasons))
	for _, name := range slices.Sorted(maps.Keys(e.Reasons)) {
		if len(parts) == 5 {
			parts = append(parts, fmt.Sprintf("and %d more", len(e.Reasons)-5))
			break
		}
		parts = append(parts, fmt.Sprintf("%s: %s", name, e.Reasons[name]))
	}
	return "no node can take the instance: " + strings.Join(parts, "; ")
}

// Place chooses nodes for count instances of spec, all or none. It is pure: the same candidates and
// spec give the same answer. Each chosen instance counts when the next one is placed.
//
// Place first drops the nodes that can't take the instance. Of the others it prefers, in this
// order: a good disk, the fewest instances of the same name, a voter for objects, the node of the
// earlier version, a compiled module, the leader of the spec's data and then its voters, the least
// planned memory, the lowest share of reserved CPU, the fewest instances, the lowest node id. For a
// spec that requests CPU, the share of CPU comes before memory.
func Place(candidates []Candidate, spec *pb.InstanceSpec, count int) ([]ledger.Node, error) {
	nodes := slices.Clone(candidates)
	chosen := make([]ledger.Node, 0, count)
	for range count {
		best := -1
		for n := range nodes {
			if reason, _ := Refuses(nodes[n], spec); reason != "" {
				continue
			}
			if best < 0 || better(nodes[n], nodes[best], spec) {
				best = n
			}
		}
		if best < 0 {
			return nil, unplaceable(nodes, spec)
		}
		nodes[best].SameName++
		nodes[best].add(spec)
		chosen = append(chosen, ledger.Node{ID: nodes[best].NodeID, Name: nodes[best].Name, Epoch: nodes[best].Epoch})
	}
	return chosen, nil
}

func better(a, b Candidate, spec *pb.InstanceSpec) bool {
	if a.Sick != b.Sick {
		return b.Sick
	}
	memory, cpu := cmp.Compare(a.Memory, b.Memory), compareCPU(a, b)
	first, second := memory, cpu
	if spec.GetCpuMillicores() > 0 {
		first, second = cpu, memory
	}
	return cmp.Or(
		cmp.Compare(a.SameName, b.SameName),
		cmp.Compare(b.Wanted, a.Wanted),
		trueFirst(a.stays, b.stays),
		trueFirst(a.Ready, b.Ready),
		cmp.Compare(b.nearness(spec), a.nearness(spec)),
		first, second,
		cmp.Compare(a.Instances, b.Instances),
		cmp.Compare(a.NodeID, b.NodeID),
	) < 0
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// compareCPU compares the shares of CPU that are reserved, since nodes have different numbers of
// cores.
func compareCPU(a, b Candidate) int {
	share := func(c Candidate) float64 { return float64(c.CPU) / float64(max(c.MaxCPU, 1)) }
	return cmp.Compare(share(a), share(b))
}

// Refuses returns why a node can't take an instance of spec, or "". Full means that only its limits
// prevent it.
func Refuses(c Candidate, spec *pb.InstanceSpec) (reason string, full bool) {
	if c.Refusal != "" {
		return c.Refusal, false
	}
	for _, key := range slices.Sorted(maps.Keys(spec.GetConstraints())) {
		want := spec.GetConstraints()[key]
		if have, ok := c.Labels[key]; !ok {
			return fmt.Sprintf("it has no label %s", key), false
		} else if have != want {
			return fmt.Sprintf("its label %s is %q, not %q", key, have, want), false
		}
	}
	if lacking := lacks(c, spec); lacking != "" {
		return "its version does not support " + lacking, false
	}
	for _, g := range spec.GetGrants() {
		if !slices.Contains(c.Capabilities, g.GetProviderType()) {
			return fmt.Sprintf("its version does not support capabilities of type %s", g.GetProviderType()), false
		}
	}
	if c.MaxInstances > 0 && c.Instances+c.companions.instances >= c.MaxInstances {
		return fmt.Sprintf("it already has %d of at most %d instances", c.Instances, c.MaxInstances), true
	}
	needs := "the instance needs"
	if c.companions.instances > 0 {
		needs = fmt.Sprintf("the %d instances that share their data need", c.companions.instances+1)
	}
	if need := c.needed(spec); c.MaxMemory > 0 && need > c.MaxMemory-min(c.Memory, c.MaxMemory) {
		return fmt.Sprintf("%s of its %s memory are reserved or in use, and %s %s",
			humanize.IBytes(c.Memory), humanize.IBytes(c.MaxMemory), needs, humanize.IBytes(need)), true
	}
	if need := uint64(spec.GetCpuMillicores()) + c.companions.cpu; need > 0 && (c.CPU > c.MaxCPU || need > c.MaxCPU-c.CPU) {
		return fmt.Sprintf("%d of its %d CPU millicores are reserved, and %s %d", c.CPU, c.MaxCPU, needs, need), true
	}
	return "", false
}

func unplaceable(nodes []Candidate, spec *pb.InstanceSpec) *Unplaceable {
	e := &Unplaceable{Reasons: make(map[string]string, len(nodes)), spec: spec, nodes: nodes}
	for _, n := range nodes {
		reason, full := Refuses(n, spec)
		e.Reasons[n.Name] = reason
		e.Full = e.Full || full
	}
	return e
}

package modules

import (
	"cmp"
	"context"
	"hash/fnv"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Compiling a large module takes seconds, in which its instance would be away if its node is lost.
// So other nodes compile it in advance.

const (
	// mostPrepared is on how many nodes a module is compiled.
	mostPrepared = 5
	// mostLoaded is how many modules without instances a node loads in advance.
	mostLoaded = 8
)

// preparations returns on which nodes each module should be compiled, by module hash. Of the nodes
// that can take instances of a module, voters come first. The others are chosen by a hash, so that
// all get their share, and the same ones each time.
func preparations(live []*pb.Instance, nodes []placement.Candidate, voters []string) map[string][]string {
	type program struct{ module, name string }
	seen, able := map[program]bool{}, map[string][]string{}
	for _, i := range live {
		spec := i.GetSpec()
		module := spec.GetModuleHash()
		key := program{module, spec.GetName()}
		if seen[key] || module == "" {
			continue // instances with the same name have the same requirements
		}
		seen[key] = true
		for _, n := range nodes {
			if mayTake(n, spec) && !slices.Contains(able[module], n.NodeID) {
				able[module] = append(able[module], n.NodeID)
			}
		}
	}
	for module, ids := range able {
		later := func(id string) int { // voters come first
			if slices.Contains(voters, id) {
				return 0
			}
			return 1
		}
		slices.SortFunc(ids, func(a, b string) int {
			return cmp.Or(cmp.Compare(later(a), later(b)), cmp.Compare(turn(module, a), turn(module, b)), cmp.Compare(a, b))
		})
		able[module] = ids[:min(mostPrepared, len(ids))]
	}
	return able
}

// mayTake reports whether a node can take an instance, now or when it has room.
func mayTake(n placement.Candidate, spec *pb.InstanceSpec) bool {
	reason, full := placement.Refuses(n, spec)
	return reason == "" || full
}

func turn(module, nodeID string) uint32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(module + nodeID)) // never fails
	return h.Sum32()
}

// prepare returns which modules each node should have compiled, by node id. It adds these nodes to
// those that need the modules and their files.
func (k *Keeper) prepare(voters []string, uses map[string]*moduleUse) map[string][]string {
	live := slices.DeleteFunc(k.ledger.All(), func(i *pb.Instance) bool { return !fact.Live(i.GetStatus()) })
	var nodes []placement.Candidate
	k.ledger.Look(func(now ledger.Now) { nodes = k.candidates(now, nil) })
	on := preparations(live, nodes, voters)
	for _, i := range live {
		for _, hash := range fact.Stored(i.GetSpec()) {
			for _, id := range on[i.GetSpec().GetModuleHash()] {
				if use := uses[hash]; use != nil { // otherwise the instance is newer
					use.nodes[id] = struct{}{}
				}
			}
		}
	}
	return byNode(on)
}

// Started brings the next round forward if an instance that can move has started with a new module.
func (k *Keeper) Started(spec *pb.InstanceSpec) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if module := spec.GetModuleHash(); module != "" && !fact.RunsOnce(spec) && len(k.ready[module]) == 0 {
		wake.Up(k.soon)
	}
}

// Unprepared returns the names of the instances that would wait for a compiler after the loss of a
// host: fewer than two hosts run them, or could take them and have compiled their module. hosts has
// the host of each live node, by id.
func (k *Keeper) Unprepared(nodes []placement.Candidate, hosts map[string]string) map[string]bool {
	type program struct{ module, name string }
	first := map[program]*pb.Instance{}
	lacking := map[program]bool{}
	for _, i := range k.ledger.All() {
		spec, host := i.GetSpec(), hosts[i.GetNodeId()]
		key := program{spec.GetModuleHash(), spec.GetName()}
		switch {
		case key.module == "" || host == "" || !fact.Live(i.GetStatus()) || fact.RunsOnce(spec):
		case first[key] == nil:
			first[key] = i
			lacking[key] = !slices.ContainsFunc(k.MarkReady(slices.Clone(nodes), spec), func(n placement.Candidate) bool {
				return n.Ready && hosts[n.NodeID] != "" && hosts[n.NodeID] != host && mayTake(n, spec)
			})
		case host != hosts[first[key].GetNodeId()]:
			lacking[key] = false
		}
	}
	names := map[string]bool{}
	for key, lacks := range lacking {
		names[key.name] = names[key.name] || lacks
	}
	return names
}

// byNode turns the nodes of each module into the modules of each node.
func byNode(on map[string][]string) map[string][]string {
	modules := map[string][]string{}
	for _, module := range slices.Sorted(maps.Keys(on)) {
		for _, id := range on[module] {
			modules[id] = append(modules[id], module)
		}
	}
	return modules
}

// ExpectLoss makes the prepared nodes load the modules of a node that may be lost soon. For a
// component in JavaScript, that takes half a second, which fits into the grace period.
func (k *Keeper) ExpectLoss(nodeID string) {
	live := slices.DeleteFunc(k.ledger.OnNode(nodeID), func(i *pb.Instance) bool { return !fact.Live(i.GetStatus()) })
	var nodes []placement.Candidate
	k.ledger.Look(func(now ledger.Now) { nodes = k.candidates(now, nil) })
	ctx, cancel := context.WithTimeout(k.term.Ctx, time.Duration(k.lossGrace.Load()))
	defer cancel()
	var calls sync.WaitGroup
	defer calls.Wait()
	for id, modules := range byNode(preparations(live, nodes, k.cluster.Voters())) {
		m, _ := k.nodes.Member(id)
		calls.Go(func() {
			if err := k.loadModules(ctx, m, modules[:min(mostLoaded, len(modules))]); err != nil {
				k.log.Debug("a node did not load modules in advance", "peer", m.Name, "err", err)
			}
		})
	}
}

func (k *Keeper) loadModules(ctx context.Context, m cluster.Member, modules []string) error {
	conn := k.peers.Conn(m.NodeID, m.RPCAddr)
	for _, hash := range modules {
		req := &pb.EnsureModuleRequest{Fence: k.term.Fence, ModuleHash: hash, Load: true}
		if _, err := pb.NewModuleServiceClient(conn).EnsureModule(ctx, req); err != nil {
			return err
		}
	}
	return nil
}

// MarkReady marks the nodes that have compiled the module of a spec.
func (k *Keeper) MarkReady(nodes []placement.Candidate, spec *pb.InstanceSpec) []placement.Candidate {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, m := range k.ready[spec.GetModuleHash()] {
		n := slices.IndexFunc(nodes, func(c placement.Candidate) bool { return c.NodeID == m.NodeID })
		if n >= 0 {
			nodes[n].Ready = true
		}
	}
	return nodes
}

// ReadyFor returns the names of the nodes besides its own that could start an instance at once.
func (k *Keeper) ReadyFor(i *pb.Instance) (names []string) {
	if !fact.Live(i.GetStatus()) {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, m := range k.ready[i.GetSpec().GetModuleHash()] {
		if m.NodeID != i.GetNodeId() {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}

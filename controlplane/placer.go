package controlplane

import (
	"cmp"
	"errors"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// placer describes the nodes to [placement.Place], and explains its refusals.
type placer struct {
	nodes    *directory
	cluster  Cluster
	fsm      *raftfsm.FSM
	board    *board
	usages   *usages
	metrics  *metrics
	notary   *notary
	recovery *recovery

	objectHosts func() (nodeIDs []string)
	dataLeader  func(capability.Group) (nodeID string)
}

// placerConfig tells a [placer] where the data of apps is.
type placerConfig struct {
	// ObjectHosts returns the nodes for Durable Objects, the present one first.
	ObjectHosts func() (nodeIDs []string)
	// DataLeader returns the leader of the keys or the databases, or "".
	DataLeader func(capability.Group) (nodeID string)
}

// newPlacer returns the placer of a term.
func newPlacer(v *View, r *recovery, n *notary, cfg placerConfig) *placer {
	return &placer{
		nodes: v.directory, cluster: v.cluster, fsm: v.fsm, board: v.board, metrics: v.metrics, usages: v.usages,
		objectHosts: cfg.ObjectHosts, dataLeader: cfg.DataLeader, notary: n, recovery: r,
	}
}

// choose returns a function that places instances like i on any nodes except the given ones.
func (p *placer) choose(i *pb.Instance, except ...string) ledger.Choose {
	return func(now ledger.Now, count int) ([]ledger.Node, error) {
		now.Except = append(now.Except, except...)
		return placement.Place(p.candidates(now, i), i.GetSpec(), count)
	}
}

// only returns a function that places an instance on one node, if that accepts it.
func (p *placer) only(i *pb.Instance, nodeID string) ledger.Choose {
	return func(now ledger.Now, count int) ([]ledger.Node, error) {
		others := func(c placement.Candidate) bool { return c.NodeID != nodeID }
		return placement.Place(slices.DeleteFunc(p.candidates(now, i), others), i.GetSpec(), count)
	}
}

// unplaced adds an error code to the error of a placement. If a live node has not registered or not
// answered yet, for example right after the cluster was founded, the caller should retry.
func (p *placer) unplaced(err error) error {
	for _, m := range p.cluster.Members() {
		_, registered := p.fsm.Node(m.NodeID)
		if m.State == "alive" && (!registered || !p.recovery.hasAnswered(m.NodeID)) {
			return rpc.Errorf(rpc.NoLeader, "%w (node %s is still joining; try again)", err, m.Name)
		}
	}
	p.countRefusal(err)
	return rpc.Errorf(rpc.ResourceExhausted, "%w", err)
}

func (p *placer) countRefusal(err error) {
	if none, ok := errors.AsType[*placement.Unplaceable](err); ok && none.Full {
		p.metrics.refusedFull.Inc()
	} else {
		p.metrics.refusedUnfit.Inc()
	}
}

// candidates describes the registered nodes that may be chosen for an instance, which may be nil.
func (p *placer) candidates(now ledger.Now, i *pb.Instance) []placement.Candidate {
	spec := i.GetSpec()
	members := map[string]cluster.Member{}
	for _, m := range p.cluster.Members() {
		members[m.NodeID] = m
	}
	spread, data := placement.Spread(now, spec), p.data()
	var all []placement.Candidate
	var hosts []string
	if fact.RunsObjects(spec) {
		hosts = p.objectHosts()
	}
	for _, n := range p.fsm.Nodes() {
		if n.GetState() == pb.NodeState_NODE_STATE_LEFT || slices.Contains(now.Except, n.GetNodeId()) {
			continue
		}
		usage, vitals := now.Usage(n.GetNodeId()), p.board.node(n.GetNodeId())
		c := placement.Candidate{
			NodeID: n.GetNodeId(), Name: n.GetName(), Epoch: n.GetEpoch(),
			Labels: n.GetLabels(), Capabilities: n.GetCapabilities(),
			Instances: usage.Instances, Memory: p.usages.planned(now, n), CPU: usage.CPU,
			MaxInstances: int(n.GetLimits().GetMaxInstances()),
			MaxMemory:    n.GetLimits().GetMaxMemoryBytes(),
			MaxCPU:       uint64(n.GetLimits().GetMaxCpuMillicores()),
			SameName:     spread[n.GetNodeId()],
			Sick:         vitals.GetDiskProblem() != "" || members[n.GetNodeId()].Sick(),
			Crowded:      placement.Crowded(vitals.GetMemoryBudget()),
		}
		if at := slices.Index(hosts, c.NodeID); at >= 0 {
			c.Wanted = len(hosts) - at
		}
		m, known := members[n.GetNodeId()]
		if m.Voter {
			c.Data = data
		}
		switch {
		case p.nodes.isDraining(n):
			c.Refusal = placement.Draining
		case !known || m.State != "alive":
			c.Refusal = "it is not alive"
		case !p.nodes.inReach(m):
			c.Refusal = "the leader can't reach it"
		case !p.recovery.hasAnswered(n.GetNodeId()): // its load is unknown, so it may have no capacity left
			c.Refusal = "it has not reported its instances to the new leader yet"
		}
		all = append(all, c)
	}
	return placement.Weigh(all, i, p.usages.gauge(now.Get))
}

// data describes the replicated data. The first start with a grant founds a group on this node, so
// this node stands in for a leader that isn't known yet.
func (p *placer) data() *placement.Data {
	d := &placement.Data{Groups: map[string]capability.Group{}, Leaders: map[capability.Group]string{}}
	for _, provider := range p.fsm.Providers() {
		if replicates(provider) {
			d.Groups[provider.GetProviderId()] = capability.GroupOf(provider.GetProviderType())
		}
	}
	for group := range groupSettings {
		d.Leaders[group] = cmp.Or(p.dataLeader(group), p.nodes.selfID)
	}
	return d
}

package instances

import (
	"cmp"
	"errors"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/controlplane/providers"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Placer describes the nodes to [placement.Place], and explains its refusals.
type Placer struct {
	nodes    *view.Directory
	cluster  view.Cluster
	fsm      *raftfsm.FSM
	board    *view.Board
	usages   *view.Usages
	metrics  *view.Metrics
	notary   *leadership.Notary
	recovery *leadership.Recovery

	objectHosts func() (nodeIDs []string)
	dataLeader  func(capability.Group) (nodeID string)
}

// PlacerConfig tells a [Placer] where the data of apps is.
type PlacerConfig struct {
	// ObjectHosts returns the nodes for Durable Objects, the present one first.
	ObjectHosts func() (nodeIDs []string)
	// DataLeader returns the leader of the keys or the databases, or "".
	DataLeader func(capability.Group) (nodeID string)
}

// NewPlacer returns the placer of a term.
func NewPlacer(v *view.View, r *leadership.Recovery, n *leadership.Notary, cfg PlacerConfig) *Placer {
	return &Placer{
		nodes: v.Directory, cluster: v.Cluster, fsm: v.FSM, board: v.Board, metrics: v.Metrics, usages: v.Usages,
		objectHosts: cfg.ObjectHosts, dataLeader: cfg.DataLeader, notary: n, recovery: r,
	}
}

// Choose returns a function that places instances like i on any nodes except the given ones.
func (p *Placer) Choose(i *pb.Instance, except ...string) ledger.Choose {
	return func(now ledger.Now, count int) ([]ledger.Node, error) {
		now.Except = append(now.Except, except...)
		return placement.Place(p.Candidates(now, i), i.GetSpec(), count)
	}
}

// only returns a function that places an instance on one node, if that accepts it.
func (p *Placer) only(i *pb.Instance, nodeID string) ledger.Choose {
	return func(now ledger.Now, count int) ([]ledger.Node, error) {
		others := func(c placement.Candidate) bool { return c.NodeID != nodeID }
		return placement.Place(slices.DeleteFunc(p.Candidates(now, i), others), i.GetSpec(), count)
	}
}

// Unplaced adds an error code to the error of a placement. If a live node has not registered or not
// answered yet, for example right after the cluster was founded, the caller should retry.
func (p *Placer) Unplaced(err error) error {
	for _, m := range p.cluster.Members() {
		_, registered := p.fsm.Node(m.NodeID)
		if m.State == "alive" && (!registered || !p.recovery.HasAnswered(m.NodeID)) {
			return rpc.Errorf(rpc.NoLeader, "%w (node %s is still joining; try again)", err, m.Name)
		}
	}
	p.countRefusal(err)
	return rpc.Errorf(rpc.ResourceExhausted, "%w", err)
}

func (p *Placer) countRefusal(err error) {
	if none, ok := errors.AsType[*placement.Unplaceable](err); ok && none.Full {
		p.metrics.RefusedFull.Inc()
	} else {
		p.metrics.RefusedUnfit.Inc()
	}
}

// Candidates describes the registered nodes that may be chosen for an instance, which may be nil.
func (p *Placer) Candidates(now ledger.Now, i *pb.Instance) []placement.Candidate {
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
		usage, vitals := now.Usage(n.GetNodeId()), p.board.Node(n.GetNodeId())
		c := placement.Candidate{
			NodeID: n.GetNodeId(), Name: n.GetName(), Epoch: n.GetEpoch(),
			Labels: n.GetLabels(), Capabilities: n.GetCapabilities(),
			Instances: usage.Instances, Memory: p.usages.Planned(now, n), CPU: usage.CPU,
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
		case p.nodes.IsDraining(n):
			c.Refusal = placement.Draining
		case !known || m.State != "alive":
			c.Refusal = "it is not alive"
		case !p.nodes.InReach(m):
			c.Refusal = "the leader can't reach it"
		case !p.recovery.HasAnswered(n.GetNodeId()): // its load is unknown, so it may have no capacity left
			c.Refusal = "it has not reported its instances to the new leader yet"
		}
		all = append(all, c)
	}
	gauge := p.usages.Gauge(now.Get)
	return placement.Together(placement.Weigh(all, i, gauge), i, now.Sharers(spec), now.Rests, gauge)
}

// data describes the replicated data. The first start with a grant founds a group on this node, so
// this node stands in for a leader that isn't known yet.
func (p *Placer) data() *placement.Data {
	d := &placement.Data{Groups: map[string]capability.Group{}, Leaders: map[capability.Group]string{}}
	for _, provider := range p.fsm.Providers() {
		if providers.Replicates(provider) {
			d.Groups[provider.GetProviderId()] = capability.GroupOf(provider.GetProviderType())
		}
	}
	for group := range providers.GroupSettings {
		d.Leaders[group] = cmp.Or(p.dataLeader(group), p.nodes.SelfID)
	}
	return d
}

package providers

import (
	"context"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Registry answers questions about providers and their Raft groups from the metadata.
type Registry struct {
	nodes    *view.Directory
	cluster  view.Cluster
	fsm      *raftfsm.FSM
	standbys func() []string
}

// NewRegistry returns a registry. standbys returns the ids of the nodes that keep a copy of
// the data without a vote.
func NewRegistry(nodes *view.Directory, standbys func() []string) *Registry {
	return &Registry{nodes: nodes, cluster: nodes.Cluster, fsm: nodes.FSM, standbys: standbys}
}

// Typed returns the grants with the types of their providers, or an error if one is invalid.
func (pr *Registry) Typed(grants []*pb.Grant) ([]*pb.Grant, error) {
	typed := make([]*pb.Grant, 0, len(grants))
	for _, g := range grants {
		providerType, err := pr.providerType(g.GetCapabilityId())
		if err != nil {
			return nil, err
		}
		typed = append(typed, &pb.Grant{CapabilityId: g.GetCapabilityId(), ProviderType: providerType, Permissions: g.GetPermissions()})
	}
	typed, err := capability.Normalize(typed)
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	return typed, nil
}

func (pr *Registry) providerType(id string) (string, error) {
	p, err := pr.Provider(id)
	return p.GetProviderType(), err
}

// CheckRevoked returns an error if take names what no instance can have: a typo must not look like
// success. Permissions that only this instance lacks are fine, since people and scripts repeat
// calls.
func (pr *Registry) CheckRevoked(have, take []*pb.Grant) error {
	for _, t := range take {
		n := slices.IndexFunc(have, func(h *pb.Grant) bool { return h.GetCapabilityId() == t.GetCapabilityId() })
		var providerType string
		if n >= 0 { // its provider may be gone
			providerType = have[n].GetProviderType()
		} else {
			var err error
			if providerType, err = pr.providerType(t.GetCapabilityId()); err != nil {
				return err
			}
		}
		for _, p := range t.GetPermissions() {
			if err := capability.ValidatePermission(providerType, p); err != nil {
				return rpc.Errorf(rpc.InvalidRequest, "capability %q: %w", t.GetCapabilityId(), err)
			}
		}
	}
	return nil
}

// Provider returns the provider with an id, or an error for the user.
func (pr *Registry) Provider(id string) (*pb.Provider, error) {
	seeded := pr.fsm.Setting(raftfsm.SettingSeeded) != "" // first, since it is written last
	p, ok := pr.fsm.Provider(id)
	if !ok && !seeded && slices.Contains(capability.Types(), id) {
		return nil, rpc.Errorf(rpc.NoLeader, "the new cluster is still creating its providers; try again")
	}
	if !ok {
		return nil, rpc.Errorf(rpc.CapabilityNotFound, "no provider has the id %q; list providers with wasmatrix provider ls", id)
	}
	return p, nil
}

// oneNodeFor returns the node that a provider is bound to: the previous one if it is still
// suitable, otherwise the first suitable one.
func (pr *Registry) oneNodeFor(p *pb.Provider, before string) (string, error) {
	fit := pr.PlacesOf(p)
	if len(fit) == 0 {
		return "", rpc.Errorf(rpc.ProviderUnavailable,
			"no live node has the labels of --on %s; list the labels with wasmatrix members", labelsText(p.GetConstraints()))
	}
	if slices.ContainsFunc(fit, func(m cluster.Member) bool { return m.NodeID == before }) {
		return before, nil
	}
	return fit[0].NodeID, nil
}

// PlacesOf returns the reachable nodes that run a provider, or would if it were running. Their
// version must support its type and they must have its labels. The backend raft: runs on the voters
// only.
func (pr *Registry) PlacesOf(p *pb.Provider) []cluster.Member {
	voters := pr.cluster.Voters()
	replicated := Replicates(p)
	var places []cluster.Member
	for _, m := range pr.cluster.Members() {
		n, ok := pr.fsm.Node(m.NodeID)
		switch {
		case !ok || !view.Reachable(m) || !slices.Contains(n.GetCapabilities(), p.GetProviderType()):
		case p.GetNodeId() != "" && p.GetNodeId() != m.NodeID:
		case replicated && !slices.Contains(voters, m.NodeID):
		case !hasLabels(n.GetLabels(), p.GetConstraints()):
		default:
			places = append(places, m)
		}
	}
	return places
}

func (pr *Registry) putGroup(ctx context.Context, setting string) error {
	return view.PutSetting(ctx, pr.cluster, setting, raftfsm.FoundingValue(pr.cluster.Quorum().Generation+1, pr.nodes.SelfID))
}

// replicas returns the Raft group of the replicated keys, or nil if there is none yet.
func (pr *Registry) replicas() *pb.ReplicaGroup { return pr.Group(raftfsm.SettingReplicas) }

// Group returns the Raft group of a setting, or nil if there is none yet.
func (pr *Registry) Group(setting string) *pb.ReplicaGroup {
	generation, founder, ok := pr.fsm.Founding(setting)
	if !ok {
		return nil
	}
	places := func(ids []string) (all []*pb.ProviderPlace) {
		for _, id := range slices.Sorted(slices.Values(ids)) {
			m, _ := pr.nodes.Member(id)
			all = append(all, &pb.ProviderPlace{NodeId: id, RpcAddr: m.RPCAddr})
		}
		return all
	}
	return &pb.ReplicaGroup{
		Generation: generation, FounderId: founder, Voters: places(pr.cluster.Voters()), Standbys: places(pr.standbys()),
	}
}

func hasLabels(has, wanted map[string]string) bool {
	for key, value := range wanted {
		if have, ok := has[key]; !ok || have != value {
			return false
		}
	}
	return true
}

// Replicates reports whether a provider keeps its data on the voters.
func Replicates(p *pb.Provider) bool { return capability.PlacementOf(p) == capability.OnVoters }

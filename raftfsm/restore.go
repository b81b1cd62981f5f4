package raftfsm

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Backup returns the state to save. It lacks the releases, which [FSM.Apps] returns.
func (f *FSM) Backup() *pb.Metadata {
	m := f.Metadata()
	maps.DeleteFunc(m.GetSettings(), func(key, _ string) bool {
		k, _ := kindOf(key)
		return !k.saved
	})
	return m
}

// KeepCurrent applies the rules of table.go to the settings of a saved state, before it is
// restored. Merge can't do that, because a log must have the same result in each version that
// replays it.
func KeepCurrent(now, saved *pb.Metadata) {
	settings := map[string]string{}
	for key, value := range saved.GetSettings() {
		if k, _ := kindOf(key); k.restore != keep {
			settings[key] = value
		}
	}
	for key, value := range now.GetSettings() {
		switch k, _ := kindOf(key); k.restore {
		case keep, fill:
			settings[key] = value
		case join:
			settings[key] += value
		case replace:
		}
	}
	saved.Settings = settings
}

// Restored is the result of Merge.
type Restored struct {
	Metadata *pb.Metadata
	Added    []string // names of nodes that only the saved state has
	Raised   []string // names of nodes with a higher epoch in the saved state
}

// Merge returns the result of restoring a saved state over the current one.
//
// Nodes are facts: the current ones stay, and the saved state adds those that are no longer known.
// A node's epoch fences it after it was declared lost, so the higher epoch wins. Providers and
// settings are configuration, so the saved ones replace the current ones. The exceptions are
// [SettingReplicas], [SettingDatabases] and [SettingClusterName], which are facts too.
func Merge(now, saved *pb.Metadata) (Restored, error) {
	if now.GetClusterId() != "" && now.GetClusterId() != saved.GetClusterId() {
		return Restored{}, &ForeignClusterError{Ours: now.GetClusterId(), Theirs: saved.GetClusterId()}
	}
	if err := whole(saved); err != nil {
		return Restored{}, err
	}
	nodes, names := map[string]*pb.Node{}, map[string]struct{}{}
	for _, n := range now.GetNodes() {
		nodes[n.GetNodeId()] = proto.CloneOf(n)
		if n.GetState() != pb.NodeState_NODE_STATE_LEFT {
			names[n.GetName()] = struct{}{}
		}
	}
	var r Restored
	for _, n := range saved.GetNodes() {
		known := nodes[n.GetNodeId()]
		_, taken := names[n.GetName()]
		switch {
		case known == nil && taken: // another node has its name now, for example after a disk was lost
		case known == nil:
			nodes[n.GetNodeId()] = proto.CloneOf(n)
			r.Added = append(r.Added, n.GetName())
		case n.GetEpoch() > known.GetEpoch():
			known.Epoch, known.LostBootId, known.LostSeq = n.GetEpoch(), n.GetLostBootId(), n.GetLostSeq()
			known.LostAt = n.GetLostAt()
			r.Raised = append(r.Raised, known.GetName())
		}
	}
	r.Metadata = &pb.Metadata{
		ClusterId: saved.GetClusterId(), Providers: saved.GetProviders(), Settings: maps.Clone(saved.GetSettings()),
		Nodes: slices.SortedFunc(maps.Values(nodes), func(a, b *pb.Node) int {
			return strings.Compare(a.GetNodeId(), b.GetNodeId())
		}),
	}
	for _, key := range []string{SettingReplicas, SettingDatabases, SettingClusterName} {
		if fact := now.GetSettings()[key]; fact != "" {
			if r.Metadata.Settings == nil {
				r.Metadata.Settings = map[string]string{}
			}
			r.Metadata.Settings[key] = fact
		}
	}
	// Nodes have certificates from the current authority. Restoring revoked tokens would be a hole.
	if r.Metadata.Security = now.GetSecurity(); r.Metadata.Security == nil {
		r.Metadata.Security = saved.GetSecurity()
	}
	slices.Sort(r.Added)
	slices.Sort(r.Raised)
	return r, nil
}

// whole returns an error if a saved state lacks a required field.
func whole(m *pb.Metadata) error {
	if m.GetClusterId() == "" {
		return errors.New("the saved state has no cluster id")
	}
	for _, n := range m.GetNodes() {
		if n.GetNodeId() == "" || n.GetName() == "" {
			return errors.New("the saved state has a node without id or name")
		}
	}
	for _, p := range m.GetProviders() {
		if p.GetProviderId() == "" || p.GetProviderType() == "" {
			return errors.New("the saved state has a provider without id or type")
		}
	}
	return nil
}

func (f *FSM) restoreLocked(saved *pb.Metadata) error {
	r, err := Merge(f.metadataLocked(), saved)
	if err != nil {
		return err
	}
	f.resetLocked(r.Metadata)
	return nil
}

// giveUp records that a new quorum was founded without a node.
func (f *FSM) giveUp(id string) error {
	node, err := f.node(id)
	if err != nil {
		return err
	}
	changed := proto.CloneOf(node)
	changed.GivenUp = true
	f.nodes[id] = changed
	return nil
}

// Reset clears the state, which belongs to an abandoned quorum.
func (f *FSM) Reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.resetLocked(&pb.Metadata{})
	f.applied = 0
	f.wakeLocked()
}

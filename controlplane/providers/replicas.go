package providers

import (
	"context"
	"fmt"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// GroupSettings has the setting that records the founding of each Raft group.
var GroupSettings = map[capability.Group]string{
	capability.KeysGroup: raftfsm.SettingReplicas, capability.DatabasesGroup: raftfsm.SettingDatabases,
}

// keepReplicas recreates the Raft groups of the replicated keys and databases after operator
// recover founded a new quorum, unless it has chosen a copy for them. Like that quorum, the new
// groups drop the previous voters. It reports whether that is done.
func (k *Keeper) keepReplicas() bool {
	for _, setting := range GroupSettings {
		group := k.registry.Group(setting)
		if group != nil && group.GetGeneration() <= k.cluster.Quorum().Generation && k.registry.putGroup(k.term.Ctx, setting) != nil {
			return false
		}
	}
	return true
}

// FoundReplicasFor creates the Raft groups that grants need. Clusters that don't use one need not
// run it.
func (k *Keeper) FoundReplicasFor(ctx context.Context, grants []*pb.Grant) error {
	for _, g := range grants {
		if p, ok := k.fsm.Provider(g.GetCapabilityId()); ok && Replicates(p) {
			if err := k.FoundGroup(ctx, GroupSettings[capability.GroupOf(p.GetProviderType())]); err != nil {
				return fmt.Errorf("create the Raft group of provider %s: %w", p.GetProviderId(), err)
			}
		}
	}
	return nil
}

// FoundGroup creates a Raft group unless it exists.
func (k *Keeper) FoundGroup(ctx context.Context, setting string) error {
	if k.registry.Group(setting) != nil {
		return nil
	}
	if err := k.registry.putGroup(ctx, setting); err != nil {
		return err
	}
	k.sendTable(ctx, nil)
	return nil
}

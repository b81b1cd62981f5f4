package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// leastVoters returns the number of voters below which the cluster doesn't go by itself: as many as
// it has had, within this node's settings.
func (k *voterKeeper) leastVoters() int {
	now := slices.DeleteFunc(k.seats.configuredVoters(), func(id string) bool {
		return k.fsm.Setting(raftfsm.SettingRemoved(id)) != ""
	})
	return min(max(k.recordedLeast(), target(len(now), len(now))), k.cfg.MinVoters, k.cfg.Voters)
}

func (k *voterKeeper) recordedLeast() int {
	least, err := strconv.Atoi(k.fsm.Setting(raftfsm.SettingLeastVoters))
	if err != nil {
		return 1 // the setting is missing
	}
	return least
}

func (k *voterKeeper) recordLeast(ctx context.Context, least int) error {
	if least == k.recordedLeast() {
		return nil
	}
	return k.seats.apply(ctx, raftfsm.PutSetting(raftfsm.SettingLeastVoters, strconv.Itoa(least)))
}

// Remove records that a node is taken out of the cluster for good, and lets the cluster do with
// fewer voters if no other node can replace it. The node then loses its vote or its copy like one
// that has left. Only the leader can do that, and not for itself.
func (c *Cluster) Remove(ctx context.Context, nodeID string) error {
	return c.voters.remove(ctx, nodeID)
}

// remove implements [Cluster.Remove].
func (k *voterKeeper) remove(ctx context.Context, nodeID string) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	defer k.changes.wake()
	if key := raftfsm.SettingRemoved(nodeID); k.fsm.Setting(key) == "" {
		if err := k.seats.apply(ctx, raftfsm.PutSetting(key, raftfsm.Removing)); err != nil {
			return fmt.Errorf("mark node %s as removed: %w", nodeID, err)
		}
	}
	rest := slices.DeleteFunc(slices.Concat(k.seats.configuredVoters(), k.overview.heirs()), func(id string) bool {
		return k.fsm.Setting(raftfsm.SettingRemoved(id)) != ""
	})
	slices.Sort(rest)
	return k.recordLeast(ctx, target(k.leastVoters(), len(slices.Compact(rest))))
}

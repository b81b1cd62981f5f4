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
func (c *Cluster) leastVoters() int {
	now := slices.DeleteFunc(c.configuredVoters(), func(id string) bool { return c.fsm.Setting(raftfsm.SettingRemoved(id)) != "" })
	return min(max(c.recordedLeast(), target(len(now), len(now))), c.cfg.MinVoters, c.cfg.Voters)
}

func (c *Cluster) recordedLeast() int {
	least, err := strconv.Atoi(c.fsm.Setting(raftfsm.SettingLeastVoters))
	if err != nil {
		return 1 // the setting is missing
	}
	return least
}

func (c *Cluster) recordLeast(ctx context.Context, least int) error {
	if least == c.recordedLeast() {
		return nil
	}
	return c.Apply(ctx, raftfsm.PutSetting(raftfsm.SettingLeastVoters, strconv.Itoa(least)))
}

// isRemoved reports whether an operator has taken a node out of the cluster.
func (c *Cluster) isRemoved(nodeID string) bool {
	return c.cfg.Identity.IsRevoked(nodeID) || c.fsm.Setting(raftfsm.SettingRemoved(nodeID)) != ""
}

// Remove records that a node is taken out of the cluster for good, and lets the cluster do with
// fewer voters if no other node can replace it. The node then loses its vote or its copy like one
// that has left. Only the leader can do that, and not for itself.
func (c *Cluster) Remove(ctx context.Context, nodeID string) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	defer c.wake()
	if key := raftfsm.SettingRemoved(nodeID); c.fsm.Setting(key) == "" {
		if err := c.Apply(ctx, raftfsm.PutSetting(key, raftfsm.Removing)); err != nil {
			return fmt.Errorf("mark node %s as removed: %w", nodeID, err)
		}
	}
	rest := slices.DeleteFunc(slices.Concat(c.configuredVoters(), c.heirs()), func(id string) bool {
		return c.fsm.Setting(raftfsm.SettingRemoved(id)) != ""
	})
	slices.Sort(rest)
	return c.recordLeast(ctx, target(c.leastVoters(), len(slices.Compact(rest))))
}

package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// found creates the cluster if that is this node's task, and gives it an id.
//
// With identities, the node that created the cluster's authority founds it. Otherwise, a node
// without --join, --bootstrap-expect and state founds alone. With --bootstrap-expect N, the lowest
// id of the first N unfounded nodes that see each other founds alone and adds the others. If they
// founded it together, two nodes that see different peers could create two clusters.
func (c *Cluster) found(ctx context.Context) error {
	for {
		changed := c.Changed()
		switch {
		case c.isFounded(), c.cfg.Identity != nil && !c.cfg.Founder:
		case c.cfg.Founder, c.cfg.BootstrapExpect == 0 && len(c.cfg.Join) == 0, c.isFirstOf(c.cfg.BootstrapExpect):
			if err := c.bootstrap(); err != nil {
				return err
			}
		}
		if err := c.nameCluster(ctx); err != nil {
			c.cfg.Log.WarnContext(ctx, "could not give the cluster an id yet; retrying", "err", err)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

func (c *Cluster) isFounded() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.founded || c.clusterID != ""
}

// isFirstOf reports whether this node founds the cluster for n nodes that see each other.
func (c *Cluster) isFirstOf(n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n == 0 {
		return false
	}
	var ids []string
	for id, m := range c.members {
		switch {
		case m.State != stateAlive:
		case !m.meta.GetUnfounded(): // the cluster already exists and will add this node
			return false
		case int(m.meta.GetBootstrapExpect()) == n:
			ids = append(ids, id)
		}
	}
	return len(ids) >= n && slices.Min(ids) == c.cfg.NodeID
}

func (c *Cluster) bootstrap() error {
	err := c.raft().BootstrapCluster(raft.Configuration{Servers: []raft.Server{{
		ID: raft.ServerID(c.cfg.NodeID), Address: raft.ServerAddress(c.ownAddr()), Suffrage: raft.Voter,
	}}}).Error()
	if err != nil {
		return fmt.Errorf("found the cluster: %w", err)
	}
	c.mu.Lock()
	c.founded = true
	c.mu.Unlock()
	c.cfg.Log.Info("founded a cluster")
	return nil
}

// nameCluster writes the cluster's id if this node leads and the log has none. The name is written
// first, because the id marks the founding as complete.
func (c *Cluster) nameCluster(ctx context.Context) error {
	if c.fsm.ClusterID() != "" || !c.Leadership().Self {
		return nil
	}
	if err := c.Barrier(ctx); err != nil || c.fsm.ClusterID() != "" {
		return err
	}
	id := c.ClusterID() // known from before if the log was lost
	if id == "" {
		id = uuid.NewString()
	}
	if name := c.cfg.ClusterName; name != "" && name != raftfsm.DefaultClusterName {
		if err := c.Apply(ctx, raftfsm.PutSetting(raftfsm.SettingClusterName, name)); err != nil {
			return err
		}
	}
	return c.Apply(ctx, &pb.Command{Op: &pb.Command_FoundCluster{FoundCluster: &pb.FoundCluster{ClusterId: id}}})
}

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	// How long gossip may take to announce that this node has left.
	leaveTimeout = 2 * time.Second
	// How long a leaving voter waits until the leader has removed it.
	voteTimeout = 3 * time.Second
)

// Resign hands over leadership, which takes milliseconds, and then the vote if the cluster can do
// without it. It reports whether this node keeps its vote.
func (c *Cluster) Resign(ctx context.Context) (keepsVote bool, _ error) {
	var errs []error
	c.mu.Lock()
	c.leaving = true
	c.mu.Unlock()
	if c.Leadership().Self {
		if err := c.HandOver(ctx); err != nil {
			errs = append(errs, fmt.Errorf("hand leadership over: %w", err))
		}
	}
	if err := c.tell(); err != nil {
		errs = append(errs, fmt.Errorf("announce that this node leaves: %w", err))
	}
	return !c.handVoteOver(ctx), errors.Join(errs...)
}

// Leave leaves gossip. Call it after Resign. Without it, the other nodes detect that this one is
// gone.
func (c *Cluster) Leave() error {
	defer c.hurry()()
	if err := c.gossip.Leave(leaveTimeout); err != nil {
		return fmt.Errorf("leave gossip: %w", err)
	}
	return nil
}

// HandOver makes another voter the leader. If this node is the only voter, it first promotes
// another node: a cluster of one or two nodes has a single voter, which must not be the one that
// leaves. It does nothing if this is the last node.
func (c *Cluster) HandOver(ctx context.Context) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	if !c.othersVote() {
		heir, err := c.heir(ctx)
		if heir == "" {
			return err
		}
		if err := c.takeStep(voterChange{Promote: heir}); err != nil {
			return err
		}
		// A voter without a log can't take the leadership. With two voters, the barrier is committed only
		// once both have it.
		if err := c.Barrier(ctx); err != nil {
			return err
		}
	}
	return c.TransferLeadership(ctx)
}

// heir returns a node that can become the only voter. If there is none, it returns "", and an error
// if there are nodes that don't answer.
func (c *Cluster) heir(ctx context.Context) (id string, err error) {
	heirs := c.heirs()
	standbys := slices.DeleteFunc(c.Standbys(), func(id string) bool { return !contains(heirs, id) })
	for _, id := range slices.Concat(standbys, heirs) { // a standby has the data already
		if ctx.Err() != nil {
			return "", ctx.Err()
		}
		if err = c.answers(id); err == nil {
			return id, nil
		}
	}
	return "", err
}

// heirs returns the other live nodes that may vote.
func (c *Cluster) heirs() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var ids []string
	for id, m := range c.members {
		if !m.Self && !m.AgentOnly && m.State == stateAlive && !m.meta.GetLeaving() && !c.isRemoved(id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// handVoteOver waits until the leader has removed this node from the voters, and reports whether it
// did. It doesn't wait if no other node can take a vote that the cluster needs.
func (c *Cluster) handVoteOver(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, voteTimeout)
	defer cancel()
	for {
		changed := c.Changed()
		ids := c.configuredVoters()
		if !contains(ids, c.cfg.NodeID) {
			return true
		}
		replaceable := slices.ContainsFunc(c.heirs(), func(id string) bool { return !contains(ids, id) })
		if len(ids) == 1 || len(ids) <= c.leastVoters() && !replaceable {
			return false
		}
		select {
		case <-changed:
		case <-time.After(50 * time.Millisecond): // a removed voter doesn't always receive the change
		case <-ctx.Done():
			return false
		}
	}
}

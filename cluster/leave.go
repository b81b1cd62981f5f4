package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// voteTimeout is how long a leaving voter waits until the leader has removed it.
const voteTimeout = 3 * time.Second

// Resign hands over leadership, which takes milliseconds, and then the vote if the cluster can do
// without it. It reports whether this node keeps its vote.
func (c *Cluster) Resign(ctx context.Context) (keepsVote bool, _ error) {
	var errs []error
	c.gossip.markLeaving()
	if c.overview.leadership().Self {
		if err := c.voters.handOver(ctx); err != nil {
			errs = append(errs, fmt.Errorf("hand leadership over: %w", err))
		}
	}
	c.seats.guard.Resign() // only now: a transfer must not interrupt the promotion of an heir
	if err := c.gossip.tell(); err != nil {
		errs = append(errs, fmt.Errorf("announce that this node leaves: %w", err))
	}
	return !c.voters.handVoteOver(ctx), errors.Join(errs...)
}

// HandOver makes another voter the leader. If this node is the only voter, it first promotes
// another node: a cluster of one or two nodes has a single voter, which must not be the one that
// leaves. It does nothing if this is the last node.
func (c *Cluster) HandOver(ctx context.Context) error { return c.voters.handOver(ctx) }

// handOver implements [Cluster.HandOver].
func (k *voterKeeper) handOver(ctx context.Context) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	if !k.seats.othersVote() {
		heir, err := k.heir(ctx)
		if heir == "" {
			return err
		}
		if err := k.takeStep(voterChange{Promote: heir}); err != nil {
			return err
		}
		// A voter without a log can't take the leadership. With two voters, the barrier is committed only
		// once both have it.
		if err := k.seats.barrier(ctx); err != nil {
			return err
		}
	}
	return k.seats.current().copy.HandOver(ctx)
}

// heir returns a node that can become the only voter. If there is none, it returns "", and an error
// if there are nodes that don't answer.
func (k *voterKeeper) heir(ctx context.Context) (id string, err error) {
	heirs := k.heirs()
	standbys := slices.DeleteFunc(k.seats.standbys(), func(id string) bool { return !contains(heirs, id) })
	for _, id := range slices.Concat(standbys, heirs) { // a standby has the data already
		if ctx.Err() != nil {
			return "", ctx.Err()
		}
		if err = k.answers(id); err == nil {
			return id, nil
		}
	}
	return "", err
}

// TransferLeadership hands leadership to the best of the other voters.
func (c *Cluster) TransferLeadership(ctx context.Context) error {
	return c.seats.current().copy.HandOver(ctx)
}

// handVoteOver waits until the leader has removed this node from the voters, and reports whether it
// did. It doesn't wait if no other node can take a vote that the cluster needs, or if the leader
// will wait for this node to return.
func (k *voterKeeper) handVoteOver(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, voteTimeout)
	defer cancel()
	for {
		changed := k.changes.next()
		ids := k.seats.configuredVoters()
		if !contains(ids, k.cfg.NodeID) {
			return true
		}
		replaceable := k.hasSpare()
		awaited := replaceable && len(ids)%2 == 1 && k.sizes().remaining(k.cfg.NodeID) > 0 && !slices.ContainsFunc(ids, k.isMissing)
		if awaited || len(ids) == 1 || len(ids) <= k.leastVoters() && !replaceable {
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

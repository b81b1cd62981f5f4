package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// Gossip carries hints, never authority: whoever reaches its port can announce anything. So before
// this node follows a new quorum or leader, it asks the node that is said to have founded or to
// lead it.

const (
	// maxAsking limits the claims that are checked at the same time.
	maxAsking = 64
	// askAgain is the delay before a claim that was not confirmed is checked again.
	askAgain = time.Second
	// mostAskers is how many nodes repeat a question within that time. In larger clusters, each node
	// waits longer, because each question costs the voter a TLS handshake.
	mostAskers = 5
	// askAtLeast limits that delay.
	askAtLeast = 10 * time.Second
)

// claim says that a node belongs to a quorum, and leads it in a term. The term is 0 if the node is
// only said to have founded the quorum.
type claim struct {
	quorum Quorum
	nodeID string
	term   uint64
}

// claimChecker asks other nodes whether what gossip says about them is true, and tells the roster.
type claimChecker struct {
	cfg     Config
	changes *changes
	roster  *roster
	seats   *seatKeeper
}

// run checks what gossip says about leaders and quorums until ctx ends.
func (c *claimChecker) run(ctx context.Context) error {
	asking := map[claim]struct{}{}
	done := make(chan claim)
	var work sync.WaitGroup
	defer work.Wait()
	for {
		changed := c.changes.next()
		for said := range c.roster.claims() {
			if _, ok := asking[said]; ok || len(asking) == maxAsking {
				continue
			}
			asking[said] = struct{}{}
			work.Go(func() {
				if from := c.seats.current(); !c.confirm(said) {
					c.rest(ctx, from)
				}
				select {
				case done <- said:
				case <-ctx.Done():
				}
			})
		}
		select {
		case <-changed:
		case said := <-done:
			delete(asking, said)
		case <-ctx.Done():
			return nil
		}
	}
}

// rest waits before a question is repeated, or until this node has switched from the given seat,
// which may have been why the question failed.
func (c *claimChecker) rest(ctx context.Context, from *seat) {
	turns := max(1, c.roster.alive()/mostAskers)
	enough := time.After(retry.Backoff{First: time.Duration(turns) * askAgain, Most: askAtLeast, Jitter: 0.5}.Delay(0))
	for {
		changed := c.changes.next()
		if c.seats.current() != from {
			return
		}
		select {
		case <-changed:
		case <-enough:
			return
		case <-ctx.Done():
			return
		}
	}
}

// confirm asks the node that a claim is about. It reports whether this node has learned something.
func (c *claimChecker) confirm(said claim) (news bool) {
	addr := raftlink.Address(said.nodeID, c.roster.addrOf(said.nodeID))
	is, err := c.seats.current().copy.Gate.Ask(raftlink.Founding(said.quorum), string(addr), answerTimeout)
	if err != nil {
		c.cfg.Log.Debug("could not confirm what gossip says about a node", "peer_id", said.nodeID,
			"generation", said.quorum.Generation, "founder", said.quorum.Founder, "term", said.term, "err", err)
		return false
	}
	return c.roster.confirmed(said, is)
}

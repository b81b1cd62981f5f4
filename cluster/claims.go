package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// Gossip carries hints, never authority: whoever reaches its port can announce anything. So before
// this node follows a new quorum or leader, it asks the node that is said to have founded or to
// lead it.

const (
	// maxAsking limits the claims that are checked at the same time.
	maxAsking = 64
	// askAgain is the delay before a claim that was not confirmed is checked again.
	askAgain = time.Second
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

// rest waits for askAgain, or until this node has switched from the given seat, which may have been
// why a question failed.
func (c *claimChecker) rest(ctx context.Context, from *seat) {
	enough := time.NewTimer(askAgain)
	defer enough.Stop()
	for {
		changed := c.changes.next()
		if c.seats.current() != from {
			return
		}
		select {
		case <-changed:
		case <-enough.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

// claims returns what live nodes say about a newer quorum, or about a newer leader of this one.
func (r *roster) claims() map[claim]struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := map[claim]struct{}{}
	for _, m := range r.members {
		if m.Self || m.State != stateAlive {
			continue
		}
		q := quorumOf(m.meta)
		leads := claim{q, m.meta.GetLeaderId(), m.meta.GetLeaderTerm()}
		newer := q.newerThan(r.newest)
		if newer || q == r.newest && (hint{NodeID: leads.nodeID, Term: leads.term}).replaces(r.hint) {
			all[leads] = struct{}{}
		}
		if newer {
			all[claim{q, q.Founder, 0}] = struct{}{}
		}
	}
	for said := range all { // only known nodes can be asked
		if m := r.members[said.nodeID]; m == nil || m.Self || m.State != stateAlive {
			delete(all, said)
		}
	}
	return all
}

// confirm asks the node that a claim is about. It reports whether this node has learned something.
func (c *claimChecker) confirm(said claim) (news bool) {
	addr := raftlink.Address(said.nodeID, c.roster.addrOf(said.nodeID))
	is, err := c.seats.current().gate.Ask(raftlink.Founding(said.quorum), string(addr), answerTimeout)
	if err != nil {
		c.cfg.Log.Debug("could not confirm what gossip says about a node", "peer_id", said.nodeID,
			"generation", said.quorum.Generation, "founder", said.quorum.Founder, "term", said.term, "err", err)
		return false
	}
	return c.roster.confirmed(said, is)
}

// confirmed records what a node has answered about a claim, and reports whether that is news.
func (r *roster) confirmed(said claim, is raftlink.Standing) (news bool) {
	r.mu.Lock()
	if said.quorum.newerThan(r.newest) {
		r.newest, news = said.quorum, true
	}
	leads := hint{NodeID: said.nodeID, Term: is.Term}
	if is.Leads && said.quorum == r.newest && leads.replaces(r.hint) {
		r.hint, news = leads, true
	}
	r.mu.Unlock()
	if news {
		r.changes.wake()
	}
	return news
}

// isID reports whether s is an id as nodes, clusters and quorums have it.
func isID(s string) bool {
	id, err := uuid.Parse(s)
	return err == nil && id.String() == s
}

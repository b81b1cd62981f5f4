package sim

import (
	"slices"
	"time"
)

// replace gives the vote of a wiped node to its host's new node, once that has registered with a
// leader that has a majority. Unlike in Raft, the new voter gets the whole log in the same step.
func (q *quorum) replace(old, fresh *voter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	at := slices.Index(q.voters, old)
	if at < 0 || fresh.life == nil || q.net.isFrozen(fresh.addr) {
		return
	}
	for _, v := range q.awakeLocked() {
		later := func(p *voter) bool { return p != old && p.term > v.term }
		if !v.leads || v.commit < len(v.log) || slices.ContainsFunc(q.voters, later) || !q.net.joined(v.addr, fresh.addr) {
			continue
		}
		if _, registered := v.life.fsm.Node(fresh.id); registered {
			fresh.term, fresh.votedIn, fresh.log = v.term, v.term, slices.Clone(v.log)
			q.waitLocked(fresh)
			q.voters[at], q.changed = fresh, time.Now()
			return
		}
	}
}

// changedAt returns when the voters last changed.
func (q *quorum) changedAt() time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.changed
}

// ids returns the ids of the voters.
func (q *quorum) ids() (ids []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, v := range q.voters {
		ids = append(ids, v.id)
	}
	return ids
}

// replaceVoters does for wiped hosts what package cluster does for real ones.
func (s *Sim) replaceVoters() {
	for _, fresh := range s.all[len(s.nodes):] {
		for _, old := range s.all {
			if old != fresh && old.name == fresh.name {
				s.quorum.replace(old.voter, fresh.voter)
			}
		}
	}
}

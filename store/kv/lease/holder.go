package lease

import (
	"slices"
	"time"
)

const (
	// keptFor is how long after its last read a node renews its lease.
	keptFor = 24 * time.Hour
	// mostUnread is after how many notices without a read or a renewal it stops that sooner.
	mostUnread = 100
)

// moment is a reading of both clocks. Some systems stop the monotonic one while they are suspended,
// and the wall clock may be set back.
type moment struct{ monotonic, wall time.Duration }

func (m moment) since(then moment) time.Duration {
	return max(m.monotonic-then.monotonic, m.wall-then.wall)
}

// holder holds the promises that a node has got.
type holder struct {
	from    map[string]*held // by grantor
	wanted  time.Duration    // until when, by the monotonic clock
	unread  int              // notices
	retired bool
}

// held is the promise of the grantor at the other end of a line.
type held struct {
	send   func(message)
	asking bool
	asked  moment

	term  uint64
	since moment
	lasts time.Duration // 0 for no promise

	// These fields are set for the promise of a leader.
	voters  []string
	floor   uint64         // the last write without a notice
	changed *[slots]uint64 // the last write of each slot
	shown   uint64         // the last write that readers on the leader are known to see
	clock   int64          // what the leader's clock shows at most until the promise ends
}

func (p *held) valid(now moment) bool { return p != nil && now.since(p.since) < p.lasts }

// use notes that somebody wants to read.
func (h *holder) use(now moment) { h.wanted, h.unread = now.monotonic+keptFor, 0 }

// plan returns the voters to ask now: those that the lease rests on, or else all that could help.
func (h *holder) plan(s Standing, now moment) (ids []string) {
	if h.unread = 0; h.retired || now.monotonic >= h.wanted || s.Leader == "" || !slices.Contains(s.Voters, s.Self) {
		return nil
	}
	if s.Leader != s.Self {
		if ids = []string{s.Leader}; !h.from[s.Leader].valid(now) {
			return ids
		}
	}
	others := slices.DeleteFunc(slices.Clone(s.Voters), func(id string) bool { return id == s.Self })
	for _, id := range others {
		if len(ids) < len(s.Voters)/2 && id != s.Leader && h.from[id].valid(now) && h.from[id].term <= s.Term {
			ids = append(ids, id)
		}
	}
	if len(ids) < len(s.Voters)/2 {
		return others
	}
	return ids
}

// ask asks for a promise, unless the last answer is still missing.
func (p *held) ask(s Standing, now moment) {
	if !p.asking {
		p.asking, p.asked = true, now
		p.send(message{kind: ask, applied: s.Applied})
	}
}

// take handles a message of a grantor.
func (h *holder) take(p *held, m message) {
	switch m.kind {
	case grant:
		if p.asking = false; m.lasts > 0 && !h.retired {
			p.accept(m)
		}
	case notice:
		if p.changed != nil {
			for _, s := range m.slots {
				p.changed[s] = m.index
			}
		}
		p.send(message{kind: heard})
		if h.unread++; h.unread > mostUnread {
			h.wanted = 0
		}
	case recall:
		p.giveBack()
	}
}

func (p *held) accept(m message) {
	if len(m.nodes) > 0 {
		p.voters, p.floor, p.changed = m.nodes, m.index, new([slots]uint64)
	} else if m.clock == 0 { // the grantor doesn't lead
		p.changed = nil
	}
	p.term, p.since, p.lasts = m.term, p.asked, m.lasts
	p.shown, p.clock = m.applied, m.clock+int64(withMargin(m.lasts))
}

func (p *held) giveBack() {
	p.lasts = 0
	p.send(message{kind: giveBack})
}

// confirms reports whether this node leads, and no later leader has committed anything.
func (h *holder) confirms(s Standing, now moment) bool {
	return s.Leads && h.majority(s.Voters, s.Term, s, now)
}

// lease returns the leader's promise if a follower has a lease, or nil.
func (h *holder) lease(s Standing, now moment) *held {
	if p := h.from[s.Leader]; p.valid(now) && p.changed != nil && h.majority(p.voters, p.term, s, now) {
		return p
	}
	return nil
}

// majority reports whether most voters have no entry after a term.
func (h *holder) majority(voters []string, term uint64, s Standing, now moment) bool {
	count := 0
	for _, id := range voters {
		if p := h.from[id]; id == s.Self && s.Term <= term || p.valid(now) && p.term <= term {
			count++
		}
	}
	return count > len(voters)/2
}

// covers reports whether the last write of a slot is in the leader's copy, and in one that has
// applied the writes up to an index.
func (p *held) covers(slot Slot, applied uint64) bool {
	return p != nil && max(p.floor, p.changed[slot]) <= min(applied, p.shown)
}

// Reading is a read of a follower's own copy that has begun.
type Reading struct {
	// Clock is the latest time that the leader may have. Only the leader can tell whether a key that
	// expires by then still exists.
	Clock int64

	slot    Slot
	applied uint64
}

// begin reports whether the copy is worth reading.
func (h *holder) begin(slot Slot, s Standing, now moment) (Reading, bool) {
	if p := h.lease(s, now); p.covers(slot, s.Applied) {
		return Reading{p.clock, slot, s.Applied}, true
	}
	return Reading{}, false
}

// end reports whether the result is valid. The copy may have got a write that the leader doesn't
// show yet.
func (h *holder) end(r Reading, s Standing, now moment) bool {
	return h.lease(s, now).covers(r.slot, r.applied)
}

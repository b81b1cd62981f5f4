package lease

import (
	"slices"
	"time"
)

// grantor holds the promises that a node has given. It measures time by the monotonic clock alone:
// if that stands still, the promises only last longer.
type grantor struct {
	lasts    time.Duration
	promises []*promise

	// The newest term in the log, and the last write and change of the voters since it began.
	term, written, reconfigured uint64
	stored                      time.Duration // when this log or that of a follower last grew
	published                   uint64        // the last write whose commit was sent to the followers
}

// promise is what the holder at the other end of a line may rely on.
type promise struct {
	holder string
	send   func(message) // nil after the line has ended, which the holder may not know

	term     uint64
	leads    bool
	until    time.Duration
	recalled bool     // the holder hasn't answered that yet
	unheard  []uint64 // the first index of each notice without an answer

	waiting time.Duration // since when a commit waits for the holder; 0 if none does
	waited  time.Duration // in all, less a tenth of the time up to asked
	asked   time.Duration
	barred  time.Duration // until when it gets no promise for that reason
}

// barredFor is for how many leases a holder gets none after it has held up writes.
const barredFor = 10

// withMargin returns how long a time can take on a clock that is up to a tenth faster.
func withMargin(d time.Duration) time.Duration { return d + d/10 }

// resume takes on the promises that the node may have given before it started.
func (g *grantor) resume(past Past, s Standing, now time.Duration) {
	switch alone := slices.Equal(s.Voters, []string{s.Self}); {
	case past.Refounded:
		g.promises = append(g.promises, &promise{until: now + withMargin(g.lasts)})
	case past.Member && !alone:
		g.promises = append(g.promises, &promise{term: past.Term, until: now + withMargin(g.lasts)})
	}
}

// open begins a line.
func (g *grantor) open(holder string, send func(message), now time.Duration) *promise {
	p := &promise{holder: holder, send: send}
	for _, old := range g.promises { // a line that keeps breaking must not keep holding up writes
		if old.holder != holder {
			continue
		}
		if p.barred = max(p.barred, old.barred); old.waiting != 0 {
			p.barred = max(p.barred, old.until+barredFor*g.lasts)
		}
	}
	g.promises = append(slices.DeleteFunc(g.promises, func(p *promise) bool { return p.send == nil && p.until <= now }), p)
	return p
}

// take handles a message of a holder. It reports whether the followers should be told what is
// committed.
func (g *grantor) take(p *promise, m message, s Standing, now time.Duration) (publish bool) {
	if p.waiting != 0 {
		p.waited, p.waiting = p.waited+now-p.waiting, 0
	}
	switch m.kind {
	case heard:
		p.unheard = p.unheard[min(1, len(p.unheard)):]
	case giveBack:
		p.until, p.recalled = 0, false
	case ask:
		p.tell(g.answer(p, s, now))
		// While writes follow each other closely, each one carries the commit of the last.
		idle := s.Applied >= g.written && now-g.stored > g.lasts/4
		if publish = s.Leads && idle && max(m.applied, g.published) < s.Applied; publish {
			g.published = s.Applied
		}
	}
	return publish
}

// answer gives, renews or refuses a promise.
func (g *grantor) answer(p *promise, s Standing, now time.Duration) message {
	p.waited, p.asked = max(0, p.waited-(now-p.asked)/10), now
	if p.waited > g.lasts/4 { // a far or overloaded voter must not set the pace of all writes
		p.waited, p.barred = 0, now+barredFor*g.lasts
	}
	if p.term != s.Term || p.leads != s.Leads || now < p.barred {
		p.recall(now)
	}
	unsure := s.Leads && (s.Committed < g.reconfigured || !slices.Contains(s.Voters, p.holder))
	if p.recalled || unsure || now < p.barred {
		return message{kind: grant}
	}
	m := message{kind: grant, term: s.Term, lasts: g.lasts}
	if s.Leads {
		m.applied, m.clock = s.Applied, s.Clock
		if p.until <= now {
			m.index, m.nodes = max(s.Applied, g.written), s.Voters
		}
	}
	p.term, p.leads, p.until = s.Term, s.Leads, now+withMargin(g.lasts)
	return m
}

// beforeStore returns how long the log must wait at most until it stores entries. It is called
// until that is 0.
func (g *grantor) beforeStore(e Entries, now time.Duration) (wait time.Duration) {
	if e.Term > g.term {
		g.term, g.written, g.reconfigured = e.Term, 0, 0
	}
	g.written, g.reconfigured, g.stored = max(g.written, e.LastWrite), max(g.reconfigured, e.LastConfiguration), now
	for _, p := range g.promises {
		if p.term < e.Term || p.leads && e.LastConfiguration != 0 {
			wait = max(wait, p.recall(now))
		}
	}
	if wait == 0 && e.LastWrite != 0 {
		g.announce(e, now)
	}
	return wait
}

func (g *grantor) announce(e Entries, now time.Duration) {
	var changed []Slot
	for _, p := range g.promises {
		if !p.leads || p.until <= now {
			continue
		}
		if changed == nil {
			changed = slices.Compact(slices.Sorted(e.Slots))
		}
		p.unheard = append(p.unheard, e.First)
		p.tell(message{kind: notice, index: e.LastWrite, slots: changed})
	}
}

// beforeCommit is like beforeStore, for committing the entries up to an index.
func (g *grantor) beforeCommit(index uint64, now time.Duration) (wait time.Duration) {
	g.stored = now
	for _, p := range g.promises {
		if now < p.until && len(p.unheard) > 0 && slices.Min(p.unheard) <= index {
			if wait = max(wait, p.until-now); p.waiting == 0 {
				p.waiting = now
			}
		}
	}
	return wait
}

// recall asks the holder to give the promise back, and returns the time that it has left.
func (p *promise) recall(now time.Duration) time.Duration {
	if now < p.until && !p.recalled {
		p.recalled = true
		p.tell(message{kind: recall})
	}
	return max(0, p.until-now)
}

func (p *promise) tell(m message) {
	if p.send != nil {
		p.send(m)
	}
}

package lease

import (
	"slices"
	"time"
)

// The simulation runs the real grantor and holder on a model of Raft. Any voter may stand for
// election at any time, as after a transfer of the leadership.

// entry is an entry of the log. Its index is its position plus one.
type entry struct {
	term   uint64
	slots  []Slot   // of a write
	voters []string // of a configuration
}

// host is what survives a restart.
type host struct {
	*world
	*process // nil while it is down

	id       string
	founding int
	term     uint64
	vote     string
	log      []entry // never changed in place

	rate      float64       // of its clocks
	offset    moment        // of its clocks
	suspends  bool          // its monotonic clock may stand still; on other hosts, the wall clock is set back
	frozen    time.Duration // until when
	slowState time.Duration // how long applying takes at most
}

type process struct {
	grantor grantor
	holder  holder

	leader             string
	busy               bool // Raft's loop waits for the log
	committed, applied uint64
	first              uint64 // of this leadership; 0 until that entry is stored
	matched            map[string]uint64
}

func (h *host) clock() moment {
	t := time.Duration(float64(h.now) * h.rate)
	return moment{t + h.offset.monotonic, t + h.offset.wall}
}

// expiryClock is the clock by which keys expire. Hosts disagree about it.
func (h *host) expiryClock() int64 {
	return int64(float64(h.now)*h.rate) + int64(h.id[0])*int64(time.Hour)
}

// later runs a step of the current process, as soon as that isn't frozen.
func (h *host) later(d time.Duration, step func()) {
	p := h.process
	h.after(d, func() {
		switch {
		case p == nil || p != h.process:
		case h.now < h.frozen:
			h.later(h.frozen-h.now+h.upTo(5*time.Millisecond), step)
		default:
			step()
		}
	})
}

func (h *host) every(d time.Duration, step func()) {
	h.later(d/2+h.upTo(d), func() { step(); h.every(d, step) })
}

// await is the model of [Keeper.await].
func (h *host) await(left func(now time.Duration) time.Duration, then func()) {
	if left(h.clock().monotonic) == 0 {
		then()
		return
	}
	h.later(10*time.Millisecond, func() { h.await(left, then) })
}

func (h *host) start(refounded bool) {
	h.process = &process{grantor: grantor{lasts: Duration}, holder: holder{from: map[string]*held{}}}
	h.grantor.resume(Past{Member: true, Term: h.lastTerm(), Refounded: refounded}, h.standing(), h.clock().monotonic)
	h.every(300*time.Millisecond, h.replicate)
	h.every(30*time.Millisecond, h.read)
	h.every(h.writeEvery, h.write)
	if len(h.voters()) == 1 {
		h.later(0, h.campaign)
	}
	h.every(400*time.Millisecond, h.renew)
}

func (h *host) lastTerm() uint64 { return h.log[len(h.log)-1].term }

// last returns the index of the last entry of some kind, up to an index.
func (h *host) last(index uint64, is func(*entry) bool) uint64 {
	for index > 0 && !is(&h.log[index-1]) {
		index--
	}
	return index
}

func (h *host) configured() uint64 {
	return h.last(uint64(len(h.log)), func(e *entry) bool { return e.voters != nil })
}

func (h *host) voters() []string { return h.log[h.configured()-1].voters }

func (h *host) leads() bool { return h.leader == h.id && h.first > 0 && h.applied >= h.first }

func (h *host) standing() Standing {
	return Standing{
		Self: h.id, Leader: h.leader, Term: h.term, Leads: h.leads(), Committed: h.committed, Voters: h.voters(),
		Applied: h.last(h.applied, func(e *entry) bool { return e.slots != nil }), Clock: h.expiryClock(),
	}
}

func (h *host) most(agrees func(*host) bool) bool {
	count := 0
	for _, id := range h.voters() {
		if agrees(h.host(id)) {
			count++
		}
	}
	return count > len(h.voters())/2
}

// call delivers a message of Raft, unless it gets lost or its term is over.
func (h *host) call(to *host, handle func()) {
	term, founding := h.term, h.founding
	if to == h || h.now < h.cut[[2]*host{h, to}] {
		return
	}
	to.later(h.delay(), func() {
		if to.busy || to.founding != founding || term < to.term {
			return
		}
		if term > to.term {
			to.term, to.vote, to.leader = term, "", ""
		}
		handle()
	})
}

func (h *host) campaign() {
	if h.busy || !slices.Contains(h.voters(), h.id) {
		return
	}
	h.term, h.vote, h.leader = h.term+1, h.id, ""
	votes, lastTerm, length := map[*host]bool{h: true}, h.lastTerm(), len(h.log)
	candidate := h.process
	count := func() {
		if h.process == candidate && h.leader == "" && h.most(func(v *host) bool { return votes[v] }) {
			h.leader, h.first, h.matched = h.id, 0, map[string]uint64{}
			h.propose(entry{})
		}
	}
	for _, v := range h.hosts {
		h.call(v, func() {
			if v.vote == "" && (lastTerm > v.lastTerm() || lastTerm == v.lastTerm() && length >= len(v.log)) {
				v.vote = h.id
				v.call(h, func() { votes[v] = true; count() })
			}
		})
	}
	count()
}

// store replaces the log by one that has the same first entries.
func (h *host) store(log []entry, same int, then func()) {
	e, changed := Entries{Term: log[len(log)-1].term, First: uint64(same + 1)}, []Slot(nil)
	for n, added := range log[same:] {
		if changed = append(changed, added.slots...); added.slots != nil {
			e.LastWrite = e.First + uint64(n)
		} else if added.voters != nil {
			e.LastConfiguration = e.First + uint64(n)
		}
	}
	h.busy, e.Slots = true, slices.Values(changed)
	h.await(func(now time.Duration) time.Duration { return h.grantor.beforeStore(e, now) }, func() {
		h.later(h.delay(), func() { h.log, h.busy = log, false; then() })
	})
}

func (h *host) propose(entries ...entry) {
	for n := range entries {
		entries[n].term = h.term
	}
	h.store(slices.Concat(h.log, entries), len(h.log), func() {
		if h.first == 0 {
			h.first = uint64(len(h.log))
		}
		h.match(h, uint64(len(h.log)))
		h.replicate()
	})
}

func (h *host) replicate() {
	if h.leader != h.id || h.first == 0 {
		return
	}
	log, committed, term := h.log, h.committed, h.term
	for _, f := range h.hosts {
		index := uint64(len(log))
		acknowledge := func() {
			f.commit(committed)
			f.call(h, func() {
				h.await(func(now time.Duration) time.Duration { return h.grantor.beforeCommit(index, now) }, func() {
					if h.term == term && h.leader == h.id {
						h.match(f, index)
					}
				})
			})
		}
		h.call(f, func() {
			same := min(len(log), len(f.log))
			for log[same-1].term != f.log[same-1].term {
				same--
			}
			switch f.leader = h.id; {
			case same == len(log):
				acknowledge()
			case uint64(same) < committed && h.IntN(4) == 0: // a snapshot bypasses the log
				f.log, f.committed, f.applied = log[:committed], committed, committed
			default:
				f.store(log, same, acknowledge)
			}
		})
	}
}

func (h *host) match(f *host, index uint64) {
	h.matched[f.id] = max(h.matched[f.id], index)
	if index > h.committed && h.most(func(v *host) bool { return h.matched[v.id] >= index }) {
		h.commit(index)
		h.replicate()
	}
}

func (h *host) commit(index uint64) {
	if index <= h.committed {
		return
	}
	h.committed = index
	h.later(h.upTo(h.slowState), func() {
		for ; h.applied < index; h.applied++ {
			if e := h.log[h.applied]; h.leader == h.id && e.term == h.term { // the writer gets its answer
				for _, s := range e.slots {
					h.observe(h, s, h.applied+1)
				}
			}
		}
	})
}

// renew is the model of [Keeper.renew].
func (h *host) renew() {
	for _, id := range h.holder.plan(h.standing(), h.clock()) {
		if p := h.holder.from[id]; p != nil && p.asking && h.clock().since(p.asked) > 3*Duration {
			delete(h.holder.from, id)
		}
		if h.holder.from[id] == nil {
			h.dial(h.host(id))
		}
		if p := h.holder.from[id]; p != nil {
			p.ask(h.standing(), h.clock())
		}
	}
}

func (h *host) dial(g *host) {
	if g.process == nil || g.founding != h.founding || h.now < g.frozen {
		return
	}
	got := &held{}
	given := g.grantor.open(h.id, h.pipe(g, h, func(m message) { h.holder.take(got, m) }), g.clock().monotonic)
	got.send = h.pipe(h, g, func(m message) { g.grantor.take(given, m, g.standing(), g.clock().monotonic) })
	h.holder.from[g.id] = got
	g.later(h.upTo(20*time.Second), func() { given.send = nil }) // only the grantor notices the end
}

// pipe returns one direction of a line.
func (w *world) pipe(from, to *host, take func(message)) (send func(message)) {
	var (
		queue    []message
		free     time.Duration
		receiver = to.process
	)
	return func(m message) {
		if to.process != receiver {
			return
		}
		link := [2]*host{from, to}
		queue, free = append(queue, m), max(free, max(w.now, w.cut[link], w.stalled[link])+w.delay())
		to.later(free-w.now, func() {
			next := queue[0]
			queue = queue[1:]
			take(next)
		})
	}
}

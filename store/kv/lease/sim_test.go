package lease

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"
	"testing"
	"time"
)

var (
	runs = flag.Uint64("sim.runs", 300, "number of schedules")
	seed = flag.Uint64("sim.seed", 1, "seed of the first schedule; 0 for a random one")
)

const (
	keys   = 3
	bucket = Slot(keys) // has all keys
)

// world is one run. It has a single goroutine, so its seed decides everything.
type world struct {
	*rand.Rand

	now    time.Duration
	events []event // the next one is last
	hosts  []*host
	// Until when nothing passes from one host to another; or nothing on lines.
	cut, stalled        map[[2]*host]time.Duration
	latency, writeEvery time.Duration
	faults              []fault
	calm                bool // hosts that are down stay down

	// The log orders the versions of a slot. So a history is linearizable if no read returns an older
	// version than a call that had ended before it began.
	newest    [keys + 1]version
	violation string
	ownReads  int
}

type version struct {
	founding int
	index    uint64
}

func (v version) before(other version) bool {
	return v.founding < other.founding || v.founding == other.founding && v.index < other.index
}

type event struct {
	at time.Duration
	do func()
}

func (w *world) after(d time.Duration, do func()) {
	n := sort.Search(len(w.events), func(n int) bool { return w.events[n].at <= w.now+d })
	w.events = slices.Insert(w.events, n, event{w.now + d, do})
}

func (w *world) upTo(d time.Duration) time.Duration { return time.Duration(w.Int64N(int64(d))) }

func (w *world) delay() time.Duration {
	if w.IntN(30) == 0 {
		return w.upTo(20 * w.latency)
	}
	return w.upTo(w.latency)
}

func (w *world) host(id string) *host { return w.hosts[id[0]-'a'] }

func oneOf[T any](w *world, all ...T) T { return all[w.IntN(len(all))] }

func (w *world) observe(h *host, s Slot, index uint64) {
	if v := (version{h.founding, index}); w.newest[s].before(v) {
		w.newest[s] = v
	}
}

// write changes a key, or restores the whole bucket.
func (h *host) write() {
	change := func(key Slot) entry { return entry{slots: []Slot{key, bucket}} }
	switch {
	case !h.leads() || h.busy:
	case h.IntN(8) == 0:
		h.propose(change(0), change(1), change(2))
	default:
		h.propose(change(Slot(h.IntN(keys))))
	}
}

// read takes the steps of a store. Anything may happen between them.
func (h *host) read() {
	slot, s := Slot(h.IntN(keys+1)), h.standing()
	least := h.newest[slot]
	h.holder.use(h.clock())
	r, own := h.holder.begin(slot, s, h.clock())
	if own && r.Clock < h.host(s.Leader).expiryClock() {
		h.violation = h.id + " would return a key that has expired on the leader"
	}
	confirmed := h.holder.confirms(s, h.clock()) ||
		s.Leads && h.most(func(v *host) bool { return v.process != nil && v.founding == h.founding && v.term <= h.term })
	if !own && !confirmed {
		return
	}
	pause := h.delay()
	if h.IntN(20) == 0 {
		pause = h.upTo(Duration)
	}
	h.later(pause, func() {
		index := h.last(h.applied, func(e *entry) bool { return slices.Contains(e.slots, slot) })
		h.later(h.delay(), func() {
			if own && !h.holder.end(r, h.standing(), h.clock()) || !own && !h.leads() {
				return
			}
			if got := (version{h.founding, index}); got.before(least) {
				h.violation = fmt.Sprintf("%s has read version %v of slot %d after %v; it began as %+v", h.id, got, slot, least, s)
			}
			if h.observe(h, slot, index); own {
				h.ownReads++
			}
		})
	})
}

// strike begins a fault. It lasts for up to three seconds, so that several overlap.
func (w *world) strike() {
	h, lasts := oneOf(w, w.hosts...), w.upTo(3*time.Second)
	if h.process == nil || w.now < h.frozen {
		return
	}
	oneOf(w, w.faults...)(h, lasts)
}

type fault func(h *host, lasts time.Duration)

// faults has all kinds. Each run takes a few of them, so that their combinations are frequent.
var faults = []fault{
	func(h *host, lasts time.Duration) { h.frozen = h.now + lasts },
	func(h *host, lasts time.Duration) { h.stalled[[2]*host{h, h.anyHost()}] = h.now + lasts },
	func(h *host, lasts time.Duration) { h.cut[[2]*host{h, h.anyHost()}] = h.now + lasts },
	func(h *host, lasts time.Duration) { h.split(lasts, h, h.anyHost()) },
	func(h *host, _ time.Duration) { h.restart() },
	func(h *host, _ time.Duration) { h.campaign() },
	(*host).suspend, (*host).deafen, (*host).moveVotes, (*host).shrink,
}

func (w *world) anyHost() *host { return oneOf(w, w.hosts...) }

// suspend freezes a host, and one of its clocks misses that.
func (h *host) suspend(lasts time.Duration) {
	h.frozen = h.now + lasts
	if missed := time.Duration(float64(lasts) * h.rate); h.suspends {
		h.offset.monotonic -= missed
	} else {
		h.offset.wall -= missed
	}
}

// deafen lets nothing reach a host, while the others may hold an election.
func (h *host) deafen(lasts time.Duration) {
	for _, from := range h.hosts {
		h.cut[[2]*host{from, h}] = h.now + lasts
	}
	if other := h.anyHost(); h.IntN(2) == 0 {
		other.later(0, other.campaign)
	}
}

// moveVotes changes the voters several times, and then cuts the leader off with another host.
func (h *host) moveVotes(lasts time.Duration) {
	for _, l := range h.hosts {
		if l.process != nil && l.leads() {
			for range 8 {
				l.later(h.upTo(Duration/2), l.reconfigure)
			}
			h.after(Duration/2, func() { h.split(lasts, l, h) })
		}
	}
}

// shrink removes one voter after the other, and restarts the last one while the others are cut off.
func (h *host) shrink(lasts time.Duration) {
	others := slices.DeleteFunc(slices.Clone(h.voters()), func(id string) bool { return id == h.id })
	switch {
	case !h.leads():
	case len(others) == 0:
		h.split(lasts, h)
		h.restart()
		h.after(Duration, func() { h.moveVotes(0) })
	case !h.busy && h.configured() <= h.committed:
		h.propose(entry{voters: append(others[1:], h.id)})
		fallthrough
	default:
		h.later(h.upTo(Duration/5), func() { h.shrink(lasts) })
	}
}

// split cuts some hosts off, and lets one of the others stand for election.
func (w *world) split(lasts time.Duration, some ...*host) {
	for _, a := range some {
		for _, b := range w.hosts {
			if !slices.Contains(some, b) {
				w.cut[[2]*host{a, b}], w.cut[[2]*host{b, a}] = w.now+lasts, w.now+lasts
			}
		}
	}
	if h := oneOf(w, w.hosts...); !slices.Contains(some, h) {
		h.later(w.upTo(Duration/2), h.campaign)
	}
}

func (h *host) restart() {
	h.process = nil
	h.after(h.upTo(Duration/4), func() {
		if !h.calm {
			h.start(false)
		}
	})
}

// reconfigure adds or removes one voter.
func (h *host) reconfigure() {
	other := oneOf(h.world, h.hosts...)
	if !h.leads() || h.busy || h.configured() > h.committed || other == h {
		return
	}
	voters := slices.DeleteFunc(slices.Clone(h.voters()), func(id string) bool { return id == other.id })
	if len(voters) == len(h.voters()) {
		voters = append(voters, other.id)
	}
	h.propose(entry{voters: voters})
}

// refound is a recovery from a lost quorum. One host that is cut off doesn't know of it.
func (w *world) refound() {
	founder, ignorant := oneOf(w, w.hosts...), oneOf(w, w.hosts...)
	w.calm = true
	for _, h := range w.hosts {
		if h != ignorant || slices.ContainsFunc(h.log, func(e entry) bool { return len(e.voters) < 3 && e.voters != nil }) {
			h.process = nil
		}
	}
	founder.founding++
	founder.log = slices.Concat(founder.log, []entry{{term: founder.term, voters: []string{founder.id}}})
	founder.process = nil
	w.after(max(0, founder.frozen-w.now), func() { founder.start(true) })
}

func simulate(seed uint64) *world {
	const length = 20 * time.Second
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), cut: map[[2]*host]time.Duration{}, stalled: map[[2]*host]time.Duration{}}
	w.latency = time.Duration(oneOf(w, 1, 5, 30)) * time.Millisecond
	w.writeEvery = time.Duration(oneOf(w, 100, 400, 1000)) * time.Millisecond
	ids := []string{"a", "b", "c", "d", "e"}[:oneOf(w, 3, 5, 5)]
	first := []entry{{voters: ids[:oneOf(w, 3, len(ids), len(ids))]}}
	for _, id := range ids {
		h := &host{
			world: w, id: id, log: first, rate: oneOf(w, 0.96, 1.04), offset: moment{time.Hour, time.Hour}, suspends: w.IntN(2) == 0,
			slowState: time.Duration(oneOf(w, 1, 1, 200)) * time.Millisecond,
		}
		w.hosts = append(w.hosts, h)
		h.start(false)
	}
	for range oneOf(w, 2, 3, 10) {
		w.faults = append(w.faults, oneOf(w, faults...))
	}
	for range oneOf(w, 15, 40, 80) {
		w.after(w.upTo(length), w.strike)
	}
	for at := time.Duration(0); at < length; at += Duration / 2 {
		w.after(at, w.elect)
	}
	w.after(length, w.refound)
	for w.now < length+2*Duration && w.violation == "" && len(w.events) > 0 {
		next := w.events[len(w.events)-1]
		w.now, w.events = next.at, w.events[:len(w.events)-1]
		next.do()
	}
	return w
}

// elect stands in for Raft's timeouts.
func (w *world) elect() {
	h := oneOf(w, w.hosts...)
	if !slices.ContainsFunc(w.hosts, func(l *host) bool { return l.process != nil && l.leader == l.id && l.term >= h.term }) {
		h.later(0, h.campaign)
	}
}

//test:schedules
func TestReadsAreLinearizableInManySchedules(t *testing.T) {
	t.Parallel()
	first, ownReads := cmp.Or(*seed, rand.Uint64N(1<<32)), 0
	for n := range *runs {
		w := simulate(first + n)
		if ownReads += w.ownReads; w.violation != "" {
			t.Fatalf("seed %d, after %s: %s", first+n, w.now, w.violation)
		}
	}
	if t.Logf("followers have answered %d reads", ownReads); *runs >= 100 && ownReads < int(*runs)*50 {
		t.Error("that is too few to show anything")
	}
}

// Each of these schedules needs a rule that the first 300 don't need.
func TestReadsAreLinearizableInRareSchedules(t *testing.T) {
	t.Parallel()
	for seed, rule := range map[uint64]string{
		594:  "a new term recalls the promise",
		603:  "a voter that starts keeps its earlier promises",
		1347: "the leader promises only to voters",
	} {
		if w := simulate(seed); w.violation != "" {
			t.Errorf("seed %d (%s), after %s: %s", seed, rule, w.now, w.violation)
		}
	}
}

func TestSeedDecidesTheSchedule(t *testing.T) {
	t.Parallel()
	if a, b := simulate(7), simulate(7); a.newest != b.newest || a.ownReads != b.ownReads || a.Uint64() != b.Uint64() {
		t.Error("two runs with the same seed differ")
	}
}

package runtime

import (
	"cmp"
	"container/heap"
	"context"
	"math"
	goruntime "runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// lead is how much longer than a waiting guest a guest may have computed before it gives up its
	// slot. It is long compared to the cost of switching guests, about 10 µs, and too short to be
	// noticed.
	lead = 2 * time.Millisecond
	// retakeEvery is how often guests that hold a slot are checked for blocking calls. A guest that
	// is still in the same call as at the last check loses its slot if others are waiting.
	retakeEvery = 250 * time.Microsecond
	// slowCall separates quick calls from slow ones. After a slow call, the guest gives up its slot
	// before its next call if others are waiting. At most this much of each call counts as
	// computing.
	slowCall = 50 * time.Microsecond
	// scheduleEvery is how long a guest may compute before it yields to Go's scheduler. Yielding
	// costs about 15 µs, as it wakes another thread to continue the guest.
	scheduleEvery = time.Millisecond
	// longSlice is longer than guests usually compute between two calls of pass. If one takes longer,
	// the operating system has probably suspended its thread. That doesn't count as computing, so that
	// HTTP requests don't wait for it a second time. The limit is for the whole life of a guest, as
	// hostile ones can really compute for so long.
	longSlice     = 5 * quantum
	mostSuspended = time.Second
	// usualShare is the default share, in thousandths of a core.
	usualShare = 100
)

// turns schedules guests. At most one guest per core computes at a time, in a slot, so other
// goroutines always find a free processor, however busy guests are.
//
// The guest that has computed least in proportion to its share goes first. This is weighted fair
// queueing: virtual time passes at normal speed for a guest with the usual share, and at half that
// speed for one with twice that share. The guests of a [crowd] divide their shares.
type turns struct {
	slots  int
	yield  func()       // yieldCore, except in tests
	waits  atomic.Int32 // the length of waiting, readable without the lock
	waited atomic.Int64 // the total time spent waiting by guests that got a slot; a time.Duration

	mu      sync.Mutex // guards the fields below
	free    int        // slots
	holders []*turn
	crowds  map[string]*crowd // by owner
	waiting queue
	newest  uint64 // the number of the last turn that had to wait
	// floor is the virtual time that computing and waiting guests have reached on average. A guest
	// that has rested starts at most a lead below it.
	floor   time.Duration
	watched bool // retake is running
	watch   sync.WaitGroup
}

func newTurns(slots int) *turns {
	return &turns{slots: slots, free: slots, crowds: map[string]*crowd{}, yield: yieldCore}
}

// turn is the scheduling state of one guest. Only the guest's goroutine uses it, except for the
// fields that turns.mu guards.
type turn struct {
	turns *turns
	owner string    // of its crowd; "" for none
	share int       // in thousandths of a core
	cpu   stopwatch // runs while the guest computes

	courtesy  courtesy
	scheduled time.Duration // when it last yielded to Go's scheduler
	fresh     time.Duration // the value of cpu when the guest last began something new
	served    bool          // see serve
	passed    atomic.Int64  // the value of cpu when it got its slot or last called pass

	// calls counts the starts and ends of calls, so it is odd during a call. The bit taken is set
	// if the guest loses its slot during the call.
	calls atomic.Uint64
	began time.Duration // the start of the current call
	slow  bool          // the last call was slow
	away  bool          // it gave up its slot for the current call

	used    time.Duration // virtual time; guarded by turns.mu
	counted time.Duration // the part of cpu that used includes; guarded by turns.mu
	excused time.Duration // the part of counted that doesn't count; guarded by turns.mu
	seen    uint64        // the value of calls at the last check; guarded by turns.mu
	number  uint64        // orders turns with equal used; guarded by turns.mu
	at      int           // the index in the queue; guarded by turns.mu
	crowd   *crowd        // while it has a slot or waits for one; guarded by turns.mu
	arrived bool          // it counts in crowd.arrived; guarded by turns.mu
	family  *int          // counts the guests of its family that have a slot or wait; may be nil
	active  bool          // it counts there; guarded by turns.mu
	granted chan struct{} // receives a value when the guest gets a slot; nil until it first waits
}

const taken = 1 << 63

// turn returns the turn of a new guest. Share 0 is the usual share.
func (s *turns) turn(share int) *turn {
	return &turn{turns: s, share: cmp.Or(share, usualShare), cpu: stopwatch{origin: time.Now()}}
}

// virtual converts computing time to virtual time.
func (t *turn) virtual(d time.Duration) time.Duration {
	return time.Duration(float64(d) * usualShare / float64(t.share))
}

// enter waits for a slot. It returns the context's error, without a slot, if the context is
// canceled first.
func (t *turn) enter(ctx context.Context) error {
	s := t.turns
	s.mu.Lock()
	t.rested()
	if s.free > 0 {
		s.free--
		s.hold(t)
		s.mu.Unlock()
		t.cpu.start(t.cpu.now(), 0)
		return nil
	}
	t.arrive()
	s.enqueue(t)
	s.mu.Unlock()
	return t.wait(ctx)
}

// leave gives up the slot, if the guest has one, because the guest won't compute for some time.
func (t *turn) leave() {
	t.cpu.stop(t.cpu.now())
	s := t.turns
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advance()
	if s.drop(t) {
		s.next()
	}
}

// pass gives others a chance to run. First come other threads of the machine, but not during short
// HTTP requests, which would take half as long again. Then come other goroutines: Go's scheduler
// runs the garbage collector's workers and polls the network only when a goroutine yields, or after
// 10 ms. If a waiting guest has computed less for its share, it gets the slot, and this guest
// waits. Errors are those of enter.
func (t *turn) pass(ctx context.Context) error {
	t.cpu.stop(t.cpu.now())
	if t.cpu.read()-t.fresh >= scheduleEvery {
		t.courtesy.offer(&t.cpu, t.turns.yield)
		if t.served {
			t.served, t.fresh = false, t.cpu.read()
		}
	}
	if now := t.cpu.now(); now-t.scheduled >= scheduleEvery {
		t.scheduled = now
		goruntime.Gosched()
	}
	t.cpu.start(t.cpu.now(), 0)
	s := t.turns
	if s.waits.Load() == 0 {
		t.passed.Store(int64(t.cpu.read()))
		return nil
	}
	s.mu.Lock()
	s.advance()
	t.passed.Store(int64(t.counted))
	if len(s.waiting) == 0 || s.waiting[0].used+t.leadOver(s.waiting[0]) > t.used {
		s.mu.Unlock()
		return nil
	}
	t.cpu.stop(t.cpu.now())
	s.drop(t)
	s.next()
	s.enqueue(t)
	s.mu.Unlock()
	return t.wait(ctx)
}

// refresh says that the guest begins something new, which may be as short as an HTTP request.
func (t *turn) refresh() { t.fresh, t.scheduled = t.cpu.read(), t.cpu.now() }

// serve says that a process has begun a call or used a connection. After its next yield, it keeps
// the core for as long as a new request would. With refresh, a busy process would never yield.
func (t *turn) serve() { t.served = true }

// beginCall and endCall enclose calls that may block. A guest keeps its slot during quick calls.
func (t *turn) beginCall() {
	t.began = t.cpu.now()
	t.cpu.stop(t.began)
	if t.slow && t.turns.waits.Load() > 0 {
		t.away = true
		t.leave()
		return
	}
	t.calls.Add(1)
}

func (t *turn) endCall(ctx context.Context) error {
	now := t.cpu.now()
	t.slow = now-t.began > slowCall
	if t.away {
		t.away = false
		return t.enter(ctx)
	}
	s := t.turns
	calls := t.calls.Load()
	switch {
	case calls&taken != 0 || !t.calls.CompareAndSwap(calls, calls+1):
		t.calls.Store(t.calls.Load()&^taken + 1)
		return t.enter(ctx)
	case t.slow: // it may have rested for a long time
		s.mu.Lock()
		t.rested()
		s.mu.Unlock()
	}
	t.cpu.start(now, min(now-t.began, slowCall))
	return nil
}

// charge adds to the time that the guest has computed. It must have a slot.
func (t *turn) charge(d time.Duration) {
	t.passed.Add(int64(d)) // first, so that count doesn't take it for a suspension
	t.cpu.start(t.cpu.now(), d)
}

// rested limits the credit that the guest has gained by resting to one lead. The caller holds the
// lock.
func (t *turn) rested() {
	t.turns.advance()
	t.count()
	t.used = max(t.used, t.turns.floor-t.virtual(lead))
}

// wait waits until the queued guest gets a slot.
func (t *turn) wait(ctx context.Context) error {
	s, began := t.turns, t.cpu.now()
	select {
	case <-t.granted:
		now := t.cpu.now()
		t.cpu.start(now, 0)
		s.waited.Add(int64(now - began))
		return nil
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-t.granted: // it got a slot at the same time
		s.drop(t)
		s.next()
	default:
		heap.Remove(&s.waiting, t.at)
		t.part()
		s.waits.Store(int32(len(s.waiting)))
	}
	return ctx.Err()
}

// count updates used, and returns the change. The caller holds the lock.
func (t *turn) count() time.Duration {
	computed := t.cpu.read()
	more := computed - t.counted
	long := computed - max(t.counted, time.Duration(t.passed.Load())+longSlice)
	if excuse := min(long, mostSuspended-t.excused); excuse > 0 {
		t.excused += excuse
		more -= excuse
	}
	t.counted = computed
	more = t.crowded(t.virtual(more))
	t.used += more
	return more
}

// advance updates floor. The caller holds the lock.
func (s *turns) advance() {
	least, total := time.Duration(math.MaxInt64), time.Duration(0)
	for _, t := range s.holders {
		total += t.count()
		if t.calls.Load()%2 == 0 || t.cpu.running() { // a guest in another call may be resting
			least = min(least, t.used)
		}
	}
	if len(s.waiting) > 0 {
		least = min(least, s.waiting[0].used)
	}
	if least < math.MaxInt64 {
		// Time passes even if some guests don't compute. Otherwise, new guests could keep them waiting.
		s.floor = max(s.floor+total/time.Duration(len(s.holders)+len(s.waiting)), least)
	}
}

// hold records that a guest has a slot. The caller holds the lock.
func (s *turns) hold(t *turn) {
	t.join()
	t.seen = 0
	t.passed.Store(int64(t.cpu.read()))
	s.holders = append(s.holders, t)
}

// drop frees the slot of a guest, and reports whether it had one. The caller holds the lock.
func (s *turns) drop(t *turn) bool {
	for n, h := range s.holders {
		if h == t {
			s.holders[n] = s.holders[len(s.holders)-1]
			s.holders = s.holders[:len(s.holders)-1]
			s.free++
			t.part()
			return true
		}
	}
	return false
}

// enqueue adds a guest to the queue. The caller holds the lock.
func (s *turns) enqueue(t *turn) {
	if t.granted == nil {
		t.granted = make(chan struct{}, 1)
	}
	if t.crowd == nil {
		t.join()
	}
	s.newest++
	t.number = s.newest
	heap.Push(&s.waiting, t)
	s.waits.Store(int32(len(s.waiting)))
	if !s.watched {
		s.watched = true
		s.watch.Go(s.retake)
	}
}

// next gives a free slot to the first guest in the queue. The caller holds the lock.
func (s *turns) next() {
	if s.free == 0 || len(s.waiting) == 0 {
		return
	}
	s.free--
	t := heap.Pop(&s.waiting).(*turn) //nolint:forcetypeassert // it holds no others
	s.waits.Store(int32(len(s.waiting)))
	s.hold(t)
	t.granted <- struct{}{}
}

// retake takes slots from guests that are blocked in a call, while others are waiting.
func (s *turns) retake() {
	tick := time.NewTicker(retakeEvery)
	defer tick.Stop()
	for range tick.C {
		s.mu.Lock()
		if len(s.waiting) == 0 {
			s.watched = false
			s.mu.Unlock()
			return
		}
		for n := 0; n < len(s.holders); n++ {
			t := s.holders[n]
			calls := t.calls.Load()
			if calls%2 == 0 || calls != t.seen || t.computesInCall() {
				t.seen = calls
				continue
			}
			if t.calls.CompareAndSwap(calls, calls|taken) {
				s.drop(t)
				s.next()
				n--
			}
		}
		s.mu.Unlock()
	}
}

// queue orders waiting guests by their virtual time, then by how long they have waited.
type queue []*turn

var _ heap.Interface = (*queue)(nil)

func (q queue) Len() int { return len(q) }
func (q queue) Less(i, k int) bool {
	return q[i].used < q[k].used || q[i].used == q[k].used && q[i].number < q[k].number
}
func (q queue) Swap(i, k int) {
	q[i], q[k] = q[k], q[i]
	q[i].at, q[k].at = i, k
}

func (q *queue) Push(t any) {
	one := t.(*turn) //nolint:forcetypeassert // it holds no others
	one.at = len(*q)
	*q = append(*q, one)
}

func (q *queue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}

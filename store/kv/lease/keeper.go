package lease

import (
	"context"
	"iter"
	"net"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// Duration is how long a promise lasts. It ends before the voters would replace a silent leader. A
// later version must not shorten it, because a node that starts waits for its earlier promises.
const Duration = time.Second

// Config connects a [Keeper] to its replica.
type Config struct {
	Duration time.Duration
	Past     Past
	// Standing must not block.
	Standing func() Standing
	// Dial connects to another replica, which passes the connection to [Keeper.Serve].
	Dial func(nodeID string) (net.Conn, error)
	// Publish makes the leader tell its followers what is committed.
	Publish func()
}

// Past describes a replica when it starts.
type Past struct {
	Member    bool   // it has had a log of this founding
	Term      uint64 // of the last entry in its log
	Refounded bool   // it has just founded the group again
}

// Standing describes a replica at one moment.
type Standing struct {
	Self, Leader string
	Term         uint64
	Leads        bool     // in that term, and it has applied all earlier writes
	Committed    uint64   // an index of the log
	Voters       []string // at that index or later
	Applied      uint64   // the index of the last write that readers see
	Clock        int64    // by which keys expire, in Unix nanoseconds
}

// Entries describes entries that a log stores together.
type Entries struct {
	Term                         uint64 // of the last one
	First                        uint64
	LastWrite, LastConfiguration uint64         // 0 for none
	Slots                        iter.Seq[Slot] // that the writes may change
}

// Keeper gives and holds the promises of one replica.
type Keeper struct {
	cfg     Config // set before started is closed
	started chan struct{}
	origin  time.Time
	missed  chan struct{} // has a token when a reader has found no lease
	lagging chan struct{} // has a token when a follower lacks a commit

	mu       sync.Mutex // guards the fields below; messages are queued under it, which orders them
	grantor  grantor
	holder   holder
	answered chan struct{} // closed at the next message of a holder; nil if nobody waits
}

// New returns a keeper. The log can store nothing before Run.
func New() *Keeper {
	return &Keeper{
		started: make(chan struct{}), origin: time.Now(), missed: make(chan struct{}, 1), lagging: make(chan struct{}, 1),
		holder: holder{from: map[string]*held{}},
	}
}

func (k *Keeper) now() moment {
	now := time.Now()
	return moment{now.Sub(k.origin), now.Round(0).Sub(k.origin)}
}

// Run renews this node's lease while it is used, until ctx ends. It may be called once.
func (k *Keeper) Run(ctx context.Context, cfg Config) {
	k.cfg, k.grantor.lasts = cfg, cfg.Duration
	k.grantor.resume(cfg.Past, cfg.Standing(), k.now().monotonic)
	close(k.started)
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() {
		for {
			select {
			case <-k.lagging:
				cfg.Publish()
			case <-ctx.Done():
				return
			}
		}
	})
	for due, soonest := (<-chan time.Time)(nil), time.Now(); ; soonest = time.Now().Add(cfg.Duration / 10) {
		select {
		case <-due:
		case <-k.missed:
			retry.Pause(ctx, time.Until(soonest))
		case <-ctx.Done():
			return
		}
		if due = nil; k.renew(ctx, &work) {
			due = time.After(cfg.Duration * 7 / 10)
		}
	}
}

// renew asks for promises, and reports whether it should do so again.
func (k *Keeper) renew(ctx context.Context, lines *sync.WaitGroup) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	s, now := k.cfg.Standing(), k.now()
	for _, id := range k.holder.plan(s, now) {
		if k.holder.from[id] == nil {
			l := newLine(k.cfg.Duration)
			p := &held{send: l.send}
			k.holder.from[id] = p
			l.send(message{kind: hello, nodes: []string{s.Self, id}})
			lines.Go(func() { k.hold(ctx, id, l, p) })
		}
		k.holder.from[id].ask(s, now)
	}
	return now.monotonic < k.holder.wanted
}

// hold runs the line to a grantor.
func (k *Keeper) hold(ctx context.Context, id string, l *line, p *held) {
	rest := k.cfg.Duration
	if conn, err := k.cfg.Dial(id); err == nil { // without a line, the leader answers the reads
		l.call(ctx, conn, func(m message) {
			k.mu.Lock()
			defer k.mu.Unlock()
			k.holder.take(p, m)
			rest = 0
		})
	}
	retry.Pause(ctx, rest)
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.holder.from, id)
}

// Serve answers a holder until its connection or ctx ends. The caller has read the [Greeting].
func (k *Keeper) Serve(ctx context.Context, conn net.Conn) {
	if !k.awaitStart(ctx.Done()) {
		return
	}
	var p *promise
	l := newLine(k.cfg.Duration)
	l.answer(ctx, conn, func(m message) {
		k.mu.Lock()
		defer k.mu.Unlock()
		s, now := k.cfg.Standing(), k.now().monotonic
		if p == nil { // without TLS, the holder may have reached another node than it thinks
			if m.kind == hello && len(m.nodes) == 2 && m.nodes[1] == s.Self {
				p = k.grantor.open(m.nodes[0], l.send, now)
			}
			return
		}
		if k.grantor.take(p, m, s, now) {
			wake.Up(k.lagging)
		}
		if k.answered != nil {
			close(k.answered)
			k.answered = nil
		}
	})
	k.mu.Lock()
	defer k.mu.Unlock()
	if p != nil {
		p.send = nil
	}
}

// Confirms reports whether this node leads, and may answer a read without asking the voters.
func (k *Keeper) Confirms() (leased bool) {
	k.read(func(s Standing, now moment) bool { leased = k.holder.confirms(s, now); return leased })
	return leased
}

// Begin reports whether a follower may read a slot of its own copy.
func (k *Keeper) Begin(slot Slot) (r Reading, ok bool) {
	k.read(func(s Standing, now moment) bool { r, ok = k.holder.begin(slot, s, now); return ok })
	return r, ok
}

// End reports whether the follower may use what it has read.
func (k *Keeper) End(r Reading) (ok bool) {
	k.read(func(s Standing, now moment) bool { ok = k.holder.end(r, s, now); return ok })
	return ok
}

// read asks for new promises unless those that the node holds are enough for a reader.
func (k *Keeper) read(enough func(Standing, moment) bool) {
	if !wake.Closed(k.started) {
		return
	}
	s := k.cfg.Standing()
	k.mu.Lock()
	defer k.mu.Unlock()
	now := k.now()
	if k.holder.use(now); !enough(s, now) {
		wake.Up(k.missed)
	}
}

// BeforeStore waits until the log may store entries. It reports false if stop is closed first.
func (k *Keeper) BeforeStore(stop <-chan struct{}, e Entries) bool {
	return k.await(stop, func(now time.Duration) time.Duration { return k.grantor.beforeStore(e, now) })
}

// BeforeCommit is like BeforeStore, for a leader that commits the entries up to an index.
func (k *Keeper) BeforeCommit(stop <-chan struct{}, index uint64) bool {
	return k.await(stop, func(now time.Duration) time.Duration { return k.grantor.beforeCommit(index, now) })
}

// Retire gives back the promises of a node that stops, so that no write has to wait for it.
func (k *Keeper) Retire() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.holder.retired = true
	for _, p := range k.holder.from {
		p.giveBack()
	}
}

func (k *Keeper) await(stop <-chan struct{}, left func(now time.Duration) time.Duration) bool {
	for k.awaitStart(stop) {
		k.mu.Lock()
		wait := left(k.now().monotonic)
		if wait > 0 && k.answered == nil {
			k.answered = make(chan struct{})
		}
		answered := k.answered
		k.mu.Unlock()
		if wait == 0 {
			return true
		}
		select {
		case <-answered:
		case <-time.After(wait):
		case <-stop:
			return false
		}
	}
	return false
}

func (k *Keeper) awaitStart(stop <-chan struct{}) bool {
	select {
	case <-k.started:
		return true
	case <-stop:
		return false
	}
}

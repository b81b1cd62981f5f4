package ram

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

const (
	// relieveEvery is how often caches are asked to shrink during a shortage.
	relieveEvery = 20 * time.Millisecond
	// EndAfter is how long an app waits without progress before a larger app loses memory for it.
	EndAfter = 2 * time.Second
	// longestWait is how long a charge waits without progress before it fails.
	longestWait = 10 * time.Second
	// compilerWait replaces it for compilers, so that a deploy outlasts a burst of uploads.
	compilerWait = time.Minute
	// shortFor is how long [Budget.Short] remembers a refusal.
	shortFor = time.Minute
)

// Error says that the node has no memory for something.
type Error struct {
	For          Purpose
	Bytes, Limit int64
	// Largest is the app that holds the most, and Holds how much. It is empty unless that app gets
	// the error, because apps must not learn about each other.
	Largest string
	Holds   int64
}

func (e *Error) Error() string {
	size := func(bytes int64) string { return humanize.IBytes(uint64(bytes)) }
	var who string
	if e.Largest != "" {
		who = fmt.Sprintf(", and %s holds the most with %s", e.Largest, size(e.Holds))
	}
	return fmt.Sprintf("the node is short of memory: %s more for %s don't fit into its %s%s; raise --max-memory, or add nodes",
		size(e.Bytes), e.For, size(e.Limit), who)
}

func (b *Budget) refuseLocked(app string, p Purpose, bytes int64) error {
	e := &Error{For: p, Bytes: bytes, Limit: b.limitForLocked(p)}
	if name, holds := b.largestLocked(); name == app {
		e.Largest, e.Holds = name, holds
	}
	b.refusedAt = time.Now()
	return e
}

func (b *Budget) limitForLocked(p Purpose) int64 {
	if p < Code {
		return b.forApps
	}
	return b.limit
}

// OnShortage registers a cache, until remove is called. While memory is short, a goroutine of the
// budget keeps calling shrink with the bytes that are missing. shrink drops what nobody needs, and
// gives it back to its account, whatever the purpose of that is. It must not wait for memory. One
// call may still follow remove.
func (b *Budget) OnShortage(shrink func(bytes int64)) (remove func()) {
	if b == nil {
		return func() {}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.caches[&shrink] = struct{}{}
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.caches, &shrink)
	}
}

// waiter is a call of [Account.Take] that waits.
type waiter struct {
	account *Account
	bytes   int64
	since   time.Time  // of the last progress
	reviews int        // how often review has seen it
	done    chan error // gets a value when the waiter leaves Budget.waiting
}

func (b *Budget) await(ctx context.Context, a *Account, bytes int64) error {
	w := &waiter{account: a, bytes: bytes, since: time.Now(), done: make(chan error, 1)}
	b.mu.Lock()
	if b.waiting = append(b.waiting, w); a.held+bytes > b.limitForLocked(a.use.For) {
		b.expireLocked(w)
	}
	b.serveLocked()
	b.relieveLocked()
	b.mu.Unlock()
	defer context.AfterFunc(ctx, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.finishLocked(w, context.Cause(ctx))
	})()
	return <-w.done
}

func (b *Budget) finishLocked(w *waiter, err error) {
	if at := slices.Index(b.waiting, w); at >= 0 {
		b.waiting = slices.Delete(b.waiting, at, at+1)
		w.done <- err
	}
}

// expireLocked ends a wait that is of no use.
func (b *Budget) expireLocked(w *waiter) {
	if a := w.account; a.use.Reserved {
		b.setLocked(a, a.held+w.bytes)
		b.finishLocked(w, nil)
	} else {
		b.finishLocked(w, b.refuseLocked(a.use.App, a.use.For, w.bytes))
	}
}

// serveLocked grants the charges that fit, first those of the app that holds the least. A grant is
// progress for the later waiters of the same app.
func (b *Budget) serveLocked() {
	var fitting []*waiter
	for _, w := range b.waiting {
		if w.bytes <= b.freeLocked(w.account.use.For) {
			fitting = append(fitting, w)
		}
	}
	slices.SortStableFunc(fitting, func(v, w *waiter) int {
		return cmp.Compare(b.rankLocked(v.account, 0), b.rankLocked(w.account, 0))
	})
	for _, w := range fitting {
		if !b.grantLocked(w.account, w.bytes) {
			continue
		}
		now := time.Now()
		for _, later := range b.waiting[slices.Index(b.waiting, w):] {
			if later.account.use.App == w.account.use.App {
				later.since = now
			}
		}
		b.finishLocked(w, nil)
	}
}

// rankLocked returns the weight of an account's app with further bytes. Lower ranks come first.
func (b *Budget) rankLocked(a *Account, bytes int64) int64 {
	if a.use.Reserved {
		return 0
	}
	return b.appLocked(a.use.App).weight() + bytes
}

// wantedLocked returns the largest charge that waits. A compiler may wait minutes for another one,
// and caches must not stay empty for so long. It counts only until all of them were asked once.
func (b *Budget) wantedLocked() (bytes int64) {
	for _, w := range b.waiting {
		if w.reviews < 2 || !b.followsCompilerLocked(w.account) {
			bytes = max(bytes, w.bytes)
		}
	}
	return bytes
}

// followsCompilerLocked reports whether an account is that of a new compiler or of a module that
// loads, while a compiler runs.
func (b *Budget) followsCompilerLocked(a *Account) bool {
	return (a.use.For == Compilers || a.use.For == Code) && a.held == 0 && b.used[Compilers] > 0
}

// missing returns by how many bytes caches should shrink.
func (b *Budget) missing() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.missingLocked()
}

func (b *Budget) missingLocked() int64 {
	return b.wantedLocked() - min(b.freeLocked(Caches), b.freeLocked(Guests)-b.forApps/spareShare)
}

func (b *Budget) relieveLocked() {
	if !b.relieving && (len(b.waiting) > 0 || b.missingLocked() > 0) {
		b.relieving = true
		go b.relieve() // it ends with the last waiter
	}
}

// relieve finds memory, until nobody waits.
func (b *Budget) relieve() {
	tick := time.Tick(relieveEvery)
	for {
		b.mu.Lock()
		caches := slices.Collect(maps.Keys(b.caches))
		b.mu.Unlock()
		for _, shrink := range caches {
			if bytes := b.missing(); bytes > 0 {
				(*shrink)(bytes)
			}
		}
		left := b.missing()
		<-tick
		stuck, goOn := b.review(left)
		for _, w := range stuck {
			w.account.MakeRoom(w.bytes)
		}
		if !goOn {
			return
		}
	}
}

// review ends the waits that have lasted too long, and returns those for which others should end.
// left is what was still missing after the caches shrank.
func (b *Budget) review(left int64) (stuck []*waiter, goOn bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, w := range slices.Clone(b.waiting) {
		a := w.account
		w.reviews++
		switch waited := time.Since(w.since); {
		case b.followsCompilerLocked(a):
			w.since = time.Now()
		case waited >= compilerWait, waited >= longestWait && a.use.For != Compilers:
			b.expireLocked(w)
		case waited >= EndAfter && a.use.For < Code: // a deploy ends nothing that runs
			stuck = append(stuck, w)
		}
	}
	b.relieving = len(b.waiting) > 0 || b.missingLocked() > max(left, 0)
	return stuck, b.relieving
}

// MakeRoom ends accounts of the largest app that has any to end, until further bytes for this
// account will fit. It spares apps that are no larger than this one would be. It is for callers
// that have waited for [EndAfter] in a queue of their own. They must hold no lock.
func (a *Account) MakeRoom(bytes int64) {
	if a == nil || strings.HasSuffix(a.use.App, trialEnding) {
		return
	}
	ending, cause := a.budget.chooseToEnd(a, bytes)
	for _, other := range ending {
		other.use.End(cause)
	}
}

func (b *Budget) chooseToEnd(a *Account, bytes int64) (ending []*Account, cause error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	missing := bytes - b.freeLocked(a.use.For)
	if missing <= 0 || time.Since(b.endedAt) < EndAfter { // the last ones need time to end
		return nil, nil
	}
	var accounts []*Account
	most := b.rankLocked(a, bytes)
	for _, other := range b.apps {
		if other.weight() <= most {
			continue
		}
		all := slices.DeleteFunc(slices.Collect(maps.Keys(other.endable)), func(a *Account) bool { return a.ended })
		if len(all) > 0 {
			accounts, most = all, other.weight()
		}
	}
	if len(accounts) == 0 {
		return nil, nil
	}
	slices.SortFunc(accounts, func(x, y *Account) int { return cmp.Compare(y.held, x.held) })
	for _, other := range accounts {
		other.ended, ending = true, append(ending, other)
		if missing -= other.held; missing <= -b.forApps/spareShare {
			break
		}
	}
	b.endedAt = time.Now()
	return ending, b.refuseLocked(ending[0].use.App, a.use.For, bytes)
}

package retry

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"
)

// Pause waits for a time, and reports whether ctx still lasts.
func Pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

type gateKey struct{}

// WithGate returns a context whose calls wait for pass before each attempt. A suspended process
// must not go on retrying, because another copy may have replaced it.
func WithGate(ctx context.Context, pass func(context.Context) error) context.Context {
	return context.WithValue(ctx, gateKey{}, pass)
}

// Pass waits at the gate of ctx, if it has one. It returns an error if no attempt may follow.
func Pass(ctx context.Context) error {
	if pass, ok := ctx.Value(gateKey{}).(func(context.Context) error); ok {
		return pass(ctx)
	}
	return nil
}

// Backoff holds a delay that doubles with each failure.
type Backoff struct {
	First, Most time.Duration
	// Jitter is the share of each delay by which it may be shorter or longer. Default 0.
	Jitter float64

	failures int
}

// Delay returns the delay that follows so many earlier ones.
func (b Backoff) Delay(earlier int) time.Duration {
	d := min(b.First, b.Most)
	for ; earlier > 0 && 0 < d && d < b.Most; earlier-- {
		d = b.After(d)
	}
	return d + time.Duration(float64(d)*b.Jitter*(2*rand.Float64()-1))
}

// After returns the delay that follows another one, or the first one after 0. It adds no jitter.
func (b Backoff) After(d time.Duration) time.Duration { return min(max(2*d, b.First), b.Most) }

// Next counts a failure, and returns the delay after it.
func (b *Backoff) Next() time.Duration {
	b.failures++
	return b.Delay(b.failures - 1)
}

// NextAfter is like [Backoff.Next] for an error. If that wraps a [*LaterError], it forgets the
// failures, and returns the delay that the other side has asked for.
func (b *Backoff) NextAfter(err error) time.Duration {
	if later, ok := errors.AsType[*LaterError](err); ok {
		b.Reset()
		return later.Delay
	}
	return b.Next()
}

// LaterError is returned when the other side says when to try again.
type LaterError struct{ Delay time.Duration }

func (e *LaterError) Error() string { return "retry after " + e.Delay.String() }

// Wait counts a failure, and pauses after it. It reports whether ctx still lasts.
func (b *Backoff) Wait(ctx context.Context) bool { return Pause(ctx, b.Next()) }

// Reset forgets the failures.
func (b *Backoff) Reset() { b.failures = 0 }

// watchEvery is well below the time of an election. gRPC takes much longer to give up a node that
// is frozen or cut off.
const watchEvery = 250 * time.Millisecond

// Watch calls look four times a second, until stop has returned. A call that waits for another node
// uses it to notice that the node was replaced. Most calls end before the first look, and then it
// costs only a timer.
func Watch(look func()) (stop func()) {
	var w struct {
		sync.Mutex

		timer *time.Timer // nil after stop
	}
	w.Lock()
	defer w.Unlock()
	w.timer = time.AfterFunc(watchEvery, func() {
		w.Lock()
		defer w.Unlock()
		if w.timer != nil {
			look()
			w.timer.Reset(watchEvery)
		}
	})
	return func() {
		w.Lock()
		defer w.Unlock()
		w.timer.Stop()
		w.timer = nil
	}
}

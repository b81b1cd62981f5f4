package runtime

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// loadClock counts the time that a script computes while it loads.
type loadClock struct{ computed atomic.Int64 }

type loadClockKey struct{}

// WithLoadLimit returns a context for loading a script, which ends with a cause when the script has
// computed or slept for a time. What other guests and other programs take doesn't count, unless the
// whole takes ten times as long.
func WithLoadLimit(ctx context.Context, limit time.Duration, cause error) (context.Context, context.CancelFunc) {
	const looks = 30
	clock := &loadClock{}
	ctx, cancel := context.WithCancelCause(context.WithValue(ctx, loadClockKey{}, clock))
	var watching sync.WaitGroup
	watching.Go(func() {
		defer cancel(cause)
		for n, used := 0, time.Duration(0); used < limit && n < 10*looks && retry.Pause(ctx, limit/looks); n++ {
			used += cmp.Or(time.Duration(clock.computed.Swap(0)), limit/looks)
		}
	})
	return ctx, func() { cancel(nil); watching.Wait() }
}

// countLoading tells the limit in a context, if it has one, what a guest computes until stop.
func (w *work) countLoading(ctx context.Context) (stop func()) {
	if clock, ok := ctx.Value(loadClockKey{}).(*loadClock); ok {
		// The operating system has probably suspended the thread during a longer slice.
		w.preempt = func(computed time.Duration) { clock.computed.Add(int64(min(computed-w.refilled, longSlice))) }
	}
	return func() { w.preempt = nil }
}

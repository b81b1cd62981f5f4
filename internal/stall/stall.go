package stall

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	// looks is how many looks without progress make a stall. Together, they take the patience.
	looks = 8
	// queuedLooks is how many more a transfer gets while it may be waiting behind others.
	queuedLooks = 11 * looks
)

// Error is the error of a transfer that has stalled. It wraps [context.DeadlineExceeded].
type Error struct{ Patience time.Duration }

func (e Error) Error() string { return fmt.Sprintf("no progress for %s", e.Patience) }

func (Error) Unwrap() error { return context.DeadlineExceeded }

// Do runs a transfer. It ends the context and returns an [Error] if the transfer stalls.
func Do(ctx context.Context, patience time.Duration, transfer func(context.Context) error) error {
	ctx, w := NewWatch(ctx, patience)
	defer w.Cancel()
	var failure error
	if err := w.Wait(func() error { failure = transfer(ctx); return failure }); failure != nil {
		return err
	}
	return nil
}

// Watch watches a transfer that has pauses of its own, such as a download to a slow reader. Only
// the time in [Watch.Wait] counts.
type Watch struct {
	patience time.Duration
	end      func(error)

	mu           sync.Mutex  // guards the fields below
	timer        *time.Timer // nil outside of Wait
	count        func() uint64
	busy         func() bool
	reported     bool   // since the last look
	seen         uint64 // the count at the last look
	idle, queued int    // looks since the last progress
	stalled      bool
}

type watchKey struct{}

// NewWatch returns a watch, and the context that it ends. The caller must cancel the watch.
func NewWatch(ctx context.Context, patience time.Duration) (context.Context, *Watch) {
	ctx, cancel := context.WithCancelCause(ctx)
	w := &Watch{patience: patience, end: cancel}
	return context.WithValue(ctx, watchKey{}, w), w
}

// Cancel ends the context.
func (w *Watch) Cancel() { w.end(nil) }

// Wait runs a step, which must return when the context ends. It returns an [Error] if the transfer
// has stalled. Steps must not overlap.
func (w *Watch) Wait(step func() error) error {
	w.mu.Lock()
	w.idle, w.queued, w.timer = 0, 0, time.AfterFunc(w.patience/looks, w.look)
	w.mu.Unlock()
	err := step()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer.Stop()
	if w.timer = nil; w.stalled {
		return Error{w.patience}
	}
	return err
}

func (w *Watch) look() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer == nil {
		return
	}
	before := w.seen
	if w.count != nil {
		w.seen = w.count()
	}
	switch {
	case w.reported || w.seen != before:
		w.reported, w.idle, w.queued = false, 0, 0
	case w.busy != nil && w.queued < queuedLooks && w.busy():
		w.queued++
	default:
		w.idle++
	}
	if w.idle < looks {
		w.timer.Reset(w.patience / looks)
		return
	}
	w.stalled = true
	w.end(Error{w.patience})
}

// Progress reports that the transfer of ctx has advanced. Like the other functions that take such a
// context, it does nothing if there is no watch.
func Progress(ctx context.Context) { change(ctx, func(w *Watch) { w.reported = true }) }

// Follow makes each change of a number count as progress. It replaces the last such number, and nil
// removes that. count must not block.
func Follow(ctx context.Context, count func() uint64) {
	change(ctx, func(w *Watch) { w.count = count })
}

func change(ctx context.Context, edit func(*Watch)) {
	if w, ok := ctx.Value(watchKey{}).(*Watch); ok {
		w.mu.Lock()
		defer w.mu.Unlock()
		edit(w)
	}
}

// Hide returns a context that ends with ctx, but whose work doesn't report to the watch.
func Hide(ctx context.Context) context.Context { return context.WithValue(ctx, watchKey{}, nil) }

package abi

import (
	"context"
	"errors"
	"iter"
	"math"
	"slices"
	"time"
)

// threadMemory is roughly how much memory of the host a waiting thread takes, in bytes.
const threadMemory = 8 << 10

// thread is a flow of control through a guest. Each call of an asynchronous function has one, which
// can be suspended. Threads are coroutines: only one of them runs, so guests need no locks.
type thread struct {
	frame

	calls []*Call // running calls, and unused ones behind them
	depth int     // the number of running calls

	resume func() (struct{}, bool)
	stop   func()
	pause  func(struct{}) bool // returns false after stop

	// These fields describe what a suspended thread waits for.
	ready func() bool          // nil if it runs
	event func() time.Duration // how long it takes at most; nil if only the guest can make it ready
	wakes bool                 // it can be canceled while it waits
	// canceled is set if it was canceled instead of being ready.
	canceled bool
}

// errStopped unwinds the stack of a thread that is no longer needed.
var errStopped = errors.New("the component has ended")

// spawn runs a function on a new thread until it ends or waits.
func (g *Guest) spawn(t *thread, run func()) {
	g.hold(threadMemory)
	t.resume, t.stop = iter.Pull(func(pause func(struct{}) bool) {
		stopped := false
		defer func() {
			if g.hold(-threadMemory); stopped {
				_ = recover() // from errStopped, or an error that contains it
			}
		}()
		t.pause = func(struct{}) bool {
			stopped = !pause(struct{}{})
			return !stopped
		}
		run()
	})
	g.switchTo(t)
}

// switchTo runs a thread until it ends or waits.
func (g *Guest) switchTo(t *thread) {
	caller := g.thread
	g.thread = t
	t.resume()
	g.thread = caller
}

// suspend lets other threads run until a condition holds. If wakes is set, the thread can also be
// canceled.
func (g *Guest) suspend(ready func() bool, event func() time.Duration, wakes bool) (canceled bool) {
	t := g.thread
	t.ready, t.event, t.wakes, t.canceled = ready, event, wakes, false
	g.waiting = append(g.waiting, t)
	if !t.pause(struct{}{}) {
		panic(errStopped)
	}
	return t.canceled
}

// wake continues a thread that waits.
func (g *Guest) wake(t *thread, canceled bool) {
	g.unqueue(t)
	t.canceled = canceled
	g.switchTo(t)
}

// stop ends a thread that waits.
func (g *Guest) stop(t *thread) {
	g.unqueue(t)
	t.stop()
}

func (g *Guest) unqueue(t *thread) {
	i := len(g.waiting) - 1
	for g.waiting[i] != t { // those of a process that have waited for long are many
		i--
	}
	g.waiting = slices.Delete(g.waiting, i, i+1)
	t.ready, t.wakes = nil, false
}

// wait returns when a condition holds. Synchronous functions can only wait for other tasks of their
// own component instance.
func (g *Guest) wait(p *part, ready func() bool) {
	for !ready() {
		if g.task != nil {
			g.suspend(ready, nil, false)
			return
		}
		n := slices.IndexFunc(g.waiting, func(t *thread) bool {
			return t.task != nil && t.task.part == p && t != p.exclusive && t.ready()
		})
		if n < 0 {
			trap("cannot block a synchronous task before returning")
		}
		g.wake(g.waiting[n], false)
	}
}

// runUntil runs the guest's threads until a condition holds.
func (g *Guest) runUntil(ctx context.Context, done func() bool) {
	for !done() {
		if !g.runNext(ctx) {
			trap("deadlock detected: event loop cannot make further progress")
		}
	}
}

// runNext runs the thread that has been ready for longest, or waits for an event. It returns false
// if neither can ever happen.
func (g *Guest) runNext(ctx context.Context) bool {
	g.yield(ctx)
	least := time.Duration(-1)
	for _, t := range g.waiting {
		if t.ready() {
			to := Host
			if t.task != nil && t.task.part != nil {
				to = t.task.part.number
			}
			caller := g.enter(Host, to)
			g.wake(t, false)
			g.leave(Host, to, caller)
			return true
		}
		if t.event != nil {
			d := t.event()
			if least < 0 || d < least {
				least = d
			}
		}
	}
	if least < 0 {
		return false
	}
	g.Sleep(ctx, least)
	return true
}

// Finish runs the guest until its asynchronous functions have ended, and until done returns true.
func (g *Guest) Finish(ctx context.Context, done func() bool) (err error) {
	defer recovered(&err)
	ctx = g.In(ctx)
	for g.tasks > 0 || !done() {
		if !g.runNext(ctx) {
			return nil
		}
	}
	return nil
}

// Close ends all threads. The guest can't be used afterwards.
func (g *Guest) Close() {
	for len(g.waiting) > 0 { // ending one may make others ready
		g.stop(g.waiting[len(g.waiting)-1])
	}
}

// Forever is the result of an event that may occur at any time.
const Forever = time.Duration(math.MaxInt64)

// Wait returns when remaining returns 0. That is how long the guest has to wait at most until
// something changes, or [Forever]. Other calls of the guest may run meanwhile, if the function is
// asynchronous, so it must have read its arguments.
func (c *Call) Wait(remaining func() time.Duration) {
	g := c.Guest
	if ready := func() bool { return remaining() == 0 }; g.task == nil {
		g.wait(c.from.part, ready)
	} else if !ready() {
		g.suspend(ready, remaining, false)
	} else {
		g.yield(c.from.ctx) // it may be in a long loop
	}
}

package js

import (
	"context"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	jsobjects "github.com/wasmatrix/wasmatrix/runtime/js/objects"
)

// A Durable Object is one long run. Its event loop also takes calls, alarms and frames, commits
// after each task, and lets no operation begin before the object's writes are replicated.

// eventsAtOnce is how many events an object takes before its operations and timers get their turn.
const eventsAtOnce = 16

// gates is what an object's library has told the event loop.
type gates struct {
	started int  // the number of the last operation
	below   int  // events wait unless it is 0, and so do the operations with lower numbers
	again   bool // afterTask must follow the current task
	held    []*operation
}

var gateFunctions = native.Functions{"objectAgain": objectAgain, "objectBlock": objectBlock}

func objectAgain(c *native.Call) (any, error) {
	native.State[progress](c.Run).again = true
	return nil, nil
}

func objectBlock(c *native.Call) (any, error) {
	p := native.State[progress](c.Run)
	if p.below = p.started + 1; c.Has(0) {
		p.below = c.Int(0)
	}
	return p.below, nil
}

// tendObject gives an object its events. It returns how long the loop may wait for more, and
// finishes the run if the object hibernates.
func (l *loop) tendObject() (time.Duration, error) {
	o := l.run.Object
	for n := 0; !l.finished; n++ {
		if l.release(); l.below != 0 {
			break
		}
		if n == eventsAtOnce {
			wake.Up(l.wakeUp)
			break
		}
		e := o.Next()
		if e == nil {
			break
		}
		l.Renew()
		if err := l.tell("takeObjectEvent", l.engine.From(jsobjects.Describe(l.run, e))); err != nil {
			return 0, err
		}
	}
	stays := o.Stays(!l.wake.IsZero(), len(l.pending) > 0 || l.below != 0)
	l.finished = l.finished || stays <= 0
	return stays, nil
}

// keepsStacks is how long an idle object keeps its call stacks, which take about 200 KiB.
const keepsStacks = 250 * time.Millisecond

func (l *loop) releaseStacksIfIdle() {
	began := time.Now()
	if l.Wait(keepsStacks, l.wakeUp); time.Since(began) >= keepsStacks {
		l.engine.ForgetFunctions()
	}
}

// release settles the operations that a critical section has held back.
func (l *loop) release() {
	for !l.finished {
		n := slices.IndexFunc(l.held, func(o *operation) bool { return o.number >= l.below })
		if n < 0 {
			return
		}
		o := l.held[n]
		l.held = slices.Delete(l.held, n, n+1)
		l.settle(o)
	}
}

// admits reports whether an operation that is done may be settled now.
func (l *loop) admits(o *operation) bool {
	switch {
	case l.run.Object == nil:
	case o.number < l.below:
		l.held = append(l.held, o)
		return false
	default:
		l.run.Object.Cause = *o.cause
	}
	return true
}

// gated returns the function of an operation, which waits for the gate of its object or process.
func (l *loop) gated(o *operation, later native.Later) native.Later {
	var gate func(context.Context) error
	switch {
	case l.run.Object != nil:
		l.started++
		o.number, o.cause = l.started, new(l.run.Object.Cause)
		gate = l.run.Object.Gate()
	case l.run.Process != nil:
		gate = l.run.Process.Gate.Pass
	default:
		return later
	}
	return func(ctx context.Context) (any, error) {
		if err := gate(ctx); err != nil {
			return nil, err
		}
		return later(ctx)
	}
}

// commit ends the task of an object, and reports whether the library has begun another one.
func (l *loop) commit() bool {
	jsobjects.CheckMemory(l.run)
	if l.run.Commit(); !l.again || l.run.Object == nil {
		return false
	}
	l.again = false
	l.drop(l.ask("afterObjectTask"))
	return true
}

package objects

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"math"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
)

// How long a guest stays after its last event, if it has no call, stream or plain socket.
const (
	staysIdle           = 10 * time.Second
	staysWithTimers     = 2 * time.Minute
	staysWithOperations = 15 * time.Minute
	// staysAfterCall is for an entrypoint, whose guest usually ends by itself.
	staysAfterCall = 30 * time.Second
)

// lastCalls is how long the calls of a guest may take to finish when it must give way.
const lastCalls = 2 * time.Second

// Guest is an object's time in memory. Only the guest's goroutine uses its exported fields and
// methods, unless they say otherwise.
type Guest struct {
	// Class, ID, Name and Storage are zero for an entrypoint.
	Class   fact.Class
	ID      string
	Name    *string
	Storage Storage

	// Cause is that of the current task.
	Cause fact.Cause
	// Streams counts the bodies that the guest is sending.
	Streams int
	// Emptied says that the object has deleted all its data, at some time.
	Emptied bool

	object  *object
	program *Program
	ctx     context.Context //nolint:containedctx // ends when the guest must end
	cancel  context.CancelCauseFunc
	since   time.Time // when it became idle; zero while it is not

	// The lock of the host guards these fields.
	wake      func()
	idle      *list.Element
	dismissed bool   // it should hibernate
	retiring  *Error // why it takes no more events, or nil
}

func (o *object) startLocked(p *Program) {
	g := &Guest{Class: p.Classes[fact.ClassPrefix(o.database)], Name: o.name, object: o, program: p, wake: func() {}}
	g.ctx, g.cancel = context.WithCancelCause(context.Background())
	if first := o.queue[0].Call; first != nil {
		g.Cause = first.Cause
	}
	if p.guests == nil {
		p.guests = map[*Guest]struct{}{}
	}
	o.guest, p.guests[g] = g, struct{}{}
	p.running.Go(func() {
		o.host.makeRoom()
		g.run()
		if why := context.Cause(g.ctx); failureOf(why) != "" && failureOf(why) != Retryable {
			p.Remark("%s has ended: %s", g, why)
		}
		g.end()
	})
}

// String names the object for logs.
func (g *Guest) String() string {
	if g.object.database == "" {
		return "the guest of an entrypoint"
	}
	return "the object " + g.Class.Name + " " + g.ID
}

func (g *Guest) run() {
	if database := g.object.database; database != "" {
		var err error
		g.ID, _ = g.Class.ID(database) // only a database that people have named like an object has none
		if g.Storage, err = g.object.host.cluster.OpenObject(g.ctx, database); err == nil {
			defer func() { g.Storage.Close(context.Cause(g.ctx)) }()
			g.Name, err = g.Storage.Name(g.ctx, g.Name)
		}
		if g.CheckStorage(err) != nil {
			return
		}
	}
	if err := g.program.Run(g.ctx, g); err != nil {
		g.Fail(err)
	} else if g.Emptied && g.ctx.Err() == nil {
		if err := g.Storage.DeleteIfEmpty(g.ctx); err != nil {
			g.program.Remark("%s keeps its empty database: %s", g, err)
		}
	}
}

// end lets the next guest take the events that have come meanwhile.
func (g *Guest) end() {
	o := g.object
	o.host.mu.Lock()
	defer o.host.mu.Unlock()
	if g.retiring != nil || len(o.open)+o.plain > 0 {
		o.interruptLocked(cmp.Or(g.retiring, Errorf(Reset, "the script has ended without a reply")))
	}
	g.cancel(nil)
	g.unlistLocked()
	delete(g.program.guests, g)
	o.guest, o.autoGate = nil, nil
	switch p := o.programLocked(); {
	case len(o.queue) == 0:
		o.forgetIfUnusedLocked()
	case p == nil:
		o.resetLocked(errNewCode)
	default:
		o.startLocked(p)
	}
}

// Open says how the guest is woken. wake must not wait.
func (g *Guest) Open(wake func()) {
	defer g.lock()()
	g.wake = wake
}

func (g *Guest) lock() (unlock func()) {
	g.object.host.mu.Lock()
	return g.object.host.mu.Unlock
}

// Next returns the next event, or nil.
func (g *Guest) Next() *Event {
	outdated := g.Storage != nil && g.Storage.Outdated()
	defer g.lock()()
	if outdated {
		g.retireLocked(errOutdated)
	}
	if g.ctx.Err() != nil || g.retiring != nil && g.Storage != nil {
		return nil
	}
	e := g.object.takeLocked()
	if e == nil {
		return nil
	}
	g.unlistLocked()
	if g.since, g.dismissed, g.Cause = (time.Time{}), false, (fact.Cause{}); e.Call != nil {
		g.Cause = e.Call.Cause
	}
	return e
}

// GuessCause sets the cause of a timer: that of the only call that runs, or else none.
func (g *Guest) GuessCause() {
	defer g.lock()()
	if g.Cause = (fact.Cause{}); len(g.object.open) != 1 {
		return
	}
	for _, e := range g.object.open {
		if e.Call != nil {
			g.Cause = e.Call.Cause
		}
	}
}

// Reply answers a call or an alarm.
func (g *Guest) Reply(number int, m Message) {
	r, unlock := reply{Message: m, gate: g.gate(m.Stream == nil)}, g.lock()
	e := g.object.open[number]
	if delete(g.object.open, number); e != nil {
		e.reply <- r
	}
	if unlock(); e == nil {
		m.Discard()
	}
}

// Stays returns how much longer the guest should wait for events. It ends if that isn't positive.
func (g *Guest) Stays(hasTimers, hasOperations bool) time.Duration {
	defer g.lock()()
	o := g.object
	switch {
	case g.retiring != nil && g.Storage != nil && len(o.open) == 0 && !hasOperations:
		return 0
	case len(o.open)+len(o.queue)+o.plain+g.Streams > 0:
		g.since = time.Time{}
		return math.MaxInt64
	case g.since.IsZero():
		g.since = time.Now()
	}
	stays := staysIdle
	switch {
	case g.Storage == nil:
		stays = staysAfterCall
	case hasOperations:
		stays = staysWithOperations
	case hasTimers && len(o.sockets) > 0:
		return math.MaxInt64
	case hasTimers:
		stays = staysWithTimers
	case g.dismissed:
		return 0
	case g.idle == nil:
		g.idle = o.host.idle.PushBack(g)
	}
	return stays - time.Since(g.since)
}

// Gate returns a function that waits until others may learn what the object has done so far. Any
// goroutine may call that function.
//
// The function doesn't wait for the end of storage.transaction(), which may itself wait for the
// request or the stream that is about to leave.
func (g *Guest) Gate() func(context.Context) error { return g.gate(false) }

// gate is like Gate. withHeld is for what the script can't wait for: whole results, and frames.
func (g *Guest) gate(withHeld bool) func(context.Context) error {
	if g.Storage == nil {
		return func(context.Context) error { return nil }
	}
	wait := g.Storage.Gate(withHeld)
	return func(ctx context.Context) error {
		err := wait(ctx)
		if ctx.Err() != nil {
			return err
		}
		return g.CheckStorage(err)
	}
}

// CheckStorage resets the object unless err is nil, and returns what its callers learn. Any
// goroutine may call it.
func (g *Guest) CheckStorage(err error) error {
	if err == nil || failureOf(err) != "" {
		return err
	}
	failure, s := Retryable, capability.FromError(err).Status
	if s == capability.InvalidRequest || s == capability.Exhausted || s == capability.Internal {
		failure = Reset
	}
	err = Errorf(failure, "the Durable Object was reset to what it has stored: %s", err)
	g.Fail(err)
	return err
}

// Fail resets the object, unless the guest has ended. Any goroutine may call it.
func (g *Guest) Fail(err error) {
	why, ok := errors.AsType[*Error](err)
	if !ok {
		why = &Error{Reset, err.Error()}
	}
	defer g.lock()()
	if g.ctx.Err() == nil {
		g.object.resetLocked(why)
	}
}

// Evict ends the guest, because the node needs its memory. Any goroutine may call it.
func (g *Guest) Evict(why error) {
	defer g.lock()()
	if g.idle != nil { // it has no work, and keeps its sockets
		g.cancel(nil)
	} else if g.ctx.Err() == nil {
		g.object.resetLocked(&Error{Reset, why.Error()})
	}
}

func (g *Guest) dismissLocked() {
	g.unlistLocked()
	g.dismissed = true
	g.wake()
}

// retireLocked lets the guest finish its calls. The events that wait go to the next one.
func (g *Guest) retireLocked(why *Error) {
	if g.retiring != nil {
		return
	}
	g.retiring = why
	g.wake()
	time.AfterFunc(lastCalls, func() {
		defer g.lock()()
		if g.ctx.Err() == nil {
			g.object.interruptLocked(why)
		}
	})
}

func (g *Guest) unlistLocked() {
	if g.idle != nil {
		g.object.host.idle.Remove(g.idle)
		g.idle = nil
	}
}

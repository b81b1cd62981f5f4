package objects

import (
	"context"
	"slices"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/ram"
)

const (
	// An object takes up to mostCalls that wait or run. The events that wait have up to mostQueued
	// bytes.
	mostCalls, mostQueued = 4096, 128 << 20
	// mostGuests limits the objects and calls of entrypoints that a program runs at once.
	mostGuests = 8192
)

// object is what a Durable Object has beside its database. The lock of its host guards it.
type object struct {
	host     *Host
	database string  // empty for an entrypoint
	name     *string // nil if no caller has said it
	guest    *Guest  // nil while it hibernates

	queue  []*Event
	queued int            // bytes
	memory *ram.Account   // follows queued
	calls  int            // in the queue
	open   map[int]*Event // the calls that the guest has taken, by their numbers

	sockets  []*Accepted // in the order of their numbers
	plain    int         // how many of them can't hibernate
	autoText *[2]string  // a message that needs no guest, and its answer
	// autoGate holds that answer back. It is nil after the guest that has set it.
	autoGate func(context.Context) error
}

// EventKind says what an [Event] is. Scripts know these numbers.
type EventKind int

// The kinds of events.
const (
	CallEvent EventKind = iota
	AlarmEvent
	FrameEvent
)

// Event is something that a guest must handle. It answers calls and alarms with [Guest.Reply].
type Event struct {
	Kind EventKind
	// Number is that of the call or the alarm, or of the frame's socket.
	Number  int
	Call    *Call
	Retries int // of an alarm
	Frame   Frame

	object *object
	reply  chan reply // has room for one; a frame gets it when it is taken
	left   bool       // nobody waits for the reply
}

type reply struct {
	Message

	gate func(context.Context) error
	err  error
}

func newCallEvent(c *Call) *Event { return &Event{Kind: CallEvent, Call: c} }

func (e *Event) size() int {
	if e.Call != nil {
		return len(e.Call.Value)
	}
	return len(e.Frame.Data)
}

// await returns the reply once it may leave the object.
func (e *Event) await(ctx context.Context) (Message, error) {
	var r reply
	select {
	case r = <-e.reply:
		if r.err == nil {
			r.err = r.gate(ctx)
		}
	case <-ctx.Done():
		r = e.leave()
		r.err = ctx.Err()
	}
	if r.err != nil {
		r.Discard()
		return Message{}, r.err
	}
	return r.Message, nil
}

// leave gives up a call, which runs all the same. It returns a reply that has just come.
func (e *Event) leave() (late reply) {
	o := e.object
	o.host.mu.Lock()
	defer o.host.mu.Unlock()
	e.left = true
	if delete(o.open, e.Number); o.guest != nil {
		o.guest.wake()
	}
	select {
	case late = <-e.reply:
	default:
	}
	return late
}

func (o *object) programLocked() *Program { return o.host.programLocked(fact.ClassPrefix(o.database)) }

// postLocked adds an event to the queue. If the object has no guest, it gets one of a program.
func (o *object) postLocked(p *Program, e *Event) error {
	switch needsProgram := o.guest == nil || e.Kind != FrameEvent; {
	case needsProgram && (p == nil || p.withdrawn):
		return errNoProgram
	case o.guest == nil && len(p.guests) >= mostGuests:
		return Errorf(Overloaded, "the app has %d objects that are busy, which is the limit", mostGuests)
	case e.Kind == CallEvent && o.calls+len(o.open) >= mostCalls:
		return Errorf(Overloaded, "the Durable Object is overloaded: %d calls wait for it, which is the limit", mostCalls)
	case o.queued+e.size() > mostQueued && !e.Frame.closes():
		return Errorf(Overloaded, "the Durable Object is overloaded: %d MiB of calls and messages wait for it", mostQueued>>20)
	}
	if o.memory == nil && p != nil {
		o.memory = p.messages(nil)
	}
	if size := int64(e.size()); !e.Frame.closes() && !o.memory.Try(size) {
		return Errorf(Overloaded, "the Durable Object is overloaded: %v", o.memory.Refuse(size))
	}
	if e.object, e.reply = o, make(chan reply, 1); e.Kind != FrameEvent {
		o.host.last++
		e.Number, o.calls = o.host.last, o.calls+1
	}
	o.queue, o.queued = append(o.queue, e), o.queued+e.size()
	if o.guest == nil {
		o.startLocked(p)
	}
	o.guest.wake()
	return nil
}

// takeLocked returns the next event, or nil.
func (o *object) takeLocked() *Event {
	for len(o.queue) > 0 {
		e := o.queue[0]
		o.queue[0], o.queue, o.queued = nil, o.queue[1:], o.queued-e.size()
		o.memory.Set(int64(o.queued))
		if e.Kind == FrameEvent {
			if e.reply <- (reply{}); o.socketLocked(e.Number) == nil {
				continue
			}
			return e
		}
		if o.calls--; o.open == nil {
			o.open = map[int]*Event{}
		}
		if !e.left {
			o.open[e.Number] = e
		}
		return e
	}
	return nil
}

// resetLocked is like interruptLocked, and also fails the events that wait.
func (o *object) resetLocked(why *Error) {
	o.interruptLocked(why)
	for _, e := range o.queue {
		if e.reply <- (reply{err: why}); e.Call != nil {
			e.Call.Discard()
		}
	}
	o.queue, o.queued, o.calls = nil, 0, 0
	o.memory.Set(0)
	o.forgetIfUnusedLocked()
}

// interruptLocked ends the guest, the calls that it has taken, and all sockets.
func (o *object) interruptLocked(why *Error) {
	if o.guest != nil {
		o.guest.cancel(why)
	}
	for _, e := range o.open {
		e.reply <- reply{err: why}
	}
	for _, s := range o.sockets {
		s.enqueue(outgoing{Frame: closingFor(why)})
	}
	o.open, o.sockets, o.plain, o.autoText = nil, nil, 0, nil
}

func (o *object) forgetIfUnusedLocked() {
	if o.guest == nil && len(o.sockets) == 0 && o.host.objects[o.database] == o {
		delete(o.host.objects, o.database)
	}
}

func (o *object) findSocketLocked(number int) (at int, found bool) {
	return slices.BinarySearchFunc(o.sockets, number, func(s *Accepted, number int) int { return s.Number - number })
}

// socketLocked returns a socket, or nil.
func (o *object) socketLocked(number int) *Accepted {
	if at, found := o.findSocketLocked(number); found {
		return o.sockets[at]
	}
	return nil
}

func (o *object) removeSocketLocked(number int) {
	if at, found := o.findSocketLocked(number); found {
		if !o.sockets[at].hibernates {
			o.plain--
		}
		o.sockets = slices.Delete(o.sockets, at, at+1)
	}
	o.forgetIfUnusedLocked()
}

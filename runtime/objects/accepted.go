package objects

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/websocket"
)

const (
	// mostSockets limits the WebSockets of an object, as at Cloudflare.
	mostSockets = 32_768
	// A socket is closed if more bytes wait for it.
	mostUnsent = 32 << 20
	// frameCost is about what a waiting frame takes beside its data, in bytes.
	frameCost = 200
)

// Accepted is a WebSocket of an object. As a [Socket], it is the end that the caller gets.
type Accepted struct {
	// Only the object's guests use these fields.
	Number     int
	Tags       []string
	Attachment string
	Returned   bool // in a reply, or released

	// AutoAnswered is when it last got the automatic response, in milliseconds since 1970.
	AutoAnswered atomic.Int64

	object     *object
	memory     *ram.Account // for the queue, and the frame that is being sent
	hibernates bool
	ended      bool // the other end has closed; the lock of the host guards it

	mu      sync.Mutex // guards the fields below; comes after the host's
	receive func(Frame)
	queue   []outgoing
	unsent  int64
	sending bool // a goroutine empties the queue
	closed  bool // the queue has had a close frame
}

type outgoing struct {
	Frame

	gate func(context.Context) error // may be nil
}

// Accept adds a socket. One that doesn't hibernate keeps the guest in memory.
func (g *Guest) Accept(hibernates bool, tags []string) (*Accepted, error) {
	defer g.lock()()
	o := g.object
	if g.ctx.Err() != nil {
		return nil, context.Cause(g.ctx)
	}
	if len(o.sockets) >= mostSockets {
		return nil, fmt.Errorf("the object has %d WebSockets, which is the limit", mostSockets)
	}
	if o.host.last++; !hibernates {
		o.plain++
	}
	s := &Accepted{Number: o.host.last, Tags: tags, object: o, hibernates: hibernates}
	s.chargeTo(g.program)
	o.sockets = append(o.sockets, s)
	return s, nil
}

// Socket returns the socket with a number, or nil.
func (g *Guest) Socket(number int) *Accepted {
	defer g.lock()()
	return g.object.socketLocked(number)
}

// Hibernating returns the sockets that can hibernate.
func (g *Guest) Hibernating() []*Accepted {
	defer g.lock()()
	return slices.DeleteFunc(slices.Clone(g.object.sockets), func(s *Accepted) bool { return !s.hibernates })
}

// Write sends a frame of the object, after its gate.
func (g *Guest) Write(s *Accepted, f Frame) {
	switch queued, short := s.enqueue(outgoing{f, g.gate(true)}); {
	case short:
		g.program.Remark("%s has closed a WebSocket, because %s", g, s.memory.Refuse(f.cost()))
	case !queued:
		g.program.Remark("%s has closed a WebSocket, because up to %d MiB may wait for a client", g, mostUnsent>>20)
	}
}

// Release forgets a socket whose close frame the guest has handled, or that no caller has got.
func (g *Guest) Release(s *Accepted) {
	if !s.Returned {
		s.drop()
	}
	s.Returned = true
	s.enqueue(outgoing{Frame: CloseFrame(websocket.Abnormal, "")})
	defer g.lock()()
	g.object.removeSocketLocked(s.Number)
}

// AutoResponse returns a message that needs no guest and its answer, or nil.
func (g *Guest) AutoResponse() *[2]string {
	defer g.lock()()
	return g.object.autoText
}

// SetAutoResponse replaces that.
func (g *Guest) SetAutoResponse(texts *[2]string) {
	gate := g.gate(true)
	defer g.lock()()
	g.object.autoText, g.object.autoGate = texts, gate
}

// Send implements [Socket]. It returns when the guest has taken the frame.
func (s *Accepted) Send(f Frame) {
	if e := (&Event{Kind: FrameEvent, Number: s.Number, Frame: f}); s.post(e) {
		<-e.reply
	}
}

// post reports whether a frame waits for the guest.
func (s *Accepted) post(e *Event) bool {
	o := s.object
	o.host.mu.Lock()
	defer o.host.mu.Unlock()
	if s.ended || o.socketLocked(s.Number) == nil {
		return false
	}
	if auto := o.autoText; auto != nil && s.hibernates && e.Frame.Op == websocket.OpText && string(e.Frame.Data) == auto[0] {
		s.AutoAnswered.Store(time.Now().UnixMilli())
		s.enqueue(outgoing{Frame{websocket.OpText, []byte(auto[1])}, o.autoGate})
		return false
	}
	err := o.postLocked(o.programLocked(), e)
	if s.ended = e.Frame.closes(); err == nil {
		return true
	}
	s.ended, e.Frame = true, closingFor(err) // no message may follow one that is missing
	if s.enqueue(outgoing{Frame: e.Frame}); o.postLocked(o.programLocked(), e) != nil {
		o.removeSocketLocked(s.Number)
	}
	return false
}

// Listen implements [Socket].
func (s *Accepted) Listen(receive func(Frame)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.receive = receive
	s.sendLocked()
}

// enqueue adds a frame, and reports whether there was room. Without room, it closes the socket.
// short reports whether the cause was a lack of memory on the node, rather than a slow client.
func (s *Accepted) enqueue(f outgoing) (queued, short bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return true, false
	}
	if slow := s.unsent > mostUnsent && !f.closes(); slow || !s.memory.Try(f.cost()) {
		s.abortLocked()
		return false, !slow
	}
	s.queue, s.unsent, s.closed = append(s.queue, f), s.unsent+f.cost(), f.closes()
	s.sendLocked()
	return true, false
}

// sendLocked starts a goroutine that lasts while frames wait, as most sockets are idle.
func (s *Accepted) sendLocked() {
	if s.sending || s.receive == nil || len(s.queue) == 0 {
		return
	}
	s.sending = true
	receive := s.receive
	go func() {
		for f, ok := s.next(); ok; f, ok = s.next() {
			cost := f.cost()
			if f.gate != nil {
				if err := f.gate(context.Background()); err != nil {
					f.Frame = closingFor(err)
					s.drop()
				}
			}
			receive(f.Frame)
			s.memory.Give(cost)
		}
	}()
}

func (s *Accepted) next() (f outgoing, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sending = len(s.queue) > 0; !s.sending {
		s.queue = nil
		return f, false
	}
	f, s.queue[0], s.queue = s.queue[0], outgoing{}, s.queue[1:]
	s.unsent -= f.cost()
	return f, true
}

// drop discards the frames that wait, and all later ones.
func (s *Accepted) drop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropLocked()
}

func (s *Accepted) dropLocked() {
	s.memory.Give(s.unsent)
	s.queue, s.unsent, s.closed = nil, 0, true
}

package capability

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/ram"
)

// Limits of one instance. When its inbox is full, new messages are dropped and counted, as NATS
// does for slow consumers.
const (
	MaxSubscriptions = 1000
	maxWaiting       = 1024    // messages
	maxWaitingBytes  = 8 << 20 // of their data
)

// inbox holds an instance's subscriptions and unreceived messages. The zero value is ready to use.
type inbox struct {
	mu sync.Mutex // guards all below

	last    uint32
	subs    map[uint32]*subscription
	waiting []arrival
	bytes   int
	memory  *ram.Account // follows bytes
	dropped uint64
	changed chan struct{} // closed and replaced when a message may have arrived; nil while nobody waits
	asked   *asked        // the message received last, if it expects a reply
	closed  bool
	watcher func() // called when a message may have arrived; may be nil
}

type subscription struct {
	id           uint32
	capabilityID string
	subject      string

	// Guarded by inbox.mu.
	handle Subscription // nil until the provider has opened it
	refuse error        // why it was cut; returned to the guest once
}

type arrival struct {
	sub *subscription
	msg Message
}

// asked is a message that expects a reply.
type asked struct {
	capabilityID string
	pattern      string // of the subscription that received the message
	subject      string // to reply to
}

// open adds a subscription, which has no handle yet.
func (b *inbox) open(capabilityID, subject string) (*subscription, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return nil, Errorf(Interrupted, "the instance is being stopped")
	}
	if len(b.subs) >= MaxSubscriptions {
		return nil, Errorf(Exhausted, "the instance already has %d subscriptions, which is the limit", len(b.subs))
	}
	if b.subs == nil {
		b.subs = map[uint32]*subscription{}
	}
	b.last++
	sub := &subscription{id: b.last, capabilityID: capabilityID, subject: subject}
	b.subs[sub.id] = sub
	return sub, nil
}

// opened stores the handle of a subscription, or closes it if the subscription has ended meanwhile.
func (b *inbox) opened(sub *subscription, handle Subscription) {
	b.mu.Lock()
	unwanted := b.closed || sub.refuse != nil || b.subs[sub.id] != sub
	if !unwanted {
		sub.handle = handle
	}
	b.mu.Unlock()
	if unwanted {
		_ = handle.Close() // nobody can handle the error
	}
}

func (b *inbox) forget(sub *subscription) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.subs, sub.id)
}

// deliver adds a message. It returns false if the inbox is full and the message was dropped.
func (b *inbox) deliver(sub *subscription, m Message) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed || sub.refuse != nil || b.subs[sub.id] != sub {
		return true // the subscription has ended
	}
	if len(b.waiting) >= maxWaiting || b.bytes+len(m.Data) > maxWaitingBytes || !b.memory.Try(int64(len(m.Data))) {
		b.dropped++
		return false
	}
	b.waiting = append(b.waiting, arrival{sub: sub, msg: m})
	b.bytes += len(m.Data)
	b.wakeLocked()
	return true
}

func (b *inbox) releaseLocked(bytes int) {
	b.bytes -= bytes
	b.memory.Give(int64(bytes))
}

func (b *inbox) wakeLocked() {
	if b.watcher != nil {
		b.watcher()
	}
	if b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}

// cut ends the subscriptions for which check returns an error.
func (b *inbox) cut(check func(*subscription) error) {
	b.mu.Lock()
	var handles []Subscription
	for _, sub := range b.subs {
		if sub.refuse != nil {
			continue
		}
		if sub.refuse = check(sub); sub.refuse == nil {
			continue
		}
		if sub.handle != nil {
			handles = append(handles, sub.handle)
		}
		b.dropLocked(sub)
	}
	b.wakeLocked()
	b.mu.Unlock()
	for _, h := range handles {
		_ = h.Close() // later messages are dropped in any case
	}
}

// dropLocked drops the unreceived messages of a subscription.
func (b *inbox) dropLocked(sub *subscription) {
	b.waiting = slices.DeleteFunc(b.waiting, func(a arrival) bool {
		if a.sub != sub {
			return false
		}
		b.releaseLocked(len(a.msg.Data))
		return true
	})
}

func (b *inbox) unsubscribe(id uint32) (capabilityID string, err error) {
	b.mu.Lock()
	sub := b.subs[id]
	if sub == nil {
		b.mu.Unlock()
		return "", Errorf(InvalidRequest, "subscription %d doesn't exist", id)
	}
	delete(b.subs, id)
	b.dropLocked(sub)
	b.wakeLocked()
	handle := sub.handle
	b.mu.Unlock()
	if handle != nil {
		return sub.capabilityID, handle.Close()
	}
	return sub.capabilityID, nil
}

var errNoMessage = Errorf(Timeout, "no message arrived within 0s")

// receive waits for a message.
func (b *inbox) receive(ctx context.Context, id uint32, wait time.Duration) (
	from uint32, m Message, capabilityID string, err error,
) {
	var timeout <-chan time.Time
	for {
		got, changed, err := b.take(id)
		switch {
		case err != nil && got.sub != nil: // it was cut
			return 0, Message{}, got.sub.capabilityID, err
		case err != nil:
			return 0, Message{}, "", err
		case got.sub != nil:
			return got.sub.id, got.msg, got.sub.capabilityID, nil
		case wait == 0: // guests with a WebSocket ask like this after each message
			return 0, Message{}, "", errNoMessage
		}
		if timeout == nil {
			timer := time.After(wait)
			timeout = timer
		}
		select {
		case <-changed:
		case <-timeout:
			return 0, Message{}, "", Errorf(Timeout, "no message arrived within %s", wait)
		case <-ctx.Done():
			return 0, Message{}, "", Errorf(Interrupted, "the instance is being stopped: %w", context.Cause(ctx))
		}
	}
}

// take returns the first message. Without one, it returns a channel that is closed when there may
// be one. If a subscription was cut, it returns that subscription and an error, once.
func (b *inbox) take(id uint32) (arrival, <-chan struct{}, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return arrival{}, nil, Errorf(Interrupted, "the instance is being stopped")
	}
	if id != 0 && b.subs[id] == nil {
		return arrival{}, nil, Errorf(InvalidRequest, "subscription %d doesn't exist", id)
	}
	if len(b.subs) == 0 {
		return arrival{}, nil, Errorf(InvalidRequest, "the instance has no subscriptions")
	}
	for n, a := range b.waiting {
		if id != 0 && a.sub.id != id {
			continue
		}
		b.waiting = slices.Delete(b.waiting, n, n+1)
		b.releaseLocked(len(a.msg.Data))
		b.asked = nil
		if a.msg.Reply != "" {
			b.asked = &asked{capabilityID: a.sub.capabilityID, pattern: a.sub.subject, subject: a.msg.Reply}
		}
		return a, nil, nil
	}
	for _, sub := range b.subs {
		if sub.refuse != nil && (id == 0 || id == sub.id) {
			delete(b.subs, sub.id)
			return arrival{sub: sub}, nil, sub.refuse
		}
	}
	if b.changed == nil {
		b.changed = make(chan struct{})
	}
	return arrival{}, b.changed, nil
}

func (b *inbox) takeAsked() (*asked, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.asked == nil {
		return nil, Errorf(InvalidRequest, "the message received last expects no reply, or was already answered")
	}
	now := b.asked
	b.asked = nil
	return now, nil
}

func (b *inbox) droppedSoFar() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.dropped
}

func (b *inbox) close() {
	b.mu.Lock()
	b.closed = true
	var handles []Subscription
	for _, sub := range b.subs {
		if sub.handle != nil && sub.refuse == nil {
			handles = append(handles, sub.handle)
		}
	}
	b.releaseLocked(b.bytes)
	b.subs, b.waiting = nil, nil
	b.wakeLocked()
	b.mu.Unlock()
	for _, h := range handles {
		_ = h.Close()
	}
}

package messaging

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/wasmatrix/wasmatrix/capability"
)

// subscription is a subscription of a guest.
type subscription struct {
	conn   *Conn
	nats   *nats.Subscription
	tooBig atomic.Uint64
	wild   bool // begins with a wildcard, which doesn't match reserved subjects

	mu sync.Mutex // guards all below; held during deliveries, so that Close waits for them

	deliver func(capability.Message)
	ended   bool
}

// take delivers a message. NATS calls it for one message at a time.
func (s *subscription) take(m *nats.Msg) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.ended, s.wild && capability.Reserved(m.Subject):
	case len(m.Data) > capability.MaxMessage: // possible with other NATS clusters
		s.tooBig.Add(1)
	default:
		s.deliver(capability.Message{Subject: m.Subject, Data: m.Data, Reply: m.Reply})
	}
}

// stop prevents further deliveries.
func (s *subscription) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
}

// dropped returns the number of dropped messages. It must not lock s.mu, because it is called under
// the lock of the connection.
func (s *subscription) dropped() uint64 {
	n := s.tooBig.Load()
	if slow, err := s.nats.Dropped(); err == nil && slow > 0 {
		n += uint64(slow)
	}
	return n
}

// Close ends the subscription. No message is delivered after it has returned. The deliver function
// must not call it.
func (s *subscription) Close() error {
	s.stop()
	s.conn.mu.Lock()
	if _, ok := s.conn.subs[s]; ok {
		s.conn.lost += s.dropped()
		delete(s.conn.subs, s)
	}
	s.conn.mu.Unlock()
	err := s.nats.Unsubscribe()
	if errors.Is(err, nats.ErrConnectionClosed) || errors.Is(err, nats.ErrBadSubscription) {
		return nil // already ended with the connection
	}
	return err
}

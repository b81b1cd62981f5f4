package wasmatrix

import (
	"context"
	"errors"
	"iter"
	"runtime"
	"time"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// Forever is a timeout for Receive that never ends.
const Forever time.Duration = -1

// Bus sends and receives messages. Each is delivered at most once, to the current subscribers.
type Bus struct{ capability string }

// Messaging returns the bus of a capability.
func Messaging(capability string) Bus { return Bus{capability} }

// Publish sends a message to the subscribers of a subject.
func (b Bus) Publish(subject string, message []byte) error {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	at, size := abi.Data(message)
	_, err := abi.Called(abi.MsgPublish(b.capability, subject, at, size))
	return err
}

// Request sends a message and waits for one reply. It returns [ErrTimeout] if none arrives in time,
// and [ErrUnavailable] if there are no subscribers.
func (b Bus) Request(subject string, message []byte, timeout time.Duration) (answer []byte, err error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	at, size := abi.Data(message)
	if _, err := abi.Called(abi.MsgRequest(b.capability, subject, at, size, max(1, abi.Milliseconds(timeout)))); err != nil {
		return nil, err
	}
	return abi.Result(), nil
}

// Subscription is a subscription to a subject.
type Subscription struct{ id uint32 }

// Subscribe subscribes to a subject. In the subject, * matches one token and > at the end matches
// one or more. Instances with the same name share the messages.
func (b Bus) Subscribe(subject string) (Subscription, error) { return b.subscribe(subject, 0) }

// SubscribeEach is like Subscribe, but each instance gets all messages.
func (b Bus) SubscribeEach(subject string) (Subscription, error) { return b.subscribe(subject, 1) }

func (b Bus) subscribe(subject string, flags uint32) (Subscription, error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if _, err := abi.Called(abi.MsgSubscribe(b.capability, subject, flags)); err != nil {
		return Subscription{}, err
	}
	return Subscription{uint32(abi.ResultNumber())}, nil
}

// Message is a received message.
type Message struct {
	Subject string
	Data    []byte
	// Whether the sender expects a reply.
	ExpectsReply bool
	// The subscription that received the message.
	Subscription Subscription
}

// Reply replies to the message, which must be the last one received.
func (m Message) Reply(answer []byte) error {
	if !m.ExpectsReply {
		return &Error{Status: ErrInvalidRequest.Status, Message: "the sender expects no reply"}
	}
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	_, err := abi.Called(abi.MsgReply(abi.Data(answer)))
	return err
}

// Receive waits for the next message. It returns [ErrTimeout] if none arrives in time. Other
// goroutines run meanwhile only if the guest has a WebSocket.
func (s Subscription) Receive(timeout time.Duration) (Message, error) {
	return receive(s.id, timeout, nil)
}

// Receive waits for the next message of any subscription.
func Receive(timeout time.Duration) (Message, error) { return receive(0, timeout, nil) }

// ReceiveContext waits for the next message until ctx ends, and then returns the error of ctx. In a
// guest without a WebSocket, other goroutines run only 20 times per second meanwhile.
func (s Subscription) ReceiveContext(ctx context.Context) (Message, error) {
	for ctx.Err() == nil {
		timeout := Forever
		if !hasWebSocket() {
			timeout = time.Second / 20
		}
		if m, err := receive(s.id, timeout, ctx.Done()); !errors.Is(err, ErrTimeout) {
			return m, err
		}
		runtime.Gosched()
	}
	return Message{}, ctx.Err()
}

func hasWebSocket() bool {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	return abi.Arrival != nil
}

// receive waits for a message. With a WebSocket, it also stops waiting when done is closed.
func receive(id uint32, timeout time.Duration, done <-chan struct{}) (Message, error) {
	var expired <-chan time.Time
	for {
		m, arrival, err := take(id, timeout)
		if arrival == nil {
			return m, err
		}
		if timeout > 0 && expired == nil {
			expired = time.After(timeout)
		}
		select {
		case <-arrival:
		case <-expired:
			timeout = 0
		case <-done:
			timeout = 0
		}
	}
}

// take calls the host. With a WebSocket, it returns a channel instead of waiting.
func take(id uint32, timeout time.Duration) (_ Message, arrival <-chan struct{}, _ error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	wait, later := int64(-1), abi.Arrival != nil && timeout != 0
	if later {
		wait = 0
	} else if timeout >= 0 {
		wait = abi.Milliseconds(timeout)
	}
	value := abi.MsgReceive(id, wait)
	if later && abi.Status(value) == ErrTimeout.Status {
		return Message{}, abi.Arrival(), nil
	}
	reply, err := abi.Called(value)
	if err != nil {
		return Message{}, nil, err
	}
	m := Message{ExpectsReply: reply > 0, Subscription: Subscription{uint32(abi.ResultNumber())}}
	if parts := abi.Items(abi.Result()); len(parts) == 2 {
		m.Subject, m.Data = string(parts[0]), parts[1]
	}
	return m, nil, nil
}

// Messages iterates over the messages as they arrive. It stops after an error, such as a revoked
// grant.
func (s Subscription) Messages() iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		for {
			m, err := s.Receive(Forever)
			if errors.Is(err, ErrTimeout) { // the host's longest wait has ended
				continue
			}
			if !yield(m, err) || err != nil {
				return
			}
		}
	}
}

// Unsubscribe ends the subscription and drops its unreceived messages.
func (s Subscription) Unsubscribe() error {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	_, err := abi.Called(abi.MsgUnsubscribe(s.id))
	return err
}

// Dropped returns how many messages were dropped because this instance received too slowly.
func Dropped() (int64, error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if _, err := abi.Called(abi.MsgDropped()); err != nil {
		return 0, err
	}
	return abi.ResultNumber(), nil
}

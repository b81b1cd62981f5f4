package capability

import (
	"context"
)

// MaxMessage is the limit of one message, in bytes.
const MaxMessage = 1 << 20

// Message is a received message.
type Message struct {
	Subject string
	Data    []byte
	Reply   string // subject for the reply; empty if none is expected
}

// Messaging delivers messages to current subscribers, at most once.
type Messaging interface {
	// Publish sends a message to the subscribers of a subject.
	Publish(ctx context.Context, subject string, data []byte) error
	// Reply answers a message. to is its Reply subject.
	Reply(ctx context.Context, to string, data []byte) error
	// Request sends a message and waits for one reply until ctx ends. It returns Unavailable if the
	// subject has no subscribers.
	Request(ctx context.Context, subject string, data []byte) (Message, error)
	// Subscribe calls deliver for each message, one at a time. deliver must not block. Subscribers
	// with the same queue share the messages. The subscription survives broken connections and the
	// end of ctx; it lasts until Close.
	Subscribe(ctx context.Context, subject, queue string, deliver func(Message)) (Subscription, error)
}

// Subscription is an open subscription.
type Subscription interface {
	// Close ends the subscription. No message is delivered after it has returned.
	Close() error
}

package runtime

import (
	"bytes"
	"context"
	"math"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

var _ = offerFunctions([]hostFunction{
	{"msg_publish", params(textArg, textArg, textArg), i32, msgPublish, isCall},
	{"msg_request", params(textArg, textArg, textArg, longArg), i32, msgRequest, isCall},
	{"msg_reply", textArg, i32, msgReply, isCall},
	{"msg_subscribe", params(textArg, textArg, numberArg), i32, msgSubscribe, isCall},
	{"msg_unsubscribe", numberArg, i32, msgUnsubscribe, isCall},
	{"msg_receive", params(numberArg, longArg), i32, msgReceive, isCall},
	{"msg_dropped", nil, i32, msgDropped, isCall},
})

const (
	// defaultAnswer is the default time to wait for the answer to a request.
	defaultAnswer = 5 * time.Second
	// subscribeEach is the flag with which every replica receives all messages.
	subscribeEach = 1
)

// message takes the first arguments of each sending call.
func (h *host) message() (capabilityID, subject string, data []byte) {
	return h.takeCapability(), h.text("the subject"), h.bytes("the message", capability.MaxMessage)
}

func msgPublish(ctx context.Context, h *host) (int64, error) {
	id, subject, data := h.message()
	s, err := h.ready()
	if err != nil {
		return 0, err
	}
	return 0, s.Publish(ctx, id, subject, bytes.Clone(data))
}

func msgRequest(ctx context.Context, h *host) (int64, error) {
	id, subject, data := h.message()
	wait := h.takeTime()
	switch {
	case wait < 0:
		h.refuse(invalidArgument("time to wait for an answer %s: want 0 for the default of %s, or more", wait, defaultAnswer))
	case wait == 0:
		wait = defaultAnswer
	}
	s, err := h.ready()
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	answer, err := s.Ask(ctx, id, subject, bytes.Clone(data))
	if err != nil {
		return 0, err
	}
	h.result = answer.Data
	return int64(len(answer.Data)), nil
}

func msgReply(ctx context.Context, h *host) (int64, error) {
	data := h.bytes("the answer", capability.MaxMessage)
	s, err := h.ready()
	if err != nil {
		return 0, err
	}
	return 0, s.Answer(ctx, bytes.Clone(data))
}

func msgSubscribe(ctx context.Context, h *host) (int64, error) {
	id, subject := h.takeCapability(), h.text("the subject")
	flags := h.take()
	if flags&^subscribeEach != 0 {
		h.refuse(invalidArgument("unknown flags %#x: want 0 or %#x", flags, subscribeEach))
	}
	s, err := h.ready()
	if err != nil {
		return 0, err
	}
	subscription, err := s.Subscribe(ctx, id, subject, flags&subscribeEach != 0)
	h.number = int64(subscription)
	return 0, err
}

func msgUnsubscribe(_ context.Context, h *host) (int64, error) {
	subscription := h.take()
	s, err := h.ready()
	if err != nil {
		return 0, err
	}
	return 0, s.Unsubscribe(subscription)
}

func msgReceive(ctx context.Context, h *host) (int64, error) {
	subscription, wait := h.take(), h.takeTime()
	if wait < 0 {
		wait = math.MaxInt64
	}
	s, err := h.ready()
	if err != nil {
		return 0, err
	}
	from, m, err := s.Receive(ctx, subscription, wait)
	if err != nil {
		return 0, err
	}
	h.result = make([]byte, 0, itemSize(m.Subject)+itemSize(m.Data))
	h.result = appendItem(appendItem(h.result, m.Subject), m.Data)
	h.number = int64(from)
	return truth(m.Reply != ""), nil
}

func msgDropped(_ context.Context, h *host) (int64, error) {
	s, err := h.granted()
	if err != nil {
		return 0, err
	}
	h.number = int64(s.Dropped())
	return 0, nil
}

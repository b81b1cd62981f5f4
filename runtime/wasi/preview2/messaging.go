package preview2

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// messageOf is a message that a guest sends or has received.
type message struct {
	guest       *world.Guest
	data        []byte
	topic       string // of received messages
	contentType string
	metadata    [][2]string
	size        int // counted in guest.held
}

// Drop releases the message.
func (m *message) Drop(context.Context) { m.charge(-m.size) }

func (m *message) charge(bytes int) {
	m.guest.Hold(bytes)
	m.size += bytes
}

func (m *message) setData(data []byte) {
	m.charge(len(data) - len(m.data))
	m.data = bytes.Clone(data)
}

func messageOf(c world.Call, arg int) *message { return c.Arg(arg).Object().(*message) }

// client is a connection to the messaging provider.
type client struct{}

// replyOptions configure a request.
type replyOptions struct {
	timeout time.Duration
	replies uint64 // 0 for the default
}

// setMessagingError writes an error of the interface.
func setMessagingError(to abi.Slot, err error) {
	const timeout, connection, denied, other = 0, 1, 2, 3
	switch e := capability.FromError(err); e.Status {
	case capability.Timeout:
		to.SetCase(timeout)
	case capability.Unavailable:
		to.SetCase(connection).SetText(e.Message)
	case capability.PermissionDenied, capability.UnknownGrant:
		to.SetCase(denied).SetText(e.Message)
	default:
		to.SetCase(other).SetText(e.Message)
	}
}

func delivered(c world.Call, err error, set func(abi.Slot)) { c.Return(err, setMessagingError, set) }

const messaging = "wasi:messaging/"

var messagingFunctions = world.Functions{
	messaging + "types#[static]client.connect": func(c world.Call) {
		_ = c.Arg(0).Text(world.MaxText) // there is only one provider
		c.Result().SetCase(abi.OK).SetObject(&client{})
	},
	messaging + "types#[method]client.disconnect": func(c world.Call) {
		c.Arg(0).Object()
		c.Result().SetCase(abi.OK)
	},
	messaging + "types#[constructor]message": func(c world.Call) {
		m := &message{guest: c.Guest}
		m.setData(c.Arg(0).Bytes())
		c.Result().SetObject(m)
	},
	messaging + "types#[method]message.topic": func(c world.Call) {
		m := messageOf(c, 0)
		world.SetOptional(c.Result(), m.topic, m.topic != "")
	},
	messaging + "types#[method]message.content-type": func(c world.Call) {
		m := messageOf(c, 0)
		world.SetOptional(c.Result(), m.contentType, m.contentType != "")
	},
	messaging + "types#[method]message.set-content-type": func(c world.Call) {
		m, contentType := messageOf(c, 0), c.Arg(1).Text(world.MaxText)
		m.charge(len(contentType) - len(m.contentType))
		m.contentType = contentType
	},
	messaging + "types#[method]message.data":     func(c world.Call) { c.Result().SetBytes(messageOf(c, 0).data) },
	messaging + "types#[method]message.set-data": func(c world.Call) { messageOf(c, 0).setData(c.Arg(1).Bytes()) },
	messaging + "types#[method]message.metadata": func(c world.Call) {
		m := messageOf(c, 0)
		if m.metadata == nil {
			c.Result().SetCase(abi.None)
			return
		}
		world.SetPairs(c.Result().SetCase(abi.Some), m.metadata)
	},
	messaging + "types#[method]message.add-metadata": func(c world.Call) {
		m, key, value := messageOf(c, 0), c.Arg(1).Text(world.MaxText), c.Arg(2).Text(world.MaxText)
		m.removeMetadata(key)
		m.addMetadata(key, value)
	},
	messaging + "types#[method]message.set-metadata": func(c world.Call) {
		m, pairs := messageOf(c, 0), c.Arg(1).Items()
		m.clearMetadata(func([2]string) bool { return true })
		for i := range pairs.Len() {
			m.addMetadata(pairs.At(i).Field(0).Text(world.MaxText), pairs.At(i).Field(1).Text(world.MaxText))
		}
	},
	messaging + "types#[method]message.remove-metadata": func(c world.Call) {
		messageOf(c, 0).removeMetadata(c.Arg(1).Text(world.MaxText))
	},
	messaging + "producer#send": func(c world.Call) {
		c.Arg(0).Object()
		topic, m := c.Arg(1).Text(world.MaxText), messageOf(c, 2)
		defer m.Drop(c.Context)
		delivered(c, c.Ask(func(s *capability.Session) error { return s.Publish(c.Context, messagingCapability, topic, m.data) }), nil)
	},
	messaging + "request-reply#[constructor]request-options": func(c world.Call) { c.Result().SetObject(&replyOptions{}) },
	messaging + "request-reply#[method]request-options.set-timeout-ms": func(c world.Call) {
		c.Arg(0).Object().(*replyOptions).timeout = time.Duration(c.Arg(1).Uint()) * time.Millisecond
	},
	messaging + "request-reply#[method]request-options.set-expected-replies": func(c world.Call) {
		c.Arg(0).Object().(*replyOptions).replies = c.Arg(1).Uint()
	},
	messaging + "request-reply#request": request,
	messaging + "request-reply#reply": func(c world.Call) {
		messageOf(c, 0)
		m := messageOf(c, 1)
		defer m.Drop(c.Context)
		delivered(c, c.Ask(func(s *capability.Session) error { return s.Answer(c.Context, m.data) }), nil)
	},
}

// metadataCost is added to the length of each entry.
const metadataCost = 64

func (m *message) addMetadata(key, value string) {
	m.charge(metadataCost + len(key) + len(value))
	m.metadata = append(m.metadata, [2]string{key, value})
}

func (m *message) removeMetadata(key string) {
	m.clearMetadata(func(pair [2]string) bool { return pair[0] == key })
}

func (m *message) clearMetadata(matches func([2]string) bool) {
	m.metadata = slices.DeleteFunc(m.metadata, func(pair [2]string) bool {
		if matches(pair) {
			m.charge(-metadataCost - len(pair[0]) - len(pair[1]))
			return true
		}
		return false
	})
}

// request sends a message and waits for the reply.
func request(c world.Call) {
	c.Arg(0).Object()
	topic, m := c.Arg(1).Text(world.MaxText), messageOf(c, 2)
	ctx, cancel := c.Context, context.CancelFunc(func() {})
	if which, options := c.Arg(3).Case(); which == abi.Some {
		o := options.Object().(*replyOptions)
		if o.replies > 1 {
			delivered(c, capability.Errorf(capability.InvalidRequest, "a request gets one reply, not %d", o.replies), nil)
			return
		}
		if o.timeout > 0 {
			ctx, cancel = context.WithTimeout(ctx, o.timeout)
		}
	}
	defer cancel()
	var reply capability.Message
	err := c.Ask(func(s *capability.Session) (err error) {
		reply, err = s.Ask(ctx, messagingCapability, topic, m.data)
		return err
	})
	delivered(c, err, func(to abi.Slot) {
		received := &message{guest: c.Guest, topic: reply.Subject}
		received.setData(reply.Data)
		to.SetLen(1).At(0).SetObject(received)
	})
}

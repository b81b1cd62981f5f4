package provider

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/messaging"
)

var _ = register(capability.TypeMessaging, driver{
	open: Engines.messaging, local: localMessages, remote: func(r remote) any { return &remoteMessaging{r} }, serve: serveMessaging,
})

func (e Engines) messaging(ctx context.Context, d Definition) (Engine, error) {
	cfg := messaging.ConnConfig{
		Name: "wasmatrix " + e.NodeName + " " + d.ID, Log: e.Log.With("provider", d.ID), Timeout: d.Settings.Timeout,
	}
	embedded := d.Settings.Backend.String() == capability.BackendEmbedded
	if embedded {
		cfg.Dial = e.Messages
	} else {
		cfg.Backend = d.Settings.Backend
	}
	conn, err := messaging.Open(ctx, cfg)
	if err != nil {
		return Engine{}, err
	}
	check := func(ctx context.Context) error {
		if embedded && !conn.Used() { // a check would connect this node, perhaps for nothing
			return nil
		}
		return conn.Check(ctx)
	}
	return Engine{Calls: conn, Check: check, Close: func() error { conn.Close(); return nil }}, nil
}

func localMessages(h *Host, e *entry, c capability.Call) (any, error) {
	m, err := boundedMessagingOf(e, c.Caller)
	if err != nil {
		return nil, err
	}
	return localMessaging{m, h, e, c}, nil
}

// boundedMessagingOf returns the engine of a provider that this node runs.
func boundedMessagingOf(e *entry, caller *capability.Caller) (boundedMessaging, error) {
	engine, err := e.serving()
	if err != nil {
		return boundedMessaging{}, err
	}
	conn := engine.Calls.(*messaging.Conn).For(caller.App)
	return boundedMessaging{conn, bounded{e.def.Settings.Timeout, e.here.ctx}, caller}, nil
}

// boundedMessaging applies the timeout to each call except Request, which has its own. It puts
// the prefix before private subjects.
type boundedMessaging struct {
	capability.Messaging
	bounded

	caller *capability.Caller
}

func (b boundedMessaging) Request(ctx context.Context, subject string, data []byte) (capability.Message, error) {
	return b.Messaging.Request(ctx, b.caller.SubjectPrefix(subject)+subject, data)
}

func (b boundedMessaging) Publish(ctx context.Context, subject string, data []byte) (err error) {
	ctx, end := b.begin(ctx)
	defer end(&err)
	return b.Messaging.Publish(ctx, b.caller.SubjectPrefix(subject)+subject, data)
}

func (b boundedMessaging) Reply(ctx context.Context, to string, data []byte) (err error) {
	ctx, end := b.begin(ctx)
	defer end(&err)
	return b.Messaging.Reply(ctx, to, data)
}

func (b boundedMessaging) Subscribe(
	ctx context.Context, subject, queue string, deliver func(capability.Message),
) (_ capability.Subscription, err error) {
	ctx, end := b.begin(ctx)
	defer end(&err)
	prefix := b.caller.SubjectPrefix(subject)
	return b.Messaging.Subscribe(ctx, prefix+subject, queue, func(m capability.Message) {
		m.Subject = strings.TrimPrefix(m.Subject, prefix)
		deliver(m)
	})
}

// remoteMessaging calls a provider of type messaging on other nodes.
type remoteMessaging struct{ remote }

var _ capability.Messaging = (*remoteMessaging)(nil)

// Publish implements [capability.Messaging].
func (r *remoteMessaging) Publish(ctx context.Context, subject string, data []byte) error {
	_, err := r.invoke(ctx, publish(subject, data, false), false)
	return err
}

// Reply implements [capability.Messaging].
func (r *remoteMessaging) Reply(ctx context.Context, to string, data []byte) error {
	_, err := r.invoke(ctx, publish(to, data, true), false)
	return err
}

func publish(subject string, data []byte, reply bool) *pb.InvokeCapabilityRequest {
	return &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_Publish{
		Publish: &pb.MessagingPublish{Subject: subject, Data: data, Reply: reply},
	}}
}

// Request implements [capability.Messaging].
func (r *remoteMessaging) Request(ctx context.Context, subject string, data []byte) (capability.Message, error) {
	ask := &pb.MessagingRequest{Subject: subject, Data: data}
	if deadline, ok := ctx.Deadline(); ok {
		ask.Timeout = durationpb.New(time.Until(deadline))
	}
	req := &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_Request{Request: ask}}
	resp, err := r.invokeWithin(ctx, req, false)
	return messageOf(resp.GetReply()), err
}

// Subscribe implements [capability.Messaging]. If the node with the subscription fails, it
// subscribes on another one. Messages in between are lost.
func (r *remoteMessaging) Subscribe(
	ctx context.Context, subject, queue string, deliver func(capability.Message),
) (capability.Subscription, error) {
	life, end := context.WithCancel(r.host.life)
	s := &remoteSubscription{end: end, ended: make(chan struct{})}
	opened := make(chan error, 1)
	go func() {
		defer close(s.ended)
		req := &pb.SubscribeCapabilityRequest{Caller: callerOf(r.call), Subject: subject, Queue: queue}
		s.keep(life, &r.remote, req, deliver, opened)
	}()
	ctx, cancel := context.WithTimeout(ctx, r.def.Settings.Timeout)
	defer cancel()
	select {
	case err := <-opened:
		if err != nil {
			return nil, errors.Join(err, s.Close())
		}
		return s, nil
	case <-ctx.Done():
		_ = s.Close() // never fails
		return nil, capability.Errorf(
			capability.Unavailable, "no node that runs provider %q answered: %w", r.def.ID, context.Cause(ctx),
		)
	}
}

// remoteSubscription is a subscription on another node.
type remoteSubscription struct {
	end   context.CancelFunc
	ended chan struct{}
}

// Close implements [capability.Subscription].
func (s *remoteSubscription) Close() error {
	s.end()
	<-s.ended
	return nil
}

// keep subscribes on one node after another until the subscription is closed. It sends the result
// of the first attempt to opened.
func (s *remoteSubscription) keep(
	ctx context.Context, r *remote, req *pb.SubscribeCapabilityRequest, deliver func(capability.Message),
	opened chan<- error,
) {
	tell := sync.OnceFunc(func() { opened <- nil })
	for ctx.Err() == nil {
		for _, peer := range r.current().peers("") {
			err := receive(ctx, peer, req, deliver, tell)
			if e, answered := fromWire(err); answered && e != nil && e.Status != capability.Unavailable {
				select {
				case opened <- e: // Subscribe returns it
				default: // Subscribe has returned; the session handles revoked grants
				}
				return
			}
		}
		retry.Pause(ctx, raftgroup.RetryDelay)
	}
}

// receive delivers the messages of one stream until it ends.
func receive(
	ctx context.Context, agent pb.NodeAgentServiceClient, req *pb.SubscribeCapabilityRequest,
	deliver func(capability.Message), opened func(),
) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := agent.SubscribeCapability(ctx, req)
	if err != nil {
		return err
	}
	for {
		resp, err := stream.Recv()
		if err != nil {
			return err
		}
		opened()
		if m := resp.GetMessage(); m != nil {
			deliver(messageOf(m))
		}
	}
}

func serveMessaging(ctx context.Context, in *invocation) (known bool, err error) {
	s, id, resp := in.session, in.id, in.resp
	switch op := in.req.GetOperation().(type) {
	case *pb.InvokeCapabilityRequest_Publish:
		resp.Result = &pb.InvokeCapabilityResponse_Published{Published: &pb.Published{}}
		if op.Publish.GetReply() {
			return true, in.host.reply(ctx, in.call, op.Publish)
		}
		return true, s.Publish(ctx, id, op.Publish.GetSubject(), op.Publish.GetData())
	case *pb.InvokeCapabilityRequest_Request:
		if op.Request.GetTimeout() != nil {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, op.Request.GetTimeout().AsDuration())
			defer cancel()
		}
		answer, err := s.Ask(ctx, id, op.Request.GetSubject(), op.Request.GetData())
		resp.Result = &pb.InvokeCapabilityResponse_Reply{Reply: toMessage(answer)}
		return true, err
	}
	return false, nil
}

// reply answers a message. Only the guest's node knows which message, so this node just checks that
// the guest may subscribe to something.
func (h *Host) reply(ctx context.Context, c capability.Call, op *pb.MessagingPublish) error {
	right, err := capability.Compile([]*capability.Grant{c.Grant}).Of(c.Grant.GetCapabilityId(), capability.TypeMessaging)
	if err != nil {
		return err
	}
	if err := right.SubscribesToAny(); err != nil {
		return err
	}
	if len(op.GetData()) > capability.MaxMessage {
		return capability.Errorf(
			capability.Exhausted, "the message has %d bytes; the limit is %d", len(op.GetData()),
			capability.MaxMessage,
		)
	}
	m, err := capability.Find[capability.Messaging](here{h}, c)
	if err != nil {
		return err
	}
	return m.Reply(ctx, op.GetSubject(), op.GetData())
}

// Subscribe serves a subscription of a guest on another node until the stream ends.
func (h *Host) Subscribe(
	req *pb.SubscribeCapabilityRequest, stream grpc.ServerStreamingServer[pb.SubscribeCapabilityResponse],
) error {
	c, err := h.callOf(stream.Context(), req.GetCaller())
	if err != nil {
		return toWire(err)
	}
	right, err := capability.Compile([]*capability.Grant{c.Grant}).Of(c.Grant.GetCapabilityId(), capability.TypeMessaging)
	if err == nil {
		err = right.SubscribeTo(req.GetSubject())
	}
	if err == nil {
		if bad := capability.ValidatePattern(req.GetSubject()); bad != nil {
			err = capability.Errorf(capability.InvalidRequest, "%w", bad)
		}
	}
	var m capability.Messaging
	if err == nil {
		m, err = capability.Find[capability.Messaging](here{h}, c)
	}
	if err != nil {
		return toWire(err)
	}
	local, _ := m.(localMessaging) // always, since the provider is here
	// If the other node receives too slowly, messages are dropped here, as they would be in the
	// guest's inbox.
	waiting := make(chan capability.Message, relayBuffer)
	sub, err := m.Subscribe(stream.Context(), req.GetSubject(), req.GetQueue(), func(m capability.Message) {
		select {
		case waiting <- m:
		default:
			h.dropped.Inc()
		}
	})
	if err != nil {
		return toWire(err)
	}
	defer func() { _ = sub.Close() }() // fails only if the connection is gone
	if err := stream.Send(&pb.SubscribeCapabilityResponse{}); err != nil {
		return err
	}
	for {
		select {
		case m := <-waiting:
			if err := stream.Send(&pb.SubscribeCapabilityResponse{Message: toMessage(m)}); err != nil {
				return err
			}
		case <-stream.Context().Done():
			return context.Cause(stream.Context())
		case <-local.life.Done(): // the other node subscribes again
			return toWire(capability.Errorf(capability.Unavailable, "the provider was changed or stopped on node %s", h.cfg.NodeName))
		}
	}
}

// relayBuffer is how many messages of one subscription can wait for another node.
const relayBuffer = 1024

func messageOf(m *pb.CapabilityMessage) capability.Message {
	return capability.Message{Subject: m.GetSubject(), Data: m.GetData(), Reply: m.GetReply()}
}

func toMessage(m capability.Message) *pb.CapabilityMessage {
	return &pb.CapabilityMessage{Subject: m.Subject, Data: m.Data, Reply: m.Reply}
}

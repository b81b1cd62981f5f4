package sim

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// client is the address of clients. Their connections are never cut.
const client = ""

// conn is a node's connection to another one.
type conn struct {
	net  *network
	here *life // nil for a client
	way  way
	id   string // of the node at the other end; "" for any
}

var _ rpc.Conn = conn{}

// dial returns the dial function for rpc.NewPeersOver.
func (n *network) dial(here *life) func(nodeID, addr string) (rpc.Conn, error) {
	return func(id, addr string) (rpc.Conn, error) { return conn{n, here, way{here.addr, addr}, id}, nil }
}

// connect returns the wire to the other node. Like TLS, it rejects another node at its address.
func (c conn) connect(ctx context.Context) (*wire, error) {
	w, err := c.net.connect(ctx, c.here, c.way)
	if err == nil && c.id != "" && c.id != w.there.node.id {
		return nil, status.Errorf(codes.Unavailable, "connect to %s: the certificate is not that of node %s", c.way.to, c.id)
	}
	return w, err
}

// about returns the instances that a message concerns. Its fate then doesn't depend on messages
// about other instances.
func about(m any) string {
	switch m := m.(type) {
	case interface{ GetInstanceIds() []string }:
		return strings.Join(m.GetInstanceIds(), " ")
	case interface{ GetRefs() []string }:
		return strings.Join(m.GetRefs(), " ")
	case interface{ GetOrders() []*pb.StartOrder }:
		return fmt.Sprint(m.GetOrders()[0].GetInstanceId(), m.GetOrders()[0].GetGeneration())
	case interface{ GetInstanceId() string }:
		return m.GetInstanceId()
	}
	return ""
}

// Close does nothing, because wires end with their nodes.
func (conn) Close() error { return nil }

func marshal(m any) ([]byte, error) {
	p, ok := m.(proto.Message)
	if !ok {
		return nil, fmt.Errorf("%T is not a protobuf message", m)
	}
	return proto.Marshal(p)
}

func unmarshal(b []byte, m any) error {
	p, ok := m.(proto.Message)
	if !ok {
		return fmt.Errorf("%T is not a protobuf message", m)
	}
	return proto.Unmarshal(b, p)
}

// serving returns the server's context for a call, with its metadata.
func serving(ctx, there context.Context) (context.Context, context.CancelFunc) {
	if md, ok := metadata.FromOutgoingContext(ctx); ok {
		there = metadata.NewIncomingContext(there, md.Copy())
	}
	return context.WithCancel(grpc.NewContextWithServerTransportStream(there, headers{}))
}

// headers drops the headers of responses. Without it, gRPC formats a long error for each call.
type headers struct{}

func (headers) Method() string               { return "" }
func (headers) SetHeader(metadata.MD) error  { return nil }
func (headers) SendHeader(metadata.MD) error { return nil }
func (headers) SetTrailer(metadata.MD) error { return nil }

// arrived starts the call's timeout on the server.
func arrived(sctx context.Context, left time.Duration, bounded bool) (context.Context, context.CancelFunc) {
	if !bounded {
		return context.WithCancel(sctx)
	}
	return context.WithTimeout(sctx, left)
}

func timeLeft(ctx context.Context) (time.Duration, bool) {
	deadline, bounded := ctx.Deadline()
	return time.Until(deadline), bounded
}

// Invoke implements rpc.Conn.
func (c conn) Invoke(ctx context.Context, method string, args, reply any, _ ...grpc.CallOption) error {
	w, err := c.connect(ctx)
	if err != nil {
		return statusOf(err)
	}
	raw, err := marshal(args)
	if err != nil {
		return err
	}
	f := c.net.fate(c.way, method+about(args))
	sctx, cancel := serving(ctx, w.there.ctx)
	left, bounded := timeLeft(ctx)
	type answer struct {
		raw []byte
		err error
	}
	answered := make(chan answer, 1)
	go func() {
		defer cancel()
		if err := w.carry(w.from, w.to, f.there); err != nil || f.losesRequest {
			w.sever()
			answered <- answer{nil, errBroken}
			return
		}
		sctx, done := arrived(sctx, left, bounded)
		defer done()
		resp, err := w.there.serve(sctx, method, raw)
		switch {
		case f.losesAnswer:
			w.sever()
		case !c.net.lives(w.there): // a dead process doesn't answer
			<-w.broken
		}
		if broken := w.carry(w.to, w.from, f.back); broken != nil {
			answered <- answer{nil, errBroken}
			return
		}
		answered <- answer{resp, err}
	}()
	select {
	case a := <-answered:
		if a.err != nil {
			return statusOf(a.err)
		}
		return unmarshal(a.raw, reply)
	case <-ctx.Done(): // the server learns of it later, if it is reachable
		go func() {
			if w.carry(w.from, w.to, f.back) != nil {
				time.AfterFunc(breaksAfter, cancel) // detected by its keepalive
				return
			}
			cancel()
		}()
		return statusOf(context.Cause(ctx))
	case <-w.broken:
		time.AfterFunc(f.back, cancel)
		return errBroken
	}
}

// NewStream implements rpc.Conn.
func (c conn) NewStream(ctx context.Context, _ *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	w, err := c.connect(ctx)
	if err != nil {
		return nil, statusOf(err)
	}
	f := c.net.fate(c.way, method)
	sctx, cancel := serving(ctx, w.there.ctx)
	left, bounded := timeLeft(ctx)
	s := &stream{
		wire: w, self: c.here, ctx: ctx,
		out: &queue{wire: w, from: w.from, to: w.to, kind: method + ">", more: make(chan struct{})},
		in:  &queue{wire: w, from: w.to, to: w.from, kind: method + "<", more: make(chan struct{})},
	}
	context.AfterFunc(ctx, func() { // the server learns of it later, if it is reachable
		if w.carry(w.from, w.to, f.back) != nil {
			time.AfterFunc(breaksAfter, cancel)
			return
		}
		cancel()
	})
	go func() {
		defer cancel()
		if w.carry(w.from, w.to, f.there) != nil {
			return
		}
		stop := make(chan struct{})
		defer close(stop)
		go func() {
			select {
			case <-w.broken:
				cancel()
			case <-stop:
			}
		}()
		sctx, done := arrived(sctx, left, bounded)
		defer done()
		err := w.there.serveStream(method, &served{stream: &stream{wire: w, self: w.there, ctx: sctx, out: s.in, in: s.out}})
		if err == nil {
			err = io.EOF
		}
		if c.net.lives(w.there) {
			s.in.end(err)
		}
	}()
	return s, nil
}

// queue is one direction of a stream. It delivers messages in order, each with a delay.
type queue struct {
	wire     *wire
	from, to string
	kind     string

	mu    sync.Mutex // guards what follows
	items []item
	last  time.Time // when the last item arrives
	ended error     // returned after the last item; io.EOF if there was no error
	more  chan struct{}
}

type item struct {
	raw     []byte
	arrives time.Time
}

func (q *queue) put(raw []byte) {
	delay := q.wire.net.delay(q.wire.net.chance(way{q.from, q.to}, q.kind))
	q.mu.Lock()
	defer q.mu.Unlock()
	q.last = later(q.last, time.Now().Add(delay))
	q.items = append(q.items, item{raw, q.last})
	q.wakeLocked()
}

func (q *queue) end(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ended == nil {
		q.ended = err
		q.wakeLocked()
	}
}

func (q *queue) wakeLocked() {
	close(q.more)
	q.more = make(chan struct{})
}

func (q *queue) take(ctx context.Context) ([]byte, error) {
	for {
		q.mu.Lock()
		more := q.more
		var first item
		has, ended := len(q.items) > 0, q.ended
		if has {
			first = q.items[0]
		}
		q.mu.Unlock()
		switch {
		case has:
			if err := q.wait(ctx, time.Until(first.arrives)); err != nil {
				return nil, err
			}
			q.mu.Lock()
			q.items = slices.Delete(q.items, 0, 1)
			q.mu.Unlock()
			return first.raw, nil
		case ended != nil:
			if err := q.wait(ctx, 100*time.Microsecond); err != nil {
				return nil, err
			}
			return nil, ended
		}
		select {
		case <-more:
		case <-q.wire.broken:
			return nil, errBroken
		case <-ctx.Done():
			return nil, statusOf(context.Cause(ctx))
		}
	}
}

// wait waits until a message has arrived.
func (q *queue) wait(ctx context.Context, delay time.Duration) error {
	timer := time.NewTimer(max(delay, 0))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-q.wire.broken:
		return errBroken
	case <-ctx.Done():
		return statusOf(context.Cause(ctx))
	}
	for {
		n := q.wire.net
		n.mu.Lock()
		open, changed := n.openLocked(q.from, q.to), n.changed
		n.mu.Unlock()
		if open {
			return nil
		}
		select {
		case <-changed:
		case <-q.wire.broken:
			return errBroken
		case <-ctx.Done():
			return statusOf(context.Cause(ctx))
		}
	}
}

// stream is one end of a stream.
type stream struct {
	wire *wire
	self *life
	ctx  context.Context //nolint:containedctx // required by the interface
	out  *queue
	in   *queue
}

func (s *stream) Context() context.Context   { return s.ctx }
func (*stream) Header() (metadata.MD, error) { return metadata.MD{}, nil }
func (*stream) Trailer() metadata.MD         { return metadata.MD{} }
func (s *stream) CloseSend() error           { s.out.end(io.EOF); return nil }
func (s *stream) RecvMsg(m any) error        { return s.receive(m) }
func (s *stream) receive(m any) error {
	raw, err := s.in.take(s.ctx)
	if err != nil {
		return err
	}
	return unmarshal(raw, m)
}

func (s *stream) SendMsg(m any) error {
	select {
	case <-s.wire.broken:
		return io.EOF // RecvMsg returns the reason
	case <-s.ctx.Done():
		return io.EOF
	default:
	}
	raw, err := marshal(m)
	if err != nil {
		return err
	}
	if s.wire.net.lives(s.self) {
		s.out.put(raw)
	}
	return nil
}

// served is the server's end of a stream.
type served struct{ *stream }

func (served) SetHeader(metadata.MD) error  { return nil }
func (served) SendHeader(metadata.MD) error { return nil }
func (served) SetTrailer(metadata.MD)       {}

func (s served) SendMsg(m any) error {
	if err := s.stream.SendMsg(m); err != nil {
		return status.Error(codes.Unavailable, "transport is closing")
	}
	return nil
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

package rpc

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/wasmatrix/wasmatrix/logging/tracing"
)

// Every call carries the trace of its context (W3C Trace Context). Servers pass the trace on even
// if they don't record spans themselves. So a trace is complete whatever the configuration of the
// nodes in between.

const (
	// userAgent and nodeAgent identify callers as a user's command or as a node.
	userAgent = "wasmatrix"
	nodeAgent = "wasmatrix-node"

	// ourPackages is the prefix of our own methods. Others, such as the health service's, are
	// called regularly by machines.
	ourPackages = "/wasmatrix."

	parentHeader = "traceparent"
)

// incomingTrace adds the caller's trace to the context, if there is one.
func incomingTrace(ctx context.Context) context.Context {
	if len(metadata.ValueFromIncomingContext(ctx, parentHeader)) == 0 {
		return ctx
	}
	md, _ := metadata.FromIncomingContext(ctx)
	return propagation.TraceContext{}.Extract(ctx, headers(md))
}

// begin starts the span of a call that this node serves. Calls from nodes without a trace, such as
// reports, get none, since no user asked for them.
func (o *observer) begin(ctx context.Context, method string) (context.Context, trace.Span) {
	ctx = incomingTrace(ctx)
	if o.tracer == nil {
		return ctx, noop.Span{}
	}
	if joins := trace.SpanContextFromContext(ctx).IsValid(); !joins &&
		(!strings.HasPrefix(method, ourPackages) || fromNode(ctx)) {
		return ctx, noop.Span{}
	}
	return tracing.Begin(ctx, o.tracer, strings.TrimPrefix(method, "/"), trace.SpanKindServer, ofCall()...)
}

func fromNode(ctx context.Context) bool {
	agents := metadata.ValueFromIncomingContext(ctx, "user-agent")
	return len(agents) > 0 && strings.HasPrefix(agents[0], nodeAgent)
}

func ofCall() []attribute.KeyValue {
	return []attribute.KeyValue{attribute.String("rpc.system", "grpc")}
}

// outgoing starts the span of an outgoing call, and adds the trace of its context to the call.
func outgoing(ctx context.Context, method string, conn *grpc.ClientConn) (context.Context, trace.Span) {
	ctx = outgoingCorrelation(ctx)
	if !trace.SpanContextFromContext(ctx).IsValid() {
		return ctx, noop.Span{}
	}
	server := strings.TrimPrefix(conn.Target(), "passthrough:///")
	ctx, span := tracing.StartCall(ctx, strings.TrimPrefix(method, "/"),
		append(ofCall(), attribute.String("server.address", server))...)
	carried := headers{}
	propagation.TraceContext{}.Inject(ctx, carried)
	for _, key := range carried.Keys() {
		ctx = metadata.AppendToOutgoingContext(ctx, key, carried.Get(key))
	}
	return ctx, span
}

// EndSpan ends a span with the result of its operation; err may be nil.
func EndSpan(span trace.Span, err error) {
	if err == nil || !span.IsRecording() {
		span.End()
		return
	}
	e := FromError(err)
	tracing.End(span, string(e.Code), e.Message)
}

func carryUnary(ctx context.Context, method string, req, resp any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker,
	opts ...grpc.CallOption) error {
	ctx, span := outgoing(ctx, method, conn)
	err := invoke(ctx, method, req, resp, conn, opts...)
	EndSpan(span, err)
	return err
}

func carryStream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	ctx, span := outgoing(ctx, method, conn)
	stream, err := open(ctx, desc, conn, method, opts...)
	if err != nil || !span.IsRecording() {
		EndSpan(span, err)
		return stream, err
	}
	var once sync.Once
	end := func(err error) { once.Do(func() { EndSpan(span, err) }) }
	// a caller that wants no more of a stream ends its context
	given := context.AfterFunc(ctx, func() { end(nil) })
	return &tracedStream{ClientStream: stream, many: desc.ServerStreams, end: func(err error) { given(); end(err) }}, nil
}

// tracedStream ends its span when the stream ends.
type tracedStream struct {
	grpc.ClientStream

	many bool // there may be several responses
	end  func(error)
}

// RecvMsg implements [grpc.ClientStream].
func (s *tracedStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	switch {
	case errors.Is(err, io.EOF):
		s.end(nil)
	case err != nil || !s.many:
		s.end(err)
	}
	return err
}

// headers adapts the headers of a call for propagators.
type headers metadata.MD

var _ propagation.TextMapCarrier = headers{}

// Get implements [propagation.TextMapCarrier].
func (h headers) Get(key string) string {
	if values := metadata.MD(h).Get(key); len(values) > 0 {
		return values[0]
	}
	return ""
}

// Set implements [propagation.TextMapCarrier].
func (h headers) Set(key, value string) { metadata.MD(h).Set(key, value) }

// Keys implements [propagation.TextMapCarrier].
func (h headers) Keys() []string {
	keys := make([]string, 0, len(h))
	for key := range h {
		keys = append(keys, key)
	}
	return keys
}

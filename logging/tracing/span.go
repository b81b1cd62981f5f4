package tracing

import (
	"context"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
)

// Scope is the instrumentation scope of all spans.
const Scope = "github.com/wasmatrix/wasmatrix"

// Attributes of spans. NodeName is an attribute of the resource, which all spans of a node share.
const (
	NodeName     = attribute.Key("wasmatrix.node.name")
	InstanceID   = attribute.Key("wasmatrix.instance.id")
	InstanceName = attribute.Key("wasmatrix.instance.name")
	ModuleHash   = attribute.Key("wasmatrix.module.hash")
	PlacedOn     = attribute.Key("wasmatrix.placed_on")
	CapabilityID = attribute.Key("wasmatrix.capability.id")
	Correlation  = attribute.Key("wasmatrix.correlation_id")
	// ErrorCode is the error code of a request, or the status of a capability call.
	ErrorCode = attribute.Key("error.type")
)

// Start begins a child of the span in ctx, if that one is being recorded. Otherwise it does
// nothing. The caller must end the span with [End].
func Start(ctx context.Context, name string, attrs ...attribute.KeyValue) (context.Context, trace.Span) {
	return start(ctx, name, trace.SpanKindInternal, attrs)
}

// StartCall is like [Start], for a call to another process.
func StartCall(ctx context.Context, name string, attrs ...attribute.KeyValue) (context.Context, trace.Span) {
	return start(ctx, name, trace.SpanKindClient, attrs)
}

func start(ctx context.Context, name string, kind trace.SpanKind, attrs []attribute.KeyValue) (context.Context, trace.Span) {
	above := trace.SpanFromContext(ctx)
	if !above.IsRecording() {
		return ctx, noop.Span{}
	}
	return above.TracerProvider().Tracer(Scope).Start(ctx, name, trace.WithSpanKind(kind), trace.WithAttributes(attrs...))
}

// Begin begins the span of a request: a child of the span in ctx, or else the root of a new trace.
// If the tracer is nil, Begin does nothing.
func Begin(ctx context.Context, tracer trace.Tracer, name string, kind trace.SpanKind, attrs ...attribute.KeyValue) (
	context.Context, trace.Span,
) {
	if tracer == nil {
		return ctx, noop.Span{}
	}
	if id := CorrelationID(ctx); id != "" {
		attrs = append(attrs, Correlation.String(id))
	}
	return tracer.Start(ctx, name, trace.WithSpanKind(kind), trace.WithAttributes(attrs...))
}

// End ends a span. If code isn't empty, the span is marked as failed with that code and message.
func End(span trace.Span, code, words string) {
	if code != "" {
		fail(span, code, words)
	}
	span.End()
}

// Fail marks the span in ctx as failed.
func Fail(ctx context.Context, code, words string) { fail(trace.SpanFromContext(ctx), code, words) }

func fail(span trace.Span, code, words string) {
	if span.IsRecording() {
		span.SetStatus(codes.Error, strings.ToValidUTF8(words, "\uFFFD")) // OTLP requires UTF-8, but guests may send anything
		span.SetAttributes(ErrorCode.String(code))
	}
}

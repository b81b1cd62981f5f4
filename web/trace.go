package web

import (
	"context"
	"net/http"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/wasmatrix/wasmatrix/logging/tracing"
)

// traced continues the caller's trace and starts a span for API requests and the overview. Health
// checks and scrapes get no span.
func (s *Server) traced(ctx context.Context, r *http.Request) (context.Context, trace.Span) {
	ctx = propagation.TraceContext{}.Extract(ctx, propagation.HeaderCarrier(r.Header))
	if r.URL.Path != "/" && !strings.HasPrefix(r.URL.Path, "/v1/") {
		return ctx, noop.Span{}
	}
	return tracing.Begin(ctx, s.cfg.Tracer, r.Method, trace.SpanKindServer, attribute.String("http.request.method", r.Method))
}

// served ends the span of a request and names it after the route.
func served(span trace.Span, r *http.Request) {
	if span.IsRecording() && r.Pattern != "" {
		span.SetName(r.Method + " " + strings.TrimSuffix(r.Pattern, "{$}"))
		span.SetAttributes(attribute.String("http.route", r.Pattern))
	}
	span.End()
}

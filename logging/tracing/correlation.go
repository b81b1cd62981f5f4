package tracing

import (
	"context"

	"github.com/google/uuid"
	"go.opentelemetry.io/otel/trace"
)

const (
	// CorrelationHeader is the gRPC and HTTP header that carries the correlation id, in both
	// directions.
	CorrelationHeader = "x-correlation-id"
	// CorrelationKey is the key of the id in log lines, and in the details of errors and events.
	CorrelationKey = "correlation_id"

	// maxCorrelation limits the length of ids from clients, since every log line of a request has
	// its id.
	maxCorrelation = 128
)

type correlationID struct{}

// WithCorrelationID returns a copy of ctx with the correlation id of a request.
func WithCorrelationID(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, correlationID{}, id)
}

// CorrelationID returns the correlation id in ctx, or "".
func CorrelationID(ctx context.Context) string {
	id, _ := ctx.Value(correlationID{}).(string)
	return id
}

// NewCorrelationID returns a new unique id.
func NewCorrelationID() string { return uuid.NewString() }

// FitCorrelationID reports whether an id from a client is valid: 1 to 128 printable ASCII
// characters, without spaces.
func FitCorrelationID(id string) bool {
	if id == "" || len(id) > maxCorrelation {
		return false
	}
	for i := range len(id) {
		if id[i] <= ' ' || id[i] > '~' {
			return false
		}
	}
	return true
}

// Details adds the correlation id in ctx, if any, to the details of an event or error. The details
// may be nil.
func Details(ctx context.Context, details map[string]string) map[string]string {
	id := CorrelationID(ctx)
	if id == "" {
		return details
	}
	if details == nil {
		details = make(map[string]string, 1)
	}
	details[CorrelationKey] = id
	return details
}

// Follow returns a copy of life with the correlation id and span of a request. Use it for work that
// outlives the request that caused it.
func Follow(life, request context.Context) context.Context {
	if id := CorrelationID(request); id != "" {
		life = WithCorrelationID(life, id)
	}
	if s := trace.SpanFromContext(request); s.SpanContext().IsValid() {
		life = trace.ContextWithSpan(life, s)
	}
	return life
}

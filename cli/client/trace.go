package client

import (
	"context"
	"os"
	"time"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	"github.com/wasmatrix/wasmatrix/logging/tracing/otlp"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// tracesTimeout bounds how long a finished command waits for the collector to accept its spans.
const tracesTimeout = time.Second

// traced runs a command in its own span if the environment enables tracing. As OpenTelemetry
// specifies, TRACEPARENT and TRACESTATE name the caller's trace.
func (c *Client) traced(ctx context.Context, do func(context.Context) error) error {
	ctx = propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{
		"traceparent": os.Getenv("TRACEPARENT"), "tracestate": os.Getenv("TRACESTATE"),
	})
	traces, err := otlp.Open(ctx, otlp.Config{Version: c.App.Version, Report: func(err error) {
		if err != nil {
			c.IO.Note("can't send spans to the collector: %s", err)
		}
	}})
	if err != nil {
		c.IO.Note("tracing is off: %s", err)
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tracesTimeout)
		defer cancel()
		if err := traces.Close(ctx); err != nil {
			c.IO.Note("tracing is off: %s", err)
		}
	}()
	ctx, span := tracing.Begin(ctx, traces.Tracer(), usage.CommandName(c.Context), trace.SpanKindInternal)
	err = do(ctx)
	rpc.EndSpan(span, err)
	return err
}

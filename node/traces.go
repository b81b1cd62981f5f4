package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/wasmatrix/wasmatrix/logging/tracing/otlp"
)

// tracesTimeout limits how long a node that stops waits for the collector to accept the last spans.
const tracesTimeout = 2 * time.Second

// openTraces returns the exporter that sends the node's spans to a collector, or nil without
// tracing. Configuration errors are only logged, since a node works without tracing.
func openTraces(ctx context.Context, cfg Config, id string) *otlp.Provider {
	traces, err := otlp.Open(ctx, otlp.Config{
		Version: cfg.Version, NodeID: id, NodeName: cfg.NodeName,
		Report: func(err error) {
			if err != nil {
				cfg.Log.WarnContext(ctx, "could not send spans to the collector; they are lost", "err", err)
				return
			}
			cfg.Log.InfoContext(ctx, "the collector accepts spans again")
		},
	})
	if err != nil {
		cfg.Log.WarnContext(ctx, "tracing is off, because the OTEL_ environment variables are invalid", "err", err)
	}
	return traces
}

func closeTraces(log *slog.Logger, traces *otlp.Provider) {
	ctx, cancel := context.WithTimeout(context.Background(), tracesTimeout)
	defer cancel()
	if err := traces.Close(ctx); err != nil {
		log.WarnContext(ctx, "could not send the last spans to the collector", "err", err)
	}
}

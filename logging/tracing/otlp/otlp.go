package otlp

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/wasmatrix/wasmatrix/logging/tracing"
)

// The environment variables that this package reads itself.
const (
	envDisabled       = "OTEL_SDK_DISABLED"
	envExporter       = "OTEL_TRACES_EXPORTER"
	envEndpoint       = "OTEL_EXPORTER_OTLP_ENDPOINT"
	envTracesEndpoint = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"
	envProtocol       = "OTEL_EXPORTER_OTLP_PROTOCOL"
	envTracesProtocol = "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"
	envQueue          = "OTEL_BSP_MAX_QUEUE_SIZE"
)

// queue is the default number of spans that may wait for export; more are dropped. A request that
// starts 1,000 instances creates about 4,000 spans at once. A full queue takes about 10 MB.
const queue = 8192

// Config describes the process that creates the spans.
type Config struct {
	// Version is the version of the program.
	Version string
	// NodeID and NodeName identify the node; both are empty for commands.
	NodeID, NodeName string
	// Report is called with an error when the export begins to fail, and with nil when it works
	// again. The spans in between are lost.
	Report func(err error)
}

// Provider creates tracers and exports their spans to the collector. A nil Provider does nothing.
type Provider struct{ sdk *sdktrace.TracerProvider }

// Open returns a provider that is configured by the environment, or nil if tracing is off.
func Open(ctx context.Context, cfg Config) (*Provider, error) {
	wanted, err := isWanted()
	if !wanted || err != nil {
		return nil, err
	}
	exporter, err := newExporter(ctx, cfg.NodeID != "")
	if err != nil {
		return nil, err
	}
	from, err := source(ctx, cfg)
	if err != nil {
		return nil, err
	}
	var options []sdktrace.BatchSpanProcessorOption
	if os.Getenv(envQueue) == "" {
		options = append(options, sdktrace.WithMaxQueueSize(queue))
	}
	return &Provider{sdktrace.NewTracerProvider(
		sdktrace.WithResource(from),
		sdktrace.WithBatcher(&reporting{SpanExporter: exporter, report: cfg.Report}, options...),
	)}, nil
}

// Tracer returns a tracer, or nil if tracing is off.
func (p *Provider) Tracer() trace.Tracer {
	if p == nil {
		return nil
	}
	return p.sdk.Tracer(tracing.Scope)
}

// Close exports the remaining spans. It gives up when ctx ends.
func (p *Provider) Close(ctx context.Context) error {
	if p == nil {
		return nil
	}
	if err := p.sdk.Shutdown(ctx); err != nil {
		return fmt.Errorf("export the last spans to the collector: %w", err)
	}
	return nil
}

// isWanted reports whether the environment turns tracing on, with an exporter or the address of a
// collector.
func isWanted() (bool, error) {
	if strings.EqualFold(os.Getenv(envDisabled), "true") {
		return false, nil
	}
	switch name := os.Getenv(envExporter); name {
	case "otlp":
		return true, nil
	case "none":
		return false, nil
	case "":
		return os.Getenv(envEndpoint) != "" || os.Getenv(envTracesEndpoint) != "", nil
	default:
		return false, fmt.Errorf("%s=%q: must be otlp or none", envExporter, name)
	}
}

// newExporter returns an exporter. It connects to the collector when the first spans are exported.
// A command makes no retries over HTTP: it would exit late, and without the cause.
func newExporter(ctx context.Context, retries bool) (sdktrace.SpanExporter, error) {
	name, protocol := envTracesProtocol, os.Getenv(envTracesProtocol)
	if protocol == "" {
		name, protocol = envProtocol, os.Getenv(envProtocol)
	}
	switch protocol {
	case "grpc":
		return otlptracegrpc.New(ctx)
	case "", "http/protobuf", "http/json": // the OpenTelemetry specification recommends HTTP as the default
		if retries {
			return otlptracehttp.New(ctx)
		}
		return otlptracehttp.New(ctx, otlptracehttp.WithRetry(otlptracehttp.RetryConfig{Enabled: false}))
	default:
		return nil, fmt.Errorf("%s=%q: must be grpc, http/protobuf or http/json", name, protocol)
	}
}

// source returns the resource that describes this process. OTEL_SERVICE_NAME and
// OTEL_RESOURCE_ATTRIBUTES override the attributes set here.
func source(ctx context.Context, cfg Config) (*resource.Resource, error) {
	attrs := []attribute.KeyValue{attribute.String("service.name", "wasmatrix"), attribute.String("service.version", cfg.Version)}
	if cfg.NodeID != "" {
		attrs = append(attrs, attribute.String("service.instance.id", cfg.NodeID), tracing.NodeName.String(cfg.NodeName))
	}
	r, err := resource.New(ctx,
		resource.WithAttributes(attrs...), resource.WithTelemetrySDK(), resource.WithHost(), resource.WithFromEnv())
	if err != nil {
		return nil, fmt.Errorf("describe this process (OTEL_RESOURCE_ATTRIBUTES must look like key=value,key=value): %w", err)
	}
	return r, nil
}

// reporting wraps an exporter. It reports when the export begins to fail and when it works again,
// but not every failure.
type reporting struct {
	sdktrace.SpanExporter

	report  func(error)
	failing atomic.Bool
}

// ExportSpans implements [sdktrace.SpanExporter].
func (r *reporting) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	err := r.SpanExporter.ExportSpans(ctx, spans)
	if failing := err != nil; r.failing.Swap(failing) != failing && r.report != nil {
		r.report(err)
	}
	return nil // already reported; the SDK would pass the error to its global handler
}

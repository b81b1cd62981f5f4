// Package otlp exports spans to an OpenTelemetry collector. The standard OTEL_* environment
// variables configure it.
//
// Without these variables there is no provider, no connection and no goroutine. The package itself
// reads only a few of them; OpenTelemetry's SDK reads the others, such as those for TLS, queueing
// and sampling.
//
// The SDK has one global that can't be avoided: it reports invalid values of variables to a
// process-wide error handler, which writes to stderr.
package otlp

// Package tracing follows a request through all packages, and from node to node.
//
// Every request has a correlation id, set by the caller or generated on arrival. If tracing is on,
// it also has a span of a W3C trace. Both travel in the context. [LogHandler] adds them to log
// lines, [Details] adds the correlation id to events and errors, and [Start] begins a child span.
// Work that outlives the request keeps the ids with [Follow].
//
// There is no global state. Only the code that begins traces has a tracer, from package otlp. All
// other code uses the span in its context, which knows its own provider. Without tracing, [Start]
// costs one context lookup.
package tracing

package agent

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact/vitals"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// denialsEvery is the minimum interval between events about denials of one capability to one
// instance. Otherwise a guest that retries in a loop would push out all other events.
const denialsEvery = 10 * time.Second

// calls observes the capability calls of all guests.
type calls struct {
	record   func(*pb.Event)
	find     func(id string) *instance // returns a live instance, or nil
	tracer   trace.Tracer              // nil if calls are not traced
	latency  *prometheus.HistogramVec
	denials  *prometheus.CounterVec
	dropped  prometheus.Counter
	counts   vitals.Calls
	observed sync.Map // callKey to prometheus.Observer; a lookup by labels costs more than a call

	mu     sync.Mutex // guards denied
	denied map[string]map[string]*denial
}

type callKey struct {
	providerType, operation string
	status                  capability.Status
}

// denial tracks the events about denials of one capability to one instance.
type denial struct {
	told  time.Time // when the last event was recorded
	since int       // denials since then
}

var _ capability.Observer = (*calls)(nil)

func newCalls(a *Agent) *calls {
	c := &calls{
		record: a.RecordEvent,
		find:   a.find,
		tracer: a.cfg.Tracer,
		denied: map[string]map[string]*denial{},
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "wasmatrix_capability_invocation_latency_seconds",
			Help: "Duration of capability calls of guests, including permission checks.",
			// From a read of a map in memory to a request that times out.
			Buckets: prometheus.ExponentialBucketsRange(0.000001, 10, 15),
		}, []string{"provider_type", "operation", "status"}),
		denials: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "wasmatrix_capability_denied_total",
			Help: "Capability calls of guests that were denied for lack of permission.",
		}, []string{"operation"}),
		dropped: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "wasmatrix_capability_messages_dropped_total",
			Help: "Messages dropped because a guest received them too slowly.",
		}),
	}
	for kind, operations := range capability.Operations() { // metrics exist before the first call
		for _, operation := range operations {
			c.latency.WithLabelValues(kind, operation, capability.OK.String())
			c.denials.WithLabelValues(operation)
		}
	}
	return c
}

// of returns the observer for the calls of one instance.
func (c *calls) of(i *instance) capability.Observer {
	if c.tracer == nil {
		return c
	}
	return &tracedCalls{c, trace.LinkFromContext(i.order.cause), []attribute.KeyValue{
		tracing.InstanceID.String(i.id), tracing.InstanceName.String(i.rec.Load().GetSpec().GetName()),
	}}
}

// tracedCalls observes the calls of one instance and traces them. Each call has a trace of its own,
// linked to the instance's start, because an instance may make calls for years.
type tracedCalls struct {
	*calls

	start trace.Link
	who   []attribute.KeyValue
}

var _ capability.Observer = (*tracedCalls)(nil)

// Calling implements [capability.Observer].
func (c *tracedCalls) Calling(ctx context.Context, providerType, operation string) context.Context {
	options := []trace.SpanStartOption{trace.WithAttributes(c.who...)}
	if c.start.SpanContext.IsValid() {
		options = append(options, trace.WithLinks(c.start))
	}
	ctx, _ = c.tracer.Start(ctx, providerType+" "+operation, options...) // ended by Called
	return ctx
}

// Called implements [capability.Observer].
func (c *tracedCalls) Called(
	ctx context.Context, providerType, capabilityID, operation string, status capability.Status, took time.Duration,
) {
	c.calls.Called(ctx, providerType, capabilityID, operation, status, took)
	span := trace.SpanFromContext(ctx)
	if span.IsRecording() && capabilityID != "" { // some calls have none
		span.SetAttributes(tracing.CapabilityID.String(clip(capabilityID)))
	}
	if status != capability.OK {
		tracing.Fail(ctx, status.String(), "")
	}
	span.End()
}

// Calling implements [capability.Observer].
func (c *calls) Calling(ctx context.Context, _, _ string) context.Context { return ctx }

// Called implements [capability.Observer].
func (c *calls) Called(
	_ context.Context, providerType, capabilityID, operation string, status capability.Status, took time.Duration,
) {
	if reached(providerType, operation, status) {
		c.counts.Add(capabilityID, took, failed(status))
	}
	key := callKey{providerType, operation, status}
	o, ok := c.observed.Load(key)
	if !ok {
		o, _ = c.observed.LoadOrStore(key, c.latency.WithLabelValues(providerType, operation, status.String()))
	}
	o.(prometheus.Observer).Observe(took.Seconds())
}

// reached reports whether a call was passed on to a provider. Denied and invalid calls are not, nor
// are those that only wait for a message.
func reached(providerType, operation string, status capability.Status) bool {
	switch status {
	case capability.InvalidRequest, capability.UnknownGrant, capability.PermissionDenied:
		return false
	}
	return capability.CallsProvider(providerType, operation)
}

// failed reports whether the provider did not serve the call.
func failed(status capability.Status) bool {
	return status == capability.Unavailable || status == capability.Timeout || status == capability.Internal
}

// Dropped implements [capability.Observer].
func (c *calls) Dropped(capability.Caller) { c.dropped.Inc() }

// Denied implements [capability.Observer].
func (c *calls) Denied(who capability.Caller, capabilityID, operation string, err *capability.Error) {
	c.denials.WithLabelValues(operation).Inc()
	details := map[string]string{"capability_id": clip(capabilityID), "operation": operation, "error": clip(err.Message)}
	c.mu.Lock()
	of := c.denied[who.InstanceID]
	if of == nil {
		of = map[string]*denial{}
		c.denied[who.InstanceID] = of
	}
	d := of[capabilityID]
	if d == nil {
		if len(of) >= capability.MaxGrants { // a guest may make up any number of IDs
			clear(of)
		}
		d = &denial{}
		of[capabilityID] = d
	}
	if time.Since(d.told) < denialsEvery {
		d.since++
		c.mu.Unlock()
		return
	}
	if d.since > 0 {
		details["not_told"] = strconv.Itoa(d.since)
	}
	d.told, d.since = time.Now(), 0
	c.mu.Unlock()
	if i := c.find(who.InstanceID); i != nil {
		details["error"] = i.shown(err.Message)
		if i.out.attached != nil { // the message may quote an argument
			i.out.remark("%s", err.Message)
			details["error"] = "only the caller of `wasmatrix exec` was told why"
		}
	}
	c.record(&pb.Event{Type: eventDenied, InstanceId: who.InstanceID, Name: who.Name, Details: details})
}

// Failed implements [capability.Observer]. Most guests only get to know that a request failed, so
// the reason is in their log.
func (c *calls) Failed(who capability.Caller, capabilityID string, r *capability.HTTPRequest, err *capability.Error) {
	i := c.find(who.InstanceID)
	if i == nil {
		return
	}
	hint := ""
	if u, invalid := url.Parse(r.URL); err.Status == capability.UnknownGrant && invalid == nil {
		hint = fmt.Sprintf(
			"; allow it with: wasmatrix capability grant %s %s=http:request,http:domain:%s", who.Name, clip(capabilityID), u.Host,
		)
	}
	what := r.String()
	if i.out.mask.Load().hide(r.URL) != r.URL { // the shortened URL would not be recognized
		what = r.Method + " " + masked
	}
	i.out.remark("outgoing request failed: %s: %s%s", what, i.shown(err.Message), hint)
}

// forget drops the denials of an instance whose run has ended.
func (c *calls) forget(instanceID string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.denied, instanceID)
}

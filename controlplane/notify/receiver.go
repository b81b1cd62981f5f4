package notify

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// logEvery is how often repeated failures and dropped events are logged.
const logEvery = time.Minute

// errRefused means that retrying the event is useless.
var errRefused = errors.New("refused")

// delivery is an event to deliver.
type delivery struct {
	kind string // the event's type
	body []byte // a CloudEvent
}

// receiver gets events in order, one at a time.
type receiver struct {
	name     string // for display, without secrets
	key      string // identifies the receiver on all nodes without revealing its address
	pace     pace
	log      *slog.Logger
	progress *progress
	deliver  func(context.Context, delivery) error // makes one attempt

	delivered, dropped, failed prometheus.Counter
	// time of the event that is being delivered, or nil
	delivering atomic.Pointer[time.Time]

	// What was logged, to avoid flooding the log.
	failing                      bool
	loggedFailure, loggedDropped time.Time
	unlogged                     int // dropped events that were not logged yet
}

func newReceiver(cfg Config, name, key string, c *counts) *receiver {
	return &receiver{
		name: name, key: key, pace: cfg.pace, log: cfg.Log.With("receiver", name), progress: newProgress(),
		delivered: c.delivered.WithLabelValues(name), dropped: c.dropped.WithLabelValues(name),
		failed: c.failed.WithLabelValues(name),
	}
}

// run delivers all events after the receiver's position until ctx ends.
func (r *receiver) run(ctx context.Context, clusterID string, events *view.EventLog) {
	defer r.delivering.Store(nil)
	for position := 0; ; {
		next := events.Read(position)
		if next.Missed > 0 {
			r.drop(next.Missed, errors.New("the receiver is too slow, and the events were no longer kept"))
		}
		position = next.Position
		if next.Event == nil {
			r.delivering.Store(nil)
			select {
			case <-next.More:
				continue
			case <-ctx.Done():
				return
			}
		}
		due := r.progress.due(next.Event)
		if due && !r.tell(ctx, clusterID, next.Event) {
			return
		}
		r.progress.pass(next.Event, due, time.Now())
	}
}

// tell delivers one event or gives it up. It returns false if ctx ended first.
func (r *receiver) tell(ctx context.Context, clusterID string, e *pb.Event) bool {
	at := e.GetTime().AsTime()
	r.delivering.Store(&at)
	body, err := encode(clusterID, e)
	if err != nil {
		r.drop(1, err)
		return true
	}
	switch err := r.deliverPatiently(ctx, delivery{e.GetType(), body}); {
	case err == nil:
		r.delivered.Inc()
		r.logRecovery(at)
	case ctx.Err() != nil:
		return false
	default:
		r.drop(1, err)
	}
	return true
}

// deliverPatiently repeats a delivery until it succeeds, is refused, or has taken too long.
func (r *receiver) deliverPatiently(ctx context.Context, d delivery) error {
	wait, began := retry.Backoff{First: r.pace.again, Most: r.pace.againAtMost, Jitter: 0.5}, time.Now()
	for {
		err := r.deliver(ctx, d)
		if err == nil || ctx.Err() != nil {
			return err
		}
		r.failed.Inc()
		delay := wait.NextAfter(err)
		if errors.Is(err, errRefused) || time.Since(began)+delay > r.pace.giveUp {
			return err
		}
		r.logFailure(err, delay)
		if !retry.Pause(ctx, delay) {
			return err
		}
	}
}

func (r *receiver) logFailure(err error, after time.Duration) {
	if time.Since(r.loggedFailure) >= logEvery {
		r.failing, r.loggedFailure = true, time.Now()
		r.log.Warn("could not deliver an event; retrying", "retry_in", after.Round(time.Millisecond), "err", err)
	}
}

func (r *receiver) logRecovery(happened time.Time) {
	if r.failing {
		r.failing = false
		r.log.Info("the receiver accepts events again", "duration", time.Since(happened).Round(time.Millisecond),
			"dropped", r.unlogged)
		r.unlogged = 0
	}
}

// drop counts events that the receiver will never get.
func (r *receiver) drop(n int, why error) {
	r.dropped.Add(float64(n))
	if r.unlogged += n; time.Since(r.loggedDropped) >= logEvery {
		r.log.Warn("events were dropped; the receiver will not get them", "dropped", r.unlogged, "err", why)
		r.unlogged, r.loggedDropped = 0, time.Now()
	}
}

// counts holds the metrics of all receivers.
type counts struct{ delivered, dropped, failed *prometheus.CounterVec }

func newCounts() *counts {
	vec := func(name, help string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"to"})
	}
	return &counts{
		delivered: vec("wasmatrix_events_delivered_total", "Events delivered to the receiver."),
		dropped: vec("wasmatrix_events_dropped_total",
			"Events that were not delivered, because the receiver rejected them, failed for too long or was too slow."),
		failed: vec("wasmatrix_event_delivery_failures_total", "Failed attempts to deliver an event. Most are retried."),
	}
}

// delays exports how far behind receivers are.
type delays struct {
	desc      *prometheus.Desc
	receivers []*receiver
}

var _ prometheus.Collector = delays{}

// Describe implements [prometheus.Collector].
func (d delays) Describe(ch chan<- *prometheus.Desc) { ch <- d.desc }

// Collect implements [prometheus.Collector].
func (d delays) Collect(ch chan<- prometheus.Metric) {
	for _, r := range d.receivers {
		late := 0.0
		if at := r.delivering.Load(); at != nil {
			late = max(0, time.Since(*at).Seconds()) // clocks differ
		}
		ch <- prometheus.MustNewConstMetric(d.desc, prometheus.GaugeValue, late, r.name)
	}
}

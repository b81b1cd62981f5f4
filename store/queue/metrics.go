package queue

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// countEvery is how often the leader lists the queues for its metrics, as a scrape must not read
	// the disk. It stops when there has been no scrape for countFor.
	countEvery = 5 * time.Second
	countFor   = 10 * time.Minute
)

var (
	jobsMetric = prometheus.NewDesc("wasmatrix_queue_jobs",
		"Jobs in a queue, by state. The leader of the databases counts them every 5 seconds.", []string{"queue", "state"}, nil)
	lagMetric = prometheus.NewDesc("wasmatrix_queue_lag_seconds",
		"Time that the next job of a queue has been waiting since it became due.", []string{"queue"}, nil)
	sizeMetric = prometheus.NewDesc("wasmatrix_queue_size_bytes",
		"Size of the jobs in a queue, as counted against its quota.", []string{"queue"}, nil)
)

// counted holds the queues for the metrics.
type counted struct {
	mu      sync.Mutex // guards the fields below
	queues  []*pb.Queue
	scraped time.Time // zero unless keepCounting runs
}

// Describe implements [prometheus.Collector].
func (*Queues) Describe(to chan<- *prometheus.Desc) {
	to <- jobsMetric
	to <- lagMetric
	to <- sizeMetric
}

// Collect implements [prometheus.Collector].
func (qs *Queues) Collect(to chan<- prometheus.Metric) {
	c := &qs.counted
	c.mu.Lock()
	all, first := c.queues, c.scraped.IsZero()
	c.scraped = time.Now()
	c.mu.Unlock()
	if first {
		qs.mu.Lock()
		if qs.life.Err() == nil {
			qs.work.Go(qs.keepCounting)
		}
		qs.mu.Unlock()
	}
	for _, q := range all {
		for state, n := range map[string]uint64{
			"waiting": q.GetWaiting(), "running": q.GetRunning(), "held": q.GetHeld(), "dead": q.GetDead(),
		} {
			to <- prometheus.MustNewConstMetric(jobsMetric, prometheus.GaugeValue, float64(n), q.GetName(), state)
		}
		to <- prometheus.MustNewConstMetric(lagMetric, prometheus.GaugeValue, q.GetLag().AsDuration().Seconds(), q.GetName())
		to <- prometheus.MustNewConstMetric(sizeMetric, prometheus.GaugeValue, float64(q.GetSizeBytes()), q.GetName())
	}
}

func (qs *Queues) keepCounting() {
	for c := &qs.counted; ; {
		ctx, cancel := context.WithTimeout(qs.life, time.Minute)
		all, _ := qs.List(ctx) // followers report none, and the databases have metrics for their failures
		cancel()
		c.mu.Lock()
		unwanted := time.Since(c.scraped) > countFor
		if c.queues = all; unwanted {
			c.queues, c.scraped = nil, time.Time{}
		}
		c.mu.Unlock()
		if unwanted {
			return
		}
		if !retry.Pause(qs.life, countEvery) {
			return
		}
	}
}

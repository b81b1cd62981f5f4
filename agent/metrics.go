package agent

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/fact/vitals"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// metrics holds the agent's counters and histograms. Gauges are read from memory when scraped. They
// never touch the disk, so a hanging disk can't block /metrics.
type metrics struct {
	restarts                           prometheus.Counter
	fetch, compile, instantiate, total prometheus.Observer
	startFailures                      *prometheus.CounterVec // by error code

	succeededRuns, failedRuns, skippedRuns prometheus.Counter // of schedules

	jobs, messages *prometheus.CounterVec // guests of workers, by result

	fetched, fetchFailed, fetchedBytes prometheus.Counter
	deletedModules, damagedModules     prometheus.Counter

	broken, reports, reportBytes, fullReports prometheus.Counter
	witness                                   prometheus.Observer
	unwitnessed                               prometheus.Counter

	all []prometheus.Collector // of the fields above
}

func newMetrics() *metrics {
	var all []prometheus.Collector
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		all = append(all, c)
		return c
	}
	start := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "wasmatrix_instance_start_seconds",
		Help: "Duration of instance starts by phase. The phase total lasts from the request until the instance runs.",
		// From a small guest that is compiled already to a large module over a slow network.
		Buckets: prometheus.ExponentialBucketsRange(0.0001, 30, 16),
	}, []string{"phase"})
	failures := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "wasmatrix_instance_start_failures_total",
		Help: "Failed requests to start an instance on this node, by error code.",
	}, []string{"code"})
	for _, code := range []rpc.Code{rpc.InvalidRequest, rpc.ModuleNotFound, rpc.ResourceExhausted, rpc.Timeout,
		rpc.CommunicationFailure, rpc.Internal} {
		failures.WithLabelValues(string(code))
	}
	fetches := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "wasmatrix_module_fetches_total",
		Help: "Modules fetched from other nodes, by result.",
	}, []string{"result"})
	runs := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "wasmatrix_instance_scheduled_run_total",
		Help: "Runs that were due by their schedule on this node, by result.",
	}, []string{"result"})
	byResult := func(name, help string, results ...string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"result"})
		for _, result := range results {
			c.WithLabelValues(result)
		}
		all = append(all, c)
		return c
	}
	witness := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "wasmatrix_witness_wait_seconds",
		Help: "Time that requests waited until a majority of voters knew their result.",
		// From voters that already know to one behind a slow network.
		Buckets: prometheus.ExponentialBucketsRange(0.0001, 10, 14),
	})
	all = append(all, start, failures, runs, fetches, witness)
	m := &metrics{
		restarts: counter("wasmatrix_instance_restart_total",
			"Restarts of instances on this node, by their restart policy or after a restart of the node."),
		jobs: byResult("wasmatrix_instance_job_total", "Attempts of jobs that have ended on this node, by result.",
			"succeeded", "failed", "dead", "interrupted"),
		messages: byResult("wasmatrix_instance_message_total", "Guests for --on-message that have ended on this node, by result.",
			"succeeded", "failed"),
		fetch:         start.WithLabelValues("fetch"),
		compile:       start.WithLabelValues("compile"),
		instantiate:   start.WithLabelValues("instantiate"),
		total:         start.WithLabelValues("total"),
		startFailures: failures,
		succeededRuns: runs.WithLabelValues("succeeded"),
		failedRuns:    runs.WithLabelValues("failed"),
		skippedRuns:   runs.WithLabelValues("skipped"),
		fetched:       fetches.WithLabelValues("ok"),
		fetchFailed:   fetches.WithLabelValues("failed"),
		fetchedBytes: counter("wasmatrix_module_fetched_bytes_total",
			"Bytes of modules fetched from other nodes, including failed transfers."),
		deletedModules: counter("wasmatrix_module_deletions_total",
			"Modules deleted from this node, because nothing used them or on request."),
		damagedModules: counter("wasmatrix_module_damaged_total", "Modules on disk whose content didn't match their hash."),
		broken:         counter("wasmatrix_report_stream_breaks_total", "Report streams to voters that broke or could not be opened."),
		reports:        counter("wasmatrix_report_messages_total", "Reports sent to voters, including heartbeats."),
		reportBytes:    counter("wasmatrix_report_bytes_total", "Bytes of reports sent to voters."),
		fullReports: counter("wasmatrix_report_full_total",
			"Full reports sent to voters that were too far behind for an incremental one."),
		witness: witness,
		unwitnessed: counter("wasmatrix_witness_failures_total",
			"Requests that were carried out but not acknowledged, because too few voters confirmed them in time."),
	}
	m.all = all
	return m
}

// register registers the metrics, and the gauges that read the agent's state. reg may be nil.
func (m *metrics) register(reg prometheus.Registerer, a *Agent) error {
	if reg == nil {
		return nil
	}
	calls := a.guests.calls
	all := append([]prometheus.Collector{calls.latency, calls.denials, calls.dropped}, m.all...)
	gauge := func(name, help string, read func() float64) {
		all = append(all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, read))
	}
	gauge("wasmatrix_node_agent_health", "1 if the agent works and its journal is writable, otherwise 0.", func() float64 {
		if a.healthy.Load() && a.recorder.writable() {
			return 1
		}
		return 0
	})
	gauge("wasmatrix_instances_limit",
		"Maximum number of live instances on this node.", func() float64 { return float64(a.limits().Instances) })
	gauge("wasmatrix_memory_committed_bytes",
		"Memory that is reserved or planned for the live instances on this node.",
		func() float64 { return float64(a.plannedMemory()) })
	gauge("wasmatrix_memory_limit_bytes",
		"Maximum memory for the instances on this node, or 0 for no limit.", func() float64 {
			return float64(
				a.limits().Memory)
		})
	gauge("wasmatrix_cpu_committed_cores",
		"CPU cores reserved for the live instances of this node.", func() float64 { return float64(a.facts.load().cpu) / 1000 })
	gauge("wasmatrix_cpu_limit_cores",
		"Maximum number of CPU cores that instances can reserve on this node, or 0 for no limit.",
		func() float64 { return float64(a.limits().CPU) / 1000 })
	store := a.modules.store
	gauge("wasmatrix_module_store_modules", "Modules on disk.", func() float64 { return float64(store.Usage().Modules) })
	gauge("wasmatrix_module_store_bytes", "Size of the modules on disk.", func() float64 { return float64(store.Usage().Bytes) })
	all = append(all, newStatusCollector(a.facts), reportCollector{a.reports}, callCollector{&calls.counts},
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "wasmatrix_instance_crash_total",
			Help: "Guests on this node that ended with a trap or a non-zero exit code, or reached a limit.",
		}, func() float64 { return float64(a.guests.counts.crashes.Load()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "wasmatrix_events_total", Help: "Events that occurred on this node.",
		}, func() float64 { recorded, _ := a.facts.eventCounts(); return float64(recorded) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "wasmatrix_event_gaps_total", Help: "Times that a voter was too far behind to receive all events from this node.",
		}, func() float64 { _, gaps := a.facts.eventCounts(); return float64(gaps) }))
	for _, c := range all {
		if err := reg.Register(c); err != nil {
			return err
		}
	}
	return nil
}

// statusCollector reports the number of instances with each status.
type statusCollector struct {
	facts *facts
	desc  *prometheus.Desc
}

var _ prometheus.Collector = statusCollector{}

func newStatusCollector(f *facts) statusCollector {
	return statusCollector{f, prometheus.NewDesc("wasmatrix_instances",
		"Instances on this node by status, including recently ended ones.", []string{"status"}, nil)}
}

// Describe implements [prometheus.Collector].
func (c statusCollector) Describe(out chan<- *prometheus.Desc) { out <- c.desc }

// Collect implements [prometheus.Collector]. It reports every status, also those without instances,
// so that no time series disappears.
func (c statusCollector) Collect(out chan<- prometheus.Metric) {
	counts := c.facts.countByStatus()
	for n := range pb.InstanceStatus_name {
		s := pb.InstanceStatus(n)
		if s == pb.InstanceStatus_INSTANCE_STATUS_UNSPECIFIED {
			continue
		}
		out <- prometheus.MustNewConstMetric(c.desc, prometheus.GaugeValue, float64(counts[s]), fact.StatusName(s))
	}
}

// reportCollector reports how far behind the voters are.
type reportCollector struct{ reports *reports }

var _ prometheus.Collector = reportCollector{}

var (
	reportStreamsDesc = prometheus.NewDesc("wasmatrix_report_streams",
		"Report streams to voters by state. Broken ones are retried.", []string{"state"}, nil)
	reportLagDesc = prometheus.NewDesc("wasmatrix_report_lag_changes",
		"Changes that the slowest connected voter has not acknowledged yet.", nil, nil)
	reportSilenceDesc = prometheus.NewDesc("wasmatrix_report_silence_seconds",
		"Longest time since a voter last acknowledged a report. Healthy voters do so every five seconds.", nil, nil)
)

// Describe implements [prometheus.Collector].
func (reportCollector) Describe(out chan<- *prometheus.Desc) {
	out <- reportStreamsDesc
	out <- reportLagDesc
	out <- reportSilenceDesc
}

// Collect implements [prometheus.Collector].
func (c reportCollector) Collect(out chan<- prometheus.Metric) {
	var (
		open, broken int
		lag          uint64
		silence      time.Duration
	)
	streams, _ := c.reports.all()
	seq := c.reports.facts.position()
	for _, s := range streams {
		s.mu.Lock()
		isOpen, seen, heard := s.open, s.seen, s.heard
		s.mu.Unlock()
		silence = max(silence, time.Since(heard))
		if !isOpen {
			broken++
			continue
		}
		open++
		if seq > seen { // it may have caught up meanwhile
			lag = max(lag, seq-seen)
		}
	}
	tell := func(d *prometheus.Desc, v float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	tell(reportStreamsDesc, float64(open), "open")
	tell(reportStreamsDesc, float64(broken), "broken")
	tell(reportLagDesc, float64(lag))
	tell(reportSilenceDesc, silence.Seconds())
}

// callCollector reports the guests' calls to each provider.
type callCollector struct{ counts *vitals.Calls }

var _ prometheus.Collector = callCollector{}

var (
	callsDesc = prometheus.NewDesc("wasmatrix_provider_call_seconds",
		"Duration of capability calls from this node by provider, without denied calls.", []string{"provider_id"}, nil)
	callErrorsDesc = prometheus.NewDesc("wasmatrix_provider_call_errors_total",
		"Capability calls from this node that a provider failed to answer, or not in time.", []string{"provider_id"}, nil)
)

// Describe implements [prometheus.Collector].
func (callCollector) Describe(out chan<- *prometheus.Desc) {
	out <- callsDesc
	out <- callErrorsDesc
}

// Collect implements [prometheus.Collector].
func (c callCollector) Collect(out chan<- prometheus.Metric) {
	c.counts.Each(func(id string, counted vitals.Counted) {
		buckets := make(map[float64]uint64, len(counted.AtMost))
		for most, n := range counted.AtMost {
			buckets[most.Seconds()] = n
		}
		out <- prometheus.MustNewConstHistogram(callsDesc, counted.Calls, counted.Took.Seconds(), buckets, id)
		out <- prometheus.MustNewConstMetric(callErrorsDesc, prometheus.CounterValue, float64(counted.Errors), id)
	})
}

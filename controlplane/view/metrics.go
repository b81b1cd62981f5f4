package view

import (
	"github.com/prometheus/client_golang/prometheus"
)

// Metrics are the control plane's Prometheus metrics.
type Metrics struct {
	Recovery                          prometheus.Histogram
	Losses, Doubles                   prometheus.Counter
	RefusedFull, RefusedUnfit         prometheus.Counter
	Relocations, RelocationsFailed    prometheus.Counter
	Repairs, RepairsFailed            prometheus.Counter
	gaps                              prometheus.Counter
	refusals, relocated, modulesAgain *prometheus.CounterVec
}

func newMetrics() *Metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	vec := func(label, name, help string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label})
	}
	m := &Metrics{
		Recovery: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "wasmatrix_recovery_seconds",
			Help: "Time from becoming leader until this node knew all running instances.",
			// From a hand-over between three idle nodes to far beyond the window of two seconds.
			Buckets: prometheus.ExponentialBucketsRange(0.005, 20, 13),
		}),
		Losses: counter("wasmatrix_node_losses_total", "Nodes that this node declared lost as leader."),
		Doubles: counter("wasmatrix_doubles_stopped_total",
			"Duplicate instances that this node stopped as leader, because a newer copy runs on another node."),
		gaps: counter("wasmatrix_report_gaps_total",
			"Reports from agents that didn't continue the previous one, so that a full report was needed."),
		refusals: vec("reason", "wasmatrix_placement_refusals_total",
			"Starts and moves that this node rejected as leader, because no node matched or all matching nodes were full."),
		relocated: vec("result", "wasmatrix_relocations_total",
			"Attempts to move instances off lost or draining nodes, by result. Failed attempts are retried. Only counted on the leader."),
		modulesAgain: vec("result", "wasmatrix_module_repairs_total",
			"Missing copies of modules that this node restored on other nodes as leader, by result."),
	}
	m.RefusedFull, m.RefusedUnfit = m.refusals.WithLabelValues("full"), m.refusals.WithLabelValues("unfit")
	m.Relocations, m.RelocationsFailed = m.relocated.WithLabelValues("ok"), m.relocated.WithLabelValues("failed")
	m.Repairs, m.RepairsFailed = m.modulesAgain.WithLabelValues("ok"), m.modulesAgain.WithLabelValues("failed")
	return m
}

// Collectors returns all metrics, for a registry.
func (m *Metrics) Collectors() []prometheus.Collector {
	return []prometheus.Collector{m.Recovery, m.Losses, m.Doubles, m.gaps, m.refusals, m.relocated, m.modulesAgain}
}

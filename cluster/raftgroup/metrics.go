package raftgroup

import (
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
)

// collector reads the metrics at each scrape.
type collector struct {
	leader, index *prometheus.Desc
	read          func() (leads bool, applied uint64, member bool)
}

// Describe implements [prometheus.Collector].
func (c collector) Describe(to chan<- *prometheus.Desc) { to <- c.leader; to <- c.index }

// Collect implements [prometheus.Collector]. A node outside of the group has no values.
func (c collector) Collect(to chan<- prometheus.Metric) {
	leads, applied, member := c.read()
	if !member {
		return
	}
	leader := 0.0
	if leads {
		leader = 1
	}
	to <- prometheus.MustNewConstMetric(c.leader, prometheus.GaugeValue, leader)
	to <- prometheus.MustNewConstMetric(c.index, prometheus.GaugeValue, float64(applied))
}

func (g *Group[S]) registerMetrics() error {
	if g.cfg.Registerer == nil {
		return nil
	}
	g.metrics = collector{
		leader: prometheus.NewDesc(g.kind.Metrics+"_is_leader", "1 if this node leads "+g.kind.Subject+", otherwise 0.", nil, nil),
		index: prometheus.NewDesc(g.kind.Metrics+"_applied_index",
			"Latest entry in the log of "+g.kind.Subject+" that this node has applied.", nil, nil),
		read: func() (bool, uint64, bool) {
			s := g.Current()
			if s == nil {
				return false, 0, false
			}
			return s.Leads(), s.Raft.AppliedIndex(), true
		},
	}
	err := g.cfg.Registerer.Register(g.metrics)
	if _, twice := errors.AsType[prometheus.AlreadyRegisteredError](err); err != nil && !twice {
		return fmt.Errorf("register the metrics of the replicas: %w", err)
	}
	return nil
}

func (g *Group[S]) unregisterMetrics() {
	if g.cfg.Registerer != nil {
		g.cfg.Registerer.Unregister(g.metrics)
	}
}

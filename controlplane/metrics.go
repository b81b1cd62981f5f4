package controlplane

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func (s *Server) registerMetrics() error {
	if s.cfg.Registerer == nil {
		return nil
	}
	for _, c := range append(s.Metrics.Collectors(),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "wasmatrix_reporting_agents", Help: "Agents that report to this node. On a voter, these are all agents.",
		}, func() float64 { return float64(s.Reporters.Count()) }),
		newLeaderCollector(s),
	) {
		if err := s.cfg.Registerer.Register(c); err != nil {
			return fmt.Errorf("register the control plane's metrics: %w", err)
		}
	}
	return nil
}

// leaderCollector exports metrics of the whole cluster. Only the leader reports them, so that each
// is counted once.
type leaderCollector struct {
	server                                                  *Server
	recovering, missing, nodes, instances, waiting, modules *prometheus.Desc
}

var _ prometheus.Collector = (*leaderCollector)(nil)

func newLeaderCollector(s *Server) *leaderCollector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, labels, nil)
	}
	return &leaderCollector{
		server: s,
		recovering: desc("wasmatrix_cluster_recovering",
			"1 while a new leader collects reports from the agents, otherwise 0. Only on the leader."),
		missing: desc("wasmatrix_cluster_missing_nodes",
			"Nodes whose instances the leader doesn't know reliably. Only on the leader."),
		nodes: desc("wasmatrix_cluster_nodes",
			"Nodes in the cluster by state, as in wasmatrix members. Only on the leader.", "state"),
		instances: desc("wasmatrix_cluster_instances",
			"Instances in the cluster by status, including recently ended ones. Only on the leader.", "status"),
		waiting: desc("wasmatrix_cluster_waiting_instances",
			"Instances of lost nodes that are waiting for another node. Only on the leader."),
		modules: desc("wasmatrix_cluster_lost_modules", "Modules that instances need but no node has. Only on the leader."),
	}
}

// Describe implements [prometheus.Collector].
func (c *leaderCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.recovering, c.missing, c.nodes, c.instances, c.waiting, c.modules} {
		to <- d
	}
}

// Collect implements [prometheus.Collector].
func (c *leaderCollector) Collect(to chan<- prometheus.Metric) {
	s := c.server
	l, err := s.leading()
	if err != nil {
		return
	}
	send := func(d *prometheus.Desc, v float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	recovering := 0.0
	if l.recovery.Recovering() {
		recovering = 1
	}
	send(c.recovering, recovering)
	send(c.missing, float64(len(l.recovery.Missing())))
	states := map[string]int{"alive": 0, "suspect": 0, "draining": 0, "dead": 0, "left": 0}
	for _, m := range s.members() {
		states[m.GetState()]++
	}
	for state, n := range states {
		send(c.nodes, float64(n), state)
	}
	counts := s.Ledger.Counts()
	for n := range pb.InstanceStatus_name {
		if status := pb.InstanceStatus(n); status != pb.InstanceStatus_INSTANCE_STATUS_UNSPECIFIED {
			send(c.instances, float64(counts[fact.StatusName(status)]), fact.StatusName(status))
		}
	}
	waiting, _ := s.Ledger.Waiting()
	send(c.waiting, float64(len(waiting)))
	send(c.modules, float64(l.modules.CountLost()))
}

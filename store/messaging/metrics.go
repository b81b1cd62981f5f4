package messaging

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
)

// RegisterMetrics registers the metrics of a node's server. current returns the server, or nil
// while the node has none.
func RegisterMetrics(r prometheus.Registerer, current func() *Server) error {
	read := func(value func(*Server) int64) func() float64 {
		return func() float64 {
			if s := current(); s != nil {
				return float64(value(s))
			}
			return 0
		}
	}
	gauge := func(name, help string, value func(*Server) int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, read(value))
	}
	counter := func(name, help string, value func(*Server) int64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, read(value))
	}
	for _, c := range []prometheus.Collector{
		gauge("wasmatrix_messaging_clients", "Clients connected to the NATS server of this node, including providers of all nodes.",
			func(s *Server) int64 { return int64(s.nats.NumClients()) }),
		gauge("wasmatrix_messaging_routes", "Peers that this node's NATS server is connected to.",
			func(s *Server) int64 { return int64(s.nats.NumRoutes()) }),
		gauge("wasmatrix_messaging_wanted_routes", "Peers that this node's NATS server should be connected to.",
			func(s *Server) int64 {
				s.mu.Lock()
				defer s.mu.Unlock()
				return int64(len(s.options.Routes))
			}),
		gauge("wasmatrix_messaging_subscriptions",
			"Subscriptions known to the NATS server of this node, including those at other servers.",
			func(s *Server) int64 { return int64(s.nats.NumSubscriptions()) }),
		counter("wasmatrix_messaging_slow_consumers_total",
			"Clients and routes that the NATS server disconnected because they received messages too slowly.",
			func(s *Server) int64 { return s.nats.NumSlowConsumers() }),
		counter("wasmatrix_messaging_stalls_total",
			"Times that the NATS server slowed down a sender because of a slow receiver.",
			func(s *Server) int64 { return s.nats.NumStalledClients() }),
	} {
		if err := r.Register(c); err != nil {
			return fmt.Errorf("register NATS metrics: %w", err)
		}
	}
	return nil
}

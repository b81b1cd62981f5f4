package autotls

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	failingDesc = prometheus.NewDesc("wasmatrix_ingress_certificate_failing",
		"1 for each host name whose certificate could not be obtained or renewed. Only on the node that orders certificates.",
		[]string{"host", "reason"}, nil)
	lifeDesc = prometheus.NewDesc("wasmatrix_ingress_certificate_life_ratio",
		"Lowest remaining fraction of the lifetime among this node's --ingress-acme certificates, or 1 if there are none.", nil, nil)
)

// collector exports the metrics of a node.
type collector struct {
	keeper *Keeper
	issuer *Issuer
}

// NewCollector returns the metrics of a node's certificates.
func NewCollector(k *Keeper, i *Issuer) prometheus.Collector { return collector{k, i} }

// Describe implements [prometheus.Collector].
func (collector) Describe(to chan<- *prometheus.Desc) {
	to <- failingDesc
	to <- lifeDesc
}

// Collect implements [prometheus.Collector].
func (c collector) Collect(to chan<- prometheus.Metric) {
	to <- prometheus.MustNewConstMetric(lifeDesc, prometheus.GaugeValue, c.keeper.leastLife())
	t := c.issuer.current.Load()
	if t == nil {
		return
	}
	n, _ := t.courier.current()
	for _, h := range n.list.GetHosts() {
		if h.GetError() != "" {
			to <- prometheus.MustNewConstMetric(failingDesc, prometheus.GaugeValue, 1, h.GetHost(), h.GetReason())
		}
	}
}

// leastLife returns the smallest part of its lifetime that a certificate in use has left.
func (k *Keeper) leastLife() float64 {
	k.mu.RLock()
	defer k.mu.RUnlock()
	least := 1.0
	for host, p := range k.pairs {
		if listed := k.list[host]; k.list == nil || listed != nil && listed.GetState() != stateFile {
			least = min(least, time.Until(p.Leaf.NotAfter).Seconds()/max(p.Leaf.NotAfter.Sub(p.Leaf.NotBefore).Seconds(), 1))
		}
	}
	return max(least, 0)
}

package replica

import "github.com/prometheus/client_golang/prometheus"

// collector reads the metrics of the databases at each scrape.
type collector struct{ group *Group }

var (
	labels   = []string{"provider_id", "database"}
	sizeDesc = prometheus.NewDesc("wasmatrix_sql_database_bytes",
		"Size of a replicated database. Only their leader reports it.", labels, nil)
	transactionsDesc = prometheus.NewDesc("wasmatrix_sql_transactions_total",
		"Transactions that have changed a replicated database. Only their leader reports them.", labels, nil)
)

// Describe implements [prometheus.Collector].
func (collector) Describe(to chan<- *prometheus.Desc) { to <- sizeDesc; to <- transactionsDesc }

// Collect implements [prometheus.Collector].
func (c collector) Collect(to chan<- prometheus.Metric) {
	s := c.group.Current()
	if s == nil || !s.Leads() {
		return
	}
	for k, now := range s.State.states() {
		to <- prometheus.MustNewConstMetric(sizeDesc, prometheus.GaugeValue, float64(now.Size), k.provider, k.name)
		to <- prometheus.MustNewConstMetric(transactionsDesc, prometheus.CounterValue, float64(now.Transactions), k.provider, k.name)
	}
}

package replica

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
)

// measuredDatabases is how many databases have series of their own.
const measuredDatabases = 1000

// collector reads the metrics of the databases at each scrape.
type collector struct{ group *Group }

var (
	labels   = []string{"provider_id", "database"}
	sizeDesc = prometheus.NewDesc("wasmatrix_sql_database_bytes",
		"Size of a replicated database. Only their leader reports it, for the 1,000 largest.", labels, nil)
	transactionsDesc = prometheus.NewDesc("wasmatrix_sql_transactions_total",
		"Transactions that have changed a replicated database. Only their leader reports them, for the 1,000 largest.", labels, nil)

	countDesc = prometheus.NewDesc("wasmatrix_sql_databases",
		"Replicated databases of a provider. Only their leader reports them.", labels[:1], nil)
	allSizeDesc = prometheus.NewDesc("wasmatrix_sql_databases_bytes",
		"Size of all replicated databases of a provider. Only their leader reports it.", labels[:1], nil)
	historyDesc = prometheus.NewDesc("wasmatrix_sql_history_bytes",
		"Size of this node's history of the replicated databases.", nil, nil)
	historyReadDesc = prometheus.NewDesc("wasmatrix_sql_history_read_bytes_total",
		"Bytes that this node has read from its history of the databases, for restores, backups and checks.", nil, nil)
	ownReadsDesc = prometheus.NewDesc("wasmatrix_sql_follower_reads_total",
		"Queries that this node has answered from its own copy of the databases while another node was their leader.", nil, nil)
	loansDesc = prometheus.NewDesc("wasmatrix_sql_loans_total",
		"Write locks that this node, as database leader, delegated to other voters so that processes there write locally.", nil, nil)
	lentCommitsDesc = prometheus.NewDesc("wasmatrix_sql_loan_transactions_total",
		"Transactions that this node, as database leader, accepted from voters with a delegated write lock.", nil, nil)
	earlyCommitsDesc = prometheus.NewDesc("wasmatrix_sql_early_commits_total",
		"Commits of processes on this node that returned before they were stored, because of early-commits.", nil, nil)
)

// Describe implements [prometheus.Collector].
func (collector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		sizeDesc, transactionsDesc, countDesc, allSizeDesc, historyDesc, historyReadDesc, ownReadsDesc, loansDesc, lentCommitsDesc,
		earlyCommitsDesc,
	} {
		to <- d
	}
}

// Collect implements [prometheus.Collector].
func (c collector) Collect(to chan<- prometheus.Metric) {
	to <- prometheus.MustNewConstMetric(ownReadsDesc, prometheus.CounterValue, float64(c.group.ownReads.Load()))
	to <- prometheus.MustNewConstMetric(loansDesc, prometheus.CounterValue, float64(c.group.lender.granted.Load()))
	to <- prometheus.MustNewConstMetric(lentCommitsDesc, prometheus.CounterValue, float64(c.group.lender.commits.Load()))
	to <- prometheus.MustNewConstMetric(earlyCommitsDesc, prometheus.CounterValue, float64(c.group.earlyCommits.Load()))
	s := c.group.Current()
	if s == nil {
		return
	}
	used, _ := s.State.history.Load().Usage()
	to <- prometheus.MustNewConstMetric(historyDesc, prometheus.GaugeValue, float64(used))
	to <- prometheus.MustNewConstMetric(historyReadDesc, prometheus.CounterValue, float64(s.State.history.Load().BytesRead()))
	if !s.Leads() {
		return
	}
	all := s.State.infos()
	counts, sizes := map[string]int{}, map[string]int64{}
	for _, d := range all {
		counts[d.Provider]++
		sizes[d.Provider] += d.Size
	}
	for provider, count := range counts {
		to <- prometheus.MustNewConstMetric(countDesc, prometheus.GaugeValue, float64(count), provider)
		to <- prometheus.MustNewConstMetric(allSizeDesc, prometheus.GaugeValue, float64(sizes[provider]), provider)
	}
	slices.SortFunc(all, func(a, b Info) int {
		if a.Size != b.Size {
			return cmp.Compare(b.Size, a.Size)
		}
		return byName(a, b) // so that each scrape has the same
	})
	for _, d := range all[:min(len(all), measuredDatabases)] {
		to <- prometheus.MustNewConstMetric(sizeDesc, prometheus.GaugeValue, float64(d.Size), d.Provider, d.Name)
		to <- prometheus.MustNewConstMetric(transactionsDesc, prometheus.CounterValue, float64(d.Transactions), d.Provider, d.Name)
	}
}

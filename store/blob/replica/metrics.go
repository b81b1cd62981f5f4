package replica

import "github.com/prometheus/client_golang/prometheus"

// metrics are those of one node.
type metrics struct {
	written, read, fetched, deleted, evicted         prometheus.Counter
	files, bytes, lacking, cached, pending, requests *prometheus.Desc
}

func newMetrics() metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	desc := func(name, help string) *prometheus.Desc { return prometheus.NewDesc(name, help, nil, nil) }
	return metrics{
		written: counter("wasmatrix_blob_written_bytes_total", "Bytes of the replicated blobs that were stored through this node."),
		read:    counter("wasmatrix_blob_read_bytes_total", "Bytes of replicated blobs that this node has read, including repairs."),
		fetched: counter("wasmatrix_blob_fetched_total", "Missing or damaged contents of blobs that this node has fetched."),
		deleted: counter("wasmatrix_blob_deleted_total", "Unused contents of blobs that this node has deleted."),
		files:   desc("wasmatrix_blob_contents", "Contents of blobs on this node. Blobs with the same bytes share one."),
		bytes:   desc("wasmatrix_blob_stored_bytes", "Size of the contents of blobs on this node."),
		lacking: desc("wasmatrix_blob_lacking", "Blobs of which this node has no good copy, and could not fetch one."),

		requests: desc("wasmatrix_blob_s3_requests_total", "Reads, writes, checks and deletions of contents in S3 by this node."),
		evicted:  counter("wasmatrix_blob_evicted_total", "Contents of blobs that this node has evicted from its cache."),
		cached:   desc("wasmatrix_blob_cached_bytes", "Size of the contents on this node that are also in S3."),
		pending:  desc("wasmatrix_blob_s3_pending_bytes", "Size of the contents that wait to move to or from S3, on the leader."),
	}
}

var _ prometheus.Collector = (*Engine)(nil)

// Describe implements [prometheus.Collector].
func (e *Engine) Describe(to chan<- *prometheus.Desc) { prometheus.DescribeByCollect(e, to) }

// Collect implements [prometheus.Collector].
func (e *Engine) Collect(to chan<- prometheus.Metric) {
	m, r := &e.metrics, e.keeper.report()
	for _, c := range []prometheus.Counter{m.written, m.read, m.fetched, m.deleted, m.evicted} {
		to <- c
	}
	to <- prometheus.MustNewConstMetric(m.requests, prometheus.CounterValue, float64(e.requests.Load()))
	var pending int64
	e.mover.update(func() { pending = e.mover.status.GetPendingBytes() })
	to <- prometheus.MustNewConstMetric(m.pending, prometheus.GaugeValue, float64(pending))
	to <- prometheus.MustNewConstMetric(m.cached, prometheus.GaugeValue, float64(e.cache.bytes.Load()))
	if r == nil {
		r = &report{}
	}
	to <- prometheus.MustNewConstMetric(m.files, prometheus.GaugeValue, float64(r.files))
	to <- prometheus.MustNewConstMetric(m.bytes, prometheus.GaugeValue, float64(r.bytes))
	to <- prometheus.MustNewConstMetric(m.lacking, prometheus.GaugeValue, float64(r.lost.count+r.unfetched.count))
}

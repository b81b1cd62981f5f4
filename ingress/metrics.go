package ingress

import (
	"strconv"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/internal/websocket"
)

type metrics struct {
	requests *prometheus.CounterVec
	latency  *prometheus.HistogramVec

	webSockets *prometheus.GaugeVec
	closed     *prometheus.CounterVec

	known sync.Map // outcome to outcomeMetrics; looking them up by labels takes longer

	mu sync.Mutex // held while metrics are added or removed
}

type outcome struct {
	route  string
	status int
}

type outcomeMetrics struct {
	requests prometheus.Counter
	latency  prometheus.Observer
}

func newMetrics(r prometheus.Registerer) (*metrics, error) {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "wasmatrix_ingress_request_total",
			Help: "HTTP requests for guests that this node has received, by route and status. 499 and 520 stand for incomplete responses.",
		}, []string{"route", "code"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "wasmatrix_ingress_request_latency_seconds",
			Help:    "Duration of HTTP requests for guests, until the end of the response.",
			Buckets: prometheus.ExponentialBucketsRange(0.0001, 30, 12),
		}, []string{"route"}),
		webSockets: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "wasmatrix_ingress_websockets",
			Help: "WebSockets that clients have open to this node, by route.",
		}, []string{"route"}),
		closed: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "wasmatrix_ingress_websocket_closed_total",
			Help: "WebSockets of clients that have ended, by route and the code of the first close frame. 1006 stands for none.",
		}, []string{"route", "code"}),
	}
	if r == nil {
		return m, nil
	}
	for _, c := range []prometheus.Collector{m.requests, m.latency, m.webSockets, m.closed} {
		if err := r.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func (m *metrics) count(route string, status int, seconds float64) {
	key := outcome{route, status}
	known, found := m.known.Load(key)
	if !found {
		known = m.add(key)
	}
	one := known.(outcomeMetrics) //nolint:forcetypeassert // it holds no others
	one.requests.Inc()
	one.latency.Observe(seconds)
}

func (m *metrics) add(key outcome) outcomeMetrics {
	m.mu.Lock()
	defer m.mu.Unlock()
	one := outcomeMetrics{m.requests.WithLabelValues(key.route, strconv.Itoa(key.status)), m.latency.WithLabelValues(key.route)}
	m.known.Store(key, one)
	return one
}

// countClosed counts the end of a WebSocket. Clients choose codes, so the rare ones share a label.
func (m *metrics) countClosed(route string, code websocket.Code) {
	label := "other"
	if code >= websocket.Normal && code <= websocket.TryAgainLater {
		label = strconv.Itoa(int(code))
	}
	m.closed.WithLabelValues(route, label).Inc()
}

func (m *metrics) forget(route string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.known.Range(func(key, _ any) bool {
		if key.(outcome).route == route { //nolint:forcetypeassert // it holds no others
			m.known.Delete(key)
		}
		return true
	})
	m.requests.DeletePartialMatch(prometheus.Labels{"route": route})
	m.latency.DeletePartialMatch(prometheus.Labels{"route": route})
	m.webSockets.DeletePartialMatch(prometheus.Labels{"route": route})
	m.closed.DeletePartialMatch(prometheus.Labels{"route": route})
}

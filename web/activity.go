package web

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// requestCharts are the charts of HTTP requests in the time that a page has chosen.
type requestCharts struct {
	question
	Routed bool
	Charts []chart
	Silent string // nodes
}

// loadTraffic charts the HTTP requests of the cluster, if it has routes.
func loadTraffic(m *moment, q question) (requestCharts, error) {
	if routes, err := m.Routes(); len(routes) == 0 {
		return requestCharts{}, err
	}
	return m.requestCharts(q, nil, m.History)
}

// loadAppTraffic charts the HTTP requests of an app, if it has routes.
func loadAppTraffic(m *moment, q question) (requestCharts, error) {
	a, err := m.App(q.ref)
	if len(a.Routes) == 0 {
		return requestCharts{}, err
	}
	return m.requestCharts(q, a.Releases, func() (api.History, error) { return m.historyOf(a) })
}

func (m *moment) requestCharts(
	q question, releases []api.Release, recent func() (api.History, error),
) (_ requestCharts, err error) {
	var past api.History
	all, began := requestCharts{question: q, Routed: true}, map[uint32]time.Time{}
	if length, _ := q.timeRange(); length > 0 {
		past, began, all.Silent, err = m.storedHistory(q)
	} else {
		past, err = recent()
	}
	for _, r := range releases {
		if r.StartedAt != nil {
			began[r.Number] = *r.StartedAt
		}
	}
	all.Charts = trafficCharts(past)
	for n := range all.Charts {
		all.Charts[n].Marks = gridOf(past).marks(began)
	}
	return all, err
}

func (m *moment) historyOf(a app) (api.History, error) {
	req := &pb.GetHistoryRequest{}
	for _, r := range a.Routes {
		req.Routes = append(req.Routes, &pb.HTTPRoute{Host: r.Host, Path: r.Path})
	}
	ctx, cancel := context.WithTimeout(m.ctx, probeTimeout)
	defer cancel()
	resp, err := m.s.cfg.ControlPlane.GetHistory(ctx, req)
	return api.FromHistory(resp), m.s.explain(err)
}

// trafficCharts draws the requests of a history. It is pure.
func trafficCharts(past api.History) []chart {
	t := gridOf(past)
	if t.slots < 2 {
		return nil
	}
	return []chart{
		t.draw("Requests", "/s", true, line("all", "", func(s api.Sample) float64 { return s.Requests.CallsPerSecond })),
		t.draw("Errors", "/s", false, line("5xx", "alarm", func(s api.Sample) float64 { return s.Requests.ErrorsPerSecond })),
		t.latency("Latency", func(s api.Sample) api.CallRates { return s.Requests }),
	}
}

// activity is what the overview says about the cluster itself.
type activity struct {
	Charts []chart
	Term   uint64
}

func loadCharts(m *moment, _ question) (activity, error) {
	status, err := m.Status()
	if err != nil {
		return activity{}, err
	}
	past, err := m.History()
	return activity{charts(past), status.Term}, err
}

// charts draws the history of the cluster. It is pure.
func charts(past api.History) []chart {
	t := gridOf(past)
	if t.slots < 2 {
		return nil
	}
	count := func(name string) func(api.Sample) float64 {
		return func(s api.Sample) float64 { return float64(s.Instances[name]) }
	}
	return []chart{
		t.draw("Instances", "", true,
			line("running", "", count("running")),
			line("restarting", "second", count("restarting"))),
		t.draw("CPU used by guests", "", true,
			line("cores", "", func(s api.Sample) float64 { return s.GuestCPUUsedCores })),
		t.draw("Capability calls", "/s", true,
			line("calls", "", func(s api.Sample) float64 { return s.Calls.CallsPerSecond }),
			line("errors", "alarm", func(s api.Sample) float64 { return s.Calls.ErrorsPerSecond })),
		t.latency("Capability call latency", func(s api.Sample) api.CallRates { return s.Calls }),
		t.draw("Starts and crashes", "/s", false,
			line("starts", "", func(s api.Sample) float64 { return s.StartsPerSecond }),
			line("crashes", "alarm", func(s api.Sample) float64 { return s.CrashesPerSecond })),
	}
}

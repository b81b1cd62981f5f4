package vitals

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// bin holds what happened on all nodes within a few seconds. Counts are fractions, because a report
// is spread over several bins.
type bin struct {
	from, to        time.Time
	instances       map[string]uint32 // by status, at the end of the bin
	starts, crashes float64
	guestCPU        float64 // CPU seconds used by guests
	all             calling
	requests        calling // HTTP requests for all routes
	byProvider      map[string]*calling
	byRoute         map[string]*calling // HTTP requests
}

// calling holds the calls to one provider or to all, or the HTTP requests for one route.
type calling struct {
	errors    float64
	latency   Latency
	responses [5]float64 // to HTTP requests, by the first digit of their status
}

// growth is how much a node's totals grew between two reports.
type growth struct {
	starts, crashes float64
	guestCPU        float64             // CPU seconds used by guests
	calls           map[string]*calling // by provider
	requests        map[string]*calling // by HTTP route
}

// grown returns the growth between two reports of the same agent process. If from is nil, it
// returns the growth since the agent started.
func grown(from, to *pb.NodeLoad) growth {
	g := growth{
		starts: more(from.GetStarts(), to.GetStarts()), crashes: more(from.GetCrashes(), to.GetCrashes()),
		guestCPU: max(0, to.GetGuestCpuTime().AsDuration()-from.GetGuestCpuTime().AsDuration()).Seconds(),
		calls:    make(map[string]*calling, len(to.GetCalls())),
	}
	before := make(map[string]*pb.ProviderCalls, len(from.GetCalls()))
	for _, c := range from.GetCalls() {
		before[c.GetProviderId()] = c
	}
	for _, c := range to.GetCalls() {
		g.calls[c.GetProviderId()] = callsBetween(before[c.GetProviderId()], c)
	}
	if len(to.GetRequests()) == 0 {
		return g
	}
	g.requests = make(map[string]*calling, len(to.GetRequests()))
	requests := make(map[string]*pb.RouteRequests, len(from.GetRequests()))
	for _, r := range from.GetRequests() {
		requests[fact.RouteText(r.GetRoute())] = r
	}
	for _, r := range to.GetRequests() {
		g.requests[fact.RouteText(r.GetRoute())] = requestsBetween(requests[fact.RouteText(r.GetRoute())], r)
	}
	return g
}

func requestsBetween(old, now *pb.RouteRequests) *calling {
	some := callsBetween(old, now)
	if len(now.GetResponses()) != len(some.responses) { // any node can report anything
		return some
	}
	for class, n := range now.GetResponses() {
		was := uint64(0)
		if class < len(old.GetResponses()) {
			was = old.GetResponses()[class]
		}
		some.responses[class] = more(was, n)
	}
	some.errors = some.responses[len(some.responses)-1]
	return some
}

// counted are the totals of calls in a report.
type counted interface {
	GetErrors() uint64
	GetLatency() []uint64
}

func callsBetween(old, now counted) *calling {
	some := &calling{}
	for b, n := range now.GetLatency()[:min(len(now.GetLatency()), Buckets)] {
		was := uint64(0)
		if b < len(old.GetLatency()) {
			was = old.GetLatency()[b]
		}
		some.latency[b] = more(was, n)
	}
	// The counts are not read atomically, so there may be one error more than calls.
	some.errors = min(more(old.GetErrors(), now.GetErrors()), some.latency.Total())
	return some
}

// more returns the growth of a total, which never shrinks.
func more(from, to uint64) float64 {
	if to < from {
		return 0
	}
	return float64(to - from)
}

func (b *bin) span() time.Duration { return b.to.Sub(b.from) }

// add adds the bin's share of the growth between two points in time. If apart is set, it also adds
// it to each provider.
func (b *bin) add(g growth, from, to time.Time, apart bool) {
	share := overlap(b.from, b.to, from, to).Seconds() / to.Sub(from).Seconds()
	if share <= 0 {
		return
	}
	b.starts += share * g.starts
	b.crashes += share * g.crashes
	b.guestCPU += share * g.guestCPU
	for id, c := range g.calls {
		if c.latency.Total() == 0 {
			continue
		}
		b.all.add(c, share)
		if !apart {
			continue
		}
		addTo(&b.byProvider, id, c, share)
	}
	for route, c := range g.requests {
		if b.requests.add(c, share); apart {
			addTo(&b.byRoute, route, c, share)
		}
	}
}

// condense forgets the calls to single providers, and the requests for all but the busiest routes.
func (b *bin) condense() {
	b.byProvider = nil
	if len(b.byRoute) <= keptRoutes {
		return
	}
	busiest := slices.SortedFunc(maps.Keys(b.byRoute), func(x, y string) int {
		return cmp.Compare(b.byRoute[y].latency.Total(), b.byRoute[x].latency.Total())
	})
	kept := make(map[string]*calling, keptRoutes) // a map doesn't shrink
	for _, route := range busiest[:keptRoutes] {
		kept[route] = b.byRoute[route]
	}
	b.byRoute = kept
}

func addTo(all *map[string]*calling, key string, c *calling, share float64) {
	if c.latency.Total() == 0 {
		return
	}
	if *all == nil {
		*all = map[string]*calling{}
	}
	if (*all)[key] == nil {
		(*all)[key] = &calling{}
	}
	(*all)[key].add(c, share)
}

// overlap returns the length of the overlap of two time spans. It is negative if they don't
// overlap.
func overlap(from, to, since, until time.Time) time.Duration {
	if since.After(from) {
		from = since
	}
	if until.Before(to) {
		to = until
	}
	return to.Sub(from)
}

func (c *calling) add(more *calling, share float64) {
	c.errors += share * more.errors
	for b, n := range more.latency {
		c.latency[b] += share * n
	}
	for class, n := range more.responses {
		c.responses[class] += share * n
	}
}

// rates returns the calls per second in a time span, and their latencies.
func (c *calling) rates(span time.Duration) *pb.CallRates {
	r := &pb.CallRates{CallsPerSecond: perSecond(c.latency.Total(), span), ErrorsPerSecond: perSecond(c.errors, span)}
	if p50, some := c.latency.Quantile(0.5); some {
		p99, _ := c.latency.Quantile(0.99)
		r.LatencyP50, r.LatencyP99 = durationpb.New(p50), durationpb.New(p99)
	}
	return r
}

// RatesOf returns the rates of the requests that were counted in a time span.
func RatesOf(s *pb.RequestSample, span time.Duration) *pb.CallRates {
	return callsBetween(&pb.RequestSample{}, s).rates(span)
}

func perSecond(n float64, span time.Duration) float64 {
	if span <= 0 {
		return 0
	}
	return n / span.Seconds()
}

// message returns the bin as a sample, with the requests for some routes or for all.
func (b *bin) message(routes []string) *pb.HistorySample {
	requests := b.requests
	if len(routes) > 0 {
		requests = calling{}
	}
	for route, c := range b.byRoute {
		if _, wanted := slices.BinarySearch(routes, route); wanted {
			requests.add(c, 1)
		}
	}
	return &pb.HistorySample{
		Time: timestamppb.New(b.to), Span: durationpb.New(b.span()), Instances: b.instances,
		StartsPerSecond: perSecond(b.starts, b.span()), CrashesPerSecond: perSecond(b.crashes, b.span()), Calls: b.all.rates(b.span()),
		GuestCpuUsedCores: perSecond(b.guestCPU, b.span()), Requests: requests.rates(b.span()),
	}
}

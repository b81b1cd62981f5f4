package vitals

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// Period is the interval between an agent's reports, and the length of a bin.
	Period = 5 * time.Second
	// Window is how long bins are kept.
	Window = 15 * time.Minute
	// Failures is how many failed requests are kept for each HTTP route.
	Failures = 10
	// recent is the time span for the rates of providers.
	recent = time.Minute
	// settled is the minimum age of a bin before it is shown. By then all healthy nodes have
	// reported on it.
	settled = Period
	// apart is the number of bins with separate counts for each provider, enough for the last
	// minute.
	apart = int((recent+settled)/Period) + 2
	// keptRoutes is the number of routes that older bins count apart, at about 500 bytes each.
	keptRoutes = 100
	// fresh is how long a node's last report counts as current.
	fresh = 3 * Period
	// shortest is the minimum time between two reports for a meaningful rate. A new report stream
	// begins with a report at once.
	shortest = time.Second
)

// Board has the vitals of all nodes, as one voter knows them.
type Board struct {
	nodes map[string]*node
	bins  [Window / Period]bin // a ring; next is the index of the oldest
	next  int
	open  bin // the current one
}

// node has the vitals of one node.
type node struct {
	bootID  string
	heard   time.Time
	last    *pb.NodeLoad
	counted *pb.NodeLoad // the last report that is included in the bins
	cpu     float64      // cores used by the process
	guests  float64      // cores used by guests
}

// NewBoard returns an empty board.
func NewBoard(now time.Time) *Board { return &Board{nodes: map[string]*node{}, open: bin{from: now}} }

// Hear adds a node's report. It ignores reports without vitals.
func (b *Board) Hear(nodeID, bootID string, load *pb.NodeLoad, now time.Time) {
	if load.GetUpFor() == nil {
		return
	}
	n := b.nodes[nodeID]
	if n == nil || n.bootID != bootID {
		n = &node{bootID: bootID}
		b.nodes[nodeID] = n
	}
	n.last, n.heard = load, now
	between := load.GetUpFor().AsDuration() - n.counted.GetUpFor().AsDuration()
	if between < shortest {
		return
	}
	n.cpu = max(0, load.GetCpuTime().AsDuration()-n.counted.GetCpuTime().AsDuration()).Seconds() / between.Seconds()
	g := grown(n.counted, load)
	n.guests = g.guestCPU / between.Seconds()
	b.spread(g, now.Add(-between), now)
	n.counted = load
}

// spread distributes the growth between two points in time over the bins of that time. Growth from
// before the oldest bin is dropped.
func (b *Board) spread(g growth, from, to time.Time) {
	b.open.to = to
	b.open.add(g, from, to, true)
	for n := 1; n <= len(b.bins); n++ {
		older := b.back(n)
		if !older.to.After(from) {
			return
		}
		older.add(g, from, to, n < apart)
	}
}

// back returns the nth newest closed bin.
func (b *Board) back(n int) *bin { return &b.bins[(b.next-n+len(b.bins))%len(b.bins)] }

// Tick closes the current bin. instances has the current number of instances by status. Tick also
// removes nodes that have not reported for a long time.
func (b *Board) Tick(now time.Time, instances map[string]uint32) {
	b.open.to, b.open.instances = now, instances
	b.bins[b.next] = b.open
	b.next = (b.next + 1) % len(b.bins)
	b.open = bin{from: now}
	b.back(apart).condense()
	for id, n := range b.nodes {
		if now.Sub(n.heard) > Window {
			delete(b.nodes, id)
		}
	}
}

// Restart empties the board. It is for nodes that are not voters, because they get no reports.
func (b *Board) Restart(now time.Time) {
	if len(b.nodes) == 0 && b.back(1).to.IsZero() {
		b.open.from = now
		return
	}
	*b = *NewBoard(now)
}

// Node returns the current vitals of a node, or nil if they are unknown.
func (b *Board) Node(nodeID string, now time.Time) *pb.NodeVitals {
	n := b.nodes[nodeID]
	if n == nil || now.Sub(n.heard) > fresh {
		return nil
	}
	return &pb.NodeVitals{
		CpuUsedCores: n.cpu, CpuCores: n.last.GetCpuCores(), ResidentBytes: n.last.GetResidentBytes(),
		UpFor: n.last.GetUpFor(), Starts: n.last.GetStarts(), Crashes: n.last.GetCrashes(),
		GuestCpuUsedCores: n.guests, GuestMemoryBytes: n.last.GetGuestMemoryBytes(), GuestCpuTime: n.last.GetGuestCpuTime(),
		DiskNearlyFull: n.last.GetDiskNearlyFull(), DiskProblem: n.last.GetDiskProblem(), Disk: n.last.GetDisk(),
		UdpSilentIds: n.last.GetUdpSilentIds(), ShortOfMemory: n.last.GetShortOfMemory(), MemoryBudget: n.last.GetMemoryBudget(),
	}
}

// Volume returns how many bytes the volume of an instance has, and reports whether that is known.
func (b *Board) Volume(nodeID, instanceID string) (bytes uint64, known bool) {
	if n := b.nodes[nodeID]; n != nil {
		bytes, known = n.last.GetVolumeBytes()[instanceID]
	}
	return bytes, known
}

// Stuck reports whether a process answers no requests.
func (b *Board) Stuck(nodeID, instanceID string) bool {
	n := b.nodes[nodeID]
	return n != nil && slices.Contains(n.last.GetStuckInstanceIds(), instanceID)
}

// Provider returns the rates of calls to a provider in the last minute.
func (b *Board) Provider(id string, now time.Time) *pb.CallRates {
	sum, span := b.recent(now, func(older *bin) *calling { return older.byProvider[id] })
	return sum.rates(span)
}

// Route returns the rates of HTTP requests for a route in the last minute, and of the responses by
// the first digit of their status.
func (b *Board) Route(text string, now time.Time) (requests *pb.CallRates, responses []float64) {
	sum, span := b.recent(now, func(older *bin) *calling { return older.byRoute[text] })
	for _, n := range sum.responses {
		responses = append(responses, perSecond(n, span))
	}
	return sum.rates(span), responses
}

// recent returns the calls in the last minute, and the length of the bins that they are from.
func (b *Board) recent(now time.Time, of func(*bin) *calling) (sum calling, span time.Duration) {
	for n := 1; n <= len(b.bins) && span < recent; n++ {
		older := b.back(n)
		if older.to.IsZero() {
			break
		}
		if now.Sub(older.to) < settled {
			continue
		}
		span += older.span()
		if some := of(older); some != nil {
			sum.add(some, 1)
		}
	}
	return sum, span
}

// Failures returns the latest failed HTTP requests by route, newest first.
func (b *Board) Failures() map[string][]*pb.FailedRequest {
	all := map[string][]*pb.FailedRequest{}
	for id, n := range b.nodes {
		for _, r := range n.last.GetRequests() {
			if len(r.GetFailures()) == 0 {
				continue
			}
			route := fact.RouteText(r.GetRoute())
			for _, f := range r.GetFailures() {
				all[route] = append(all[route], &pb.FailedRequest{
					Time: f.GetTime(), Duration: f.GetDuration(), Method: f.GetMethod(), Path: f.GetPath(), Status: f.GetStatus(),
					Reason: f.GetReason(), InstanceId: f.GetInstanceId(), NodeId: id, RequestId: f.GetRequestId(),
				})
			}
		}
	}
	for route, failures := range all {
		slices.SortFunc(failures, func(a, b *pb.FailedRequest) int {
			return cmp.Or(b.GetTime().AsTime().Compare(a.GetTime().AsTime()), strings.Compare(a.GetNodeId(), b.GetNodeId()))
		})
		all[route] = failures[:min(len(failures), Failures)]
	}
	return all
}

// WebSockets returns the open WebSockets of each route. Nodes that have fallen silent have none.
func (b *Board) WebSockets(now time.Time) map[string]uint32 {
	all := map[string]uint32{}
	for _, n := range b.nodes {
		for _, r := range n.last.GetRequests() {
			if r.GetWebsockets() > 0 && now.Sub(n.heard) <= fresh {
				all[fact.RouteText(r.GetRoute())] += r.GetWebsockets()
			}
		}
	}
	return all
}

// History returns the bins on which all nodes have reported, oldest first. They count the requests
// for the given routes, or else for all.
func (b *Board) History(now time.Time, routes ...string) *pb.GetHistoryResponse {
	routes = slices.Sorted(slices.Values(routes))
	h := &pb.GetHistoryResponse{Period: durationpb.New(Period), Window: durationpb.New(Window), Since: timestamppb.New(b.open.from)}
	for n := len(b.bins); n > 0; n-- {
		older := b.back(n)
		if older.to.IsZero() {
			continue
		}
		if len(h.Samples) == 0 {
			h.Since = timestamppb.New(older.from)
		}
		if now.Sub(older.to) < settled {
			break
		}
		h.Samples = append(h.Samples, older.message(routes))
	}
	return h
}

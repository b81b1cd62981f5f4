package controlplane

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// routeRound is how often all nodes are sent the HTTP routes, in case one has lost them. Changes
	// are sent immediately.
	routeRound = 10 * time.Second
	// routeAgain is the delay before nodes that did not answer are sent the routes again.
	routeAgain = time.Second
	// announceTimeout limits how long a start waits for nodes to take its routes. announceBriefly
	// applies after a node has missed them, so that a frozen node doesn't hold up every start.
	announceTimeout = 2 * time.Second
	announceBriefly = 200 * time.Millisecond
)

// router tells the nodes about HTTP routes.
type router struct {
	term     *term
	nodes    *directory
	cluster  Cluster
	peers    *rpc.Peers
	ledger   *ledger.Ledger
	log      *slog.Logger
	notary   *notary
	recovery *recovery

	more      chan struct{} // has a token when the routes should be sent again
	moreHosts chan struct{} // has a token when hosts should be stored
	missed    atomic.Bool   // a node did not answer when the routes were last sent

	mu       sync.Mutex // guards the fields below
	version  uint64
	hosts    string                          // the next value of raftfsm.SettingRoutedHosts
	sent     map[string]*pb.SetRoutesRequest // by node id, the last table that it accepted
	withheld map[string]bool                 // ids of instances that get no requests, because they are about to stop
}

// withhold leaves instances out of the routes until the returned function is called.
func (rt *router) withhold(instances []*pb.Instance) (end func()) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if rt.withheld == nil {
		rt.withheld = map[string]bool{}
	}
	for _, i := range instances {
		rt.withheld[i.GetInstanceId()] = true
	}
	return func() {
		rt.mu.Lock()
		defer rt.mu.Unlock()
		for _, i := range instances {
			delete(rt.withheld, i.GetInstanceId())
		}
		rt.again()
	}
}

// forget makes the leader send a node the routes again, or all nodes if the id is empty.
func (rt *router) forget(nodeID string) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if nodeID == "" {
		clear(rt.sent)
		return
	}
	delete(rt.sent, nodeID)
	rt.again()
}

// again makes the leader look at the routes again.
func (rt *router) again() { wake.Up(rt.more) }

// keepRoutes keeps the HTTP routes of all nodes up to date, while this node leads. After each round
// it calls then, which may add work that ends with the leadership.
func (rt *router) keepRoutes(then func(*sync.WaitGroup)) {
	if rt.recovery.waitRecovered(rt.term.ctx) != nil { // before that, routes may be missing
		return
	}
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(rt.keepRoutesOfSick)
	work.Go(rt.keepHosts)
	for resent := time.Now(); ; {
		began, members := time.Now(), rt.cluster.Changed()
		round := time.NewTimer(routeRound)
		if failed := rt.sendRoutesToWell(rt.term.ctx); failed > 0 {
			round.Reset(routeAgain)
		}
		then(&work)
		select {
		case <-rt.ledger.RoutesChanged():
		case <-members:
		case <-rt.more:
		case <-round.C:
			if time.Since(resent) >= routeRound { // a retry is only for the nodes that have failed
				rt.forget("")
				resent = time.Now()
			}
		case <-rt.term.ctx.Done():
			round.Stop()
			return
		}
		round.Stop()
		retry.Pause(rt.term.ctx, burst-time.Since(began))
	}
}

// keepRoutesOfSick serves the nodes that are set aside in rounds of their own, so that they hold up
// no other node.
func (rt *router) keepRoutesOfSick() {
	for range wake.Every(rt.term.ctx, routeAgain) {
		if slices.ContainsFunc(rt.cluster.Members(), isAside) {
			rt.sendRoutesIf(rt.term.ctx, isAside)
		}
	}
}

func isAside(m cluster.Member) bool { return m.Aside != nil && !m.Self }

func (rt *router) sendRoutesToWell(ctx context.Context) (failed int) {
	failed = rt.sendRoutesIf(ctx, func(m cluster.Member) bool { return !isAside(m) })
	rt.missed.Store(failed > 0)
	return failed
}

// announceRoutes sends the HTTP routes to all nodes, but waits only a short time for their
// answers. keepRoutes tries the slow nodes again.
func (rt *router) announceRoutes(ctx context.Context) {
	patience := announceTimeout
	if rt.missed.Load() {
		patience = announceBriefly
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	rt.sendRoutesToWell(ctx)
}

// sendRoutes sends the HTTP routes to all reachable nodes that don't have them. It returns how many
// did not answer. Before the recovery it sends nothing: the leader doesn't know all instances yet.
func (rt *router) sendRoutes(ctx context.Context) (failed int) {
	return rt.sendRoutesIf(ctx, reachable)
}

// sendRoutesIf is like sendRoutes, for some of the nodes.
func (rt *router) sendRoutesIf(ctx context.Context, chosen func(cluster.Member) bool) (failed int) {
	select {
	case <-rt.recovery.recovered:
	default:
		return 0
	}
	rt.mu.Lock()
	rt.version++
	incomplete := rt.recovery.anyUnseen() // check this first: the ledger may learn more meanwhile
	routed := slices.DeleteFunc(rt.ledger.Routed(), func(i *pb.Instance) bool { return rt.withheld[i.GetInstanceId()] })
	table := &pb.SetRoutesRequest{Routes: rt.nodes.routes(rt.notary.onlyProven(routed)), Version: rt.version}
	if incomplete {
		table.Routes = rt.nodes.withReleasedRoutes(table.GetRoutes())
	}
	table.PreviewHosts, table.FormerHosts = previewHosts(rt.nodes.fsm), rt.formerHostsLocked(table.GetRoutes())
	rt.mu.Unlock()
	var g errgroup.Group
	g.SetLimit(sendAtOnce)
	var mu sync.Mutex // guards failed
	for _, m := range rt.cluster.Members() {
		if !reachable(m) || !chosen(m) || rt.has(m.NodeID, table) {
			continue
		}
		g.Go(func() error {
			if err := rt.sendRoutesTo(ctx, m, table); err != nil {
				rt.log.DebugContext(ctx, "could not send the HTTP routes to a node; retrying", "peer", m.Name, "err", err)
				mu.Lock()
				defer mu.Unlock()
				failed++
			}
			return nil
		})
	}
	_ = g.Wait() // errors are counted
	return failed
}

func (rt *router) has(nodeID string, table *pb.SetRoutesRequest) bool {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	sent := rt.sent[nodeID]
	same := func(a, b *pb.Route) bool { return proto.Equal(a, b) }
	sameHost := func(a, b *pb.FormerHost) bool {
		return a.GetHost() == b.GetHost() && slices.Equal(a.GetApps(), b.GetApps())
	}
	return sent != nil && slices.EqualFunc(sent.GetRoutes(), table.GetRoutes(), same) &&
		slices.EqualFunc(sent.GetFormerHosts(), table.GetFormerHosts(), sameHost) &&
		slices.Equal(sent.GetPreviewHosts(), table.GetPreviewHosts())
}

func (rt *router) sendRoutesTo(ctx context.Context, m cluster.Member, table *pb.SetRoutesRequest) error {
	conn := rt.peers.Conn(m.NodeID, m.RPCAddr)
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	_, err := pb.NewIngressServiceClient(conn).SetRoutes(ctx, &pb.SetRoutesRequest{
		Fence: rt.term.fenceFor(m.NodeID), Routes: table.GetRoutes(), Version: table.GetVersion(),
		PreviewHosts: table.GetPreviewHosts(), FormerHosts: table.GetFormerHosts(),
	})
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if err != nil {
		delete(rt.sent, m.NodeID) // it may have either table
		return err
	}
	if rt.sent[m.NodeID].GetVersion() < table.GetVersion() {
		rt.sent[m.NodeID] = table
	}
	return nil
}

// routes returns the HTTP routes of those instances that run or have run.
func (d *directory) routes(routed []*pb.Instance) []*pb.Route {
	apps := map[string]string{} // by the name of instances
	for _, i := range routed {
		apps[i.GetSpec().GetName()] = cmp.Or(i.GetSpec().GetApp(), apps[i.GetSpec().GetName()])
	}
	all := routesOf(routed, func(nodeID string) cluster.Member {
		m, _ := d.member(nodeID)
		return m
	})
	for _, r := range all {
		r.Maintenance = inMaintenance(d.fsm, apps[r.GetName()])
	}
	return withPausedRoutes(all, d.fsm.NewestReleases())
}

// withReleasedRoutes adds the missing routes of the apps' current releases, without targets. Their
// instances may be on a node that hasn't answered yet, and clients don't retry after a 404.
func (d *directory) withReleasedRoutes(all []*pb.Route) []*pb.Route {
	var expected []*pb.Instance
	for _, newest := range d.fsm.NewestReleases() {
		for _, c := range release.History(d.fsm.Releases(newest.GetApp())).Current().GetComponents() {
			if c.GetCount() > 0 {
				moving := &pb.Instance{Spec: c.GetSpec(), Status: pb.InstanceStatus_INSTANCE_STATUS_RESTARTING, Generation: 2}
				expected = append(expected, moving)
			}
		}
	}
	for _, r := range d.routes(expected) {
		if !slices.ContainsFunc(all, func(other *pb.Route) bool { return proto.Equal(other.GetRoute(), r.GetRoute()) }) {
			all = append(all, r)
		}
	}
	return all
}

// routesOf derives the HTTP routes from records, sorted by host and path. If several names claim a
// route, which may happen during a partition, the oldest one keeps it. A replaced instance keeps
// its requests while the node of the new one is not alive. An instance that is restarting or moving
// keeps its route, so that clients are told to try again.
func routesOf(records []*pb.Instance, member func(nodeID string) cluster.Member) []*pb.Route {
	replaced := map[string]bool{}
	runs := func(i *pb.Instance) bool { return i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING }
	records = slices.DeleteFunc(records, func(i *pb.Instance) bool {
		hasRun := i.GetStartedAt() != nil || i.GetGeneration() > 1
		return !runs(i) && (!hasRun || !fact.Live(i.GetStatus()))
	})
	for _, i := range records {
		if !runs(i) {
			continue
		}
		for _, id := range i.GetSpec().GetReplaces() {
			replaced[id] = replaced[id] || member(i.GetNodeId()).State == "alive"
		}
	}
	slices.SortFunc(records, func(a, b *pb.Instance) int {
		return cmp.Or(a.GetCreatedAt().AsTime().Compare(b.GetCreatedAt().AsTime()),
			strings.Compare(a.GetInstanceId(), b.GetInstanceId()))
	})
	newest := map[string]*pb.InstanceSpec{} // of static files, by name and route
	for _, i := range records {
		if runs(i) && i.GetSpec().GetStatic() && !replaced[i.GetInstanceId()] && member(i.GetNodeId()).State == "alive" {
			for _, r := range i.GetSpec().GetHttp() {
				newest[i.GetSpec().GetName()+" "+fact.RouteText(r)] = i.GetSpec()
			}
		}
	}
	byText := map[string]*pb.Route{}
	for _, i := range records {
		if replaced[i.GetInstanceId()] {
			continue
		}
		for _, r := range i.GetSpec().GetHttp() {
			route := byText[fact.RouteText(r)]
			if route == nil {
				route = &pb.Route{Route: r, Name: i.GetSpec().GetName(), App: i.GetSpec().GetApp()}
				byText[fact.RouteText(r)] = route
			}
			route.Process = route.GetProcess() || i.GetSpec().GetProcess()
			route.Secrets = route.GetSecrets() || len(i.GetSpec().GetSecrets()) > 0
			route.Password = route.GetPassword() || i.GetSpec().GetBasicAuth() != ""
			route.MaxBodyBytes = max(route.GetMaxBodyBytes(), i.GetSpec().GetHttpMaxBodyBytes())
			route.Redirects, route.Preview = i.GetSpec().GetRedirect() != "", i.GetSpec().GetPreviewOf() != ""
			// New static files also have the scripts of old pages, but old ones lack those of new pages.
			outdated := slices.Contains(newest[route.GetName()+" "+fact.RouteText(r)].GetEarlierFiles(), i.GetSpec().GetModuleHash())
			if runs(i) && route.GetName() == i.GetSpec().GetName() && !outdated {
				route.Headers, route.RateLimit = i.GetSpec().GetHeaders(), i.GetSpec().GetRateLimit()
				route.Targets = append(route.Targets, &pb.RouteTarget{
					InstanceId: i.GetInstanceId(), NodeId: i.GetNodeId(), RpcAddr: member(i.GetNodeId()).RPCAddr,
					Release: i.GetSpec().GetRelease(),
				})
			}
		}
	}
	all := make([]*pb.Route, 0, len(byText))
	for _, route := range byText {
		all = append(all, route)
	}
	slices.SortFunc(all, func(a, b *pb.Route) int {
		return cmp.Or(strings.Compare(a.GetRoute().GetHost(), b.GetRoute().GetHost()),
			strings.Compare(a.GetRoute().GetPath(), b.GetRoute().GetPath()))
	})
	return all
}

// checkClaims returns an error if live instances already serve one of the spec's routes with
// another name. Unless the spec belongs to an update, they must also have the same module.
func checkClaims(records []*pb.Instance, spec *pb.InstanceSpec) error {
	for _, i := range records {
		for _, r := range i.GetSpec().GetHttp() {
			taken := slices.ContainsFunc(spec.GetHttp(), func(mine *pb.HTTPRoute) bool { return proto.Equal(mine, r) })
			name := i.GetSpec().GetName()
			switch {
			case !taken:
			case name != spec.GetName() && i.GetSpec().GetApp() != "":
				return rpc.Errorf(rpc.InvalidRequest, "route %s belongs to %q: choose another host or path, such as app.example.com/, "+
					"or first deploy the app %s without this route", fact.RouteText(r), name, i.GetSpec().GetApp())
			case name != spec.GetName():
				return rpc.Errorf(rpc.InvalidRequest, "route %s belongs to %q: choose another route, or run `wasmatrix stop %s` first",
					fact.RouteText(r), name, name)
			case i.GetSpec().GetModuleHash() != spec.GetModuleHash() && len(spec.GetReplaces()) == 0 && spec.GetUpdateId() == "":
				if fact.TraitsOf(spec).Files {
					return rpc.Errorf(rpc.InvalidRequest, "%q already serves route %s: to replace its files, run "+
						"`wasmatrix update --static DIR %s`", name, fact.RouteText(r), name)
				}
				return rpc.Errorf(rpc.InvalidRequest, "%q already serves route %s with another module: to replace it, run "+
					"`wasmatrix update %s MODULE`", name, fact.RouteText(r), name)
			}
		}
	}
	return nil
}

// ListRoutes returns the HTTP routes of all running instances.
func (s *Server) ListRoutes(ctx context.Context, _ *pb.ListRoutesRequest) (*pb.ListRoutesResponse, error) {
	from, err := s.source(ctx)
	if err != nil {
		return nil, err
	}
	resp := &pb.ListRoutesResponse{Copy: from.copy}
	routed := from.ledger.Routed()
	if from.lead != nil {
		routed = from.lead.notary.onlyProven(routed)
	}
	for _, r := range s.routes(routed) {
		running := 0
		for _, target := range r.GetTargets() {
			if from.silent[target.GetNodeId()] == nil {
				running++
			}
		}
		resp.Routes = append(resp.Routes, &pb.RouteStatus{Route: r.GetRoute(), Name: r.GetName(), Instances: uint32(running)})
	}
	s.board.describe(resp.GetRoutes())
	s.describeCertificates(resp.GetRoutes())
	return resp, nil
}

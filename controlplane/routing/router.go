package routing

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// routeRound is how often all nodes are sent the HTTP routes, in case one has lost them. Changes
	// are sent immediately.
	routeRound = 10 * time.Second
	// RouteAgain is the delay before nodes that did not answer are sent the routes again.
	RouteAgain = time.Second
	// announceTimeout limits how long a start waits for nodes to take its routes. announceBriefly
	// applies after a node has missed them, so that a frozen node doesn't hold up every start.
	announceTimeout = 2 * time.Second
	announceBriefly = 200 * time.Millisecond
)

// Router tells the nodes about HTTP routes.
type Router struct {
	term     *leadership.Term
	nodes    *view.Directory
	cluster  view.Cluster
	peers    *rpc.Peers
	ledger   *ledger.Ledger
	log      *slog.Logger
	notary   *leadership.Notary
	recovery *leadership.Recovery

	more      chan struct{} // has a token when the routes should be sent again
	moreHosts chan struct{} // has a token when hosts should be stored
	missed    atomic.Bool   // a node did not answer when the routes were last sent

	mu       sync.Mutex // guards the fields below
	version  uint64
	hosts    string                          // the next value of raftfsm.SettingRoutedHosts
	sent     map[string]*pb.SetRoutesRequest // by node id, the last table that it accepted
	withheld map[string]bool                 // ids of instances that get no requests, because they are about to stop
}

// NewRouter returns the router of a term.
func NewRouter(v *view.View, t *leadership.Term, r *leadership.Recovery, n *leadership.Notary) *Router {
	return &Router{
		term: t, nodes: v.Directory, cluster: v.Cluster, peers: v.Peers, ledger: v.Ledger, log: v.Log, notary: n, recovery: r,
		more: make(chan struct{}, 1), moreHosts: make(chan struct{}, 1), sent: map[string]*pb.SetRoutesRequest{},
	}
}

// Withhold leaves instances out of the routes until the returned function is called.
func (rt *Router) Withhold(instances []*pb.Instance) (end func()) {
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
		rt.Again()
	}
}

// Forget makes the leader send a node the routes again, or all nodes if the id is empty.
func (rt *Router) Forget(nodeID string) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if nodeID == "" {
		clear(rt.sent)
		return
	}
	delete(rt.sent, nodeID)
	rt.Again()
}

// Again makes the leader look at the routes again.
func (rt *Router) Again() { wake.Up(rt.more) }

// Run keeps the HTTP routes of all nodes up to date, while this node leads. After each round
// it calls then, which may add work that ends with the leadership.
func (rt *Router) Run(then func(*sync.WaitGroup)) {
	if rt.recovery.WaitRecovered(rt.term.Ctx) != nil { // before that, routes may be missing
		return
	}
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(rt.keepRoutesOfSick)
	work.Go(rt.keepHosts)
	for resent := time.Now(); ; {
		began, members := time.Now(), rt.cluster.Changed()
		round := time.NewTimer(routeRound)
		if failed := rt.sendRoutesToWell(rt.term.Ctx); failed > 0 {
			round.Reset(RouteAgain)
		}
		then(&work)
		select {
		case <-rt.ledger.RoutesChanged():
		case <-members:
		case <-rt.more:
		case <-round.C:
			if time.Since(resent) >= routeRound { // a retry is only for the nodes that have failed
				rt.Forget("")
				resent = time.Now()
			}
		case <-rt.term.Ctx.Done():
			round.Stop()
			return
		}
		round.Stop()
		retry.Pause(rt.term.Ctx, view.Burst-time.Since(began))
	}
}

// keepRoutesOfSick serves the nodes that are set aside in rounds of their own, so that they hold up
// no other node.
func (rt *Router) keepRoutesOfSick() {
	for range wake.Every(rt.term.Ctx, RouteAgain) {
		if slices.ContainsFunc(rt.cluster.Members(), isAside) {
			rt.sendRoutesIf(rt.term.Ctx, isAside)
		}
	}
}

func isAside(m cluster.Member) bool { return m.Aside != nil && !m.Self }

func (rt *Router) sendRoutesToWell(ctx context.Context) (failed int) {
	failed = rt.sendRoutesIf(ctx, func(m cluster.Member) bool { return !isAside(m) })
	rt.missed.Store(failed > 0)
	return failed
}

// Announce sends the HTTP routes to all nodes, but waits only a short time for their
// answers. Run tries the slow nodes again.
func (rt *Router) Announce(ctx context.Context) {
	patience := announceTimeout
	if rt.missed.Load() {
		patience = announceBriefly
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	rt.sendRoutesToWell(ctx)
}

// Send sends the HTTP routes to all reachable nodes that don't have them. It returns how many
// did not answer. Before the recovery it sends nothing: the leader doesn't know all instances yet.
func (rt *Router) Send(ctx context.Context) (failed int) {
	return rt.sendRoutesIf(ctx, view.Reachable)
}

// sendRoutesIf is like Send, for some of the nodes.
func (rt *Router) sendRoutesIf(ctx context.Context, chosen func(cluster.Member) bool) (failed int) {
	if rt.recovery.Recovering() {
		return 0
	}
	rt.mu.Lock()
	rt.version++
	incomplete := rt.recovery.AnyUnseen() // check this first: the ledger may learn more meanwhile
	routed := slices.DeleteFunc(rt.ledger.Routed(), func(i *pb.Instance) bool { return rt.withheld[i.GetInstanceId()] })
	table := &pb.SetRoutesRequest{Routes: Table(rt.nodes, rt.notary.OnlyProven(routed)), Version: rt.version}
	if incomplete {
		table.Routes = withReleasedRoutes(rt.nodes, table.GetRoutes())
	}
	table.PreviewHosts, table.FormerHosts = previewHosts(rt.nodes.FSM), rt.formerHostsLocked(table.GetRoutes())
	rt.mu.Unlock()
	var g errgroup.Group
	g.SetLimit(view.SendAtOnce)
	var mu sync.Mutex // guards failed
	for _, m := range rt.cluster.Members() {
		if !view.Reachable(m) || !chosen(m) || rt.has(m.NodeID, table) {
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

func (rt *Router) has(nodeID string, table *pb.SetRoutesRequest) bool {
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

func (rt *Router) sendRoutesTo(ctx context.Context, m cluster.Member, table *pb.SetRoutesRequest) error {
	conn := rt.peers.Conn(m.NodeID, m.RPCAddr)
	ctx, cancel := context.WithTimeout(ctx, view.SendTimeout)
	defer cancel()
	_, err := pb.NewIngressServiceClient(conn).SetRoutes(ctx, &pb.SetRoutesRequest{
		Fence: rt.term.FenceFor(m.NodeID), Routes: table.GetRoutes(), Version: table.GetVersion(),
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

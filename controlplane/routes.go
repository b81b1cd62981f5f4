package controlplane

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
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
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

// newRouter returns the router of a term.
func newRouter(v *View, t *term, r *recovery, n *notary) *router {
	return &router{
		term: t, nodes: v.directory, cluster: v.cluster, peers: v.peers, ledger: v.ledger, log: v.log, notary: n, recovery: r,
		more: make(chan struct{}, 1), moreHosts: make(chan struct{}, 1), sent: map[string]*pb.SetRoutesRequest{},
	}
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
	if rt.recovery.recovering() {
		return 0
	}
	rt.mu.Lock()
	rt.version++
	incomplete := rt.recovery.anyUnseen() // check this first: the ledger may learn more meanwhile
	routed := slices.DeleteFunc(rt.ledger.Routed(), func(i *pb.Instance) bool { return rt.withheld[i.GetInstanceId()] })
	table := &pb.SetRoutesRequest{Routes: routeTable(rt.nodes, rt.notary.onlyProven(routed)), Version: rt.version}
	if incomplete {
		table.Routes = withReleasedRoutes(rt.nodes, table.GetRoutes())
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

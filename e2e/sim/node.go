package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/agent"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// node is a member of the cluster, with the state that outlives its process.
type node struct {
	sim            *Sim
	id, name, addr string
	voter          *voter // nil if it is not a voter
	dir            string // has a journal for each life, and the files with copies and claims

	badDisk atomic.Bool // gossip says so; the disk works all the same

	lives int
	life  *life // nil while its process is not running
	next  *node // the node that has taken over its host, after its disk was wiped
}

// current returns the newest node on the same host.
func (n *node) current() *node {
	for n.next != nil {
		n = n.next
	}
	return n
}

// life is a process of a node, with the components that package node would create.
type life struct {
	node    *node
	addr    string
	journal string
	ctx     context.Context //nolint:containedctx // represents the lifetime of the process
	end     context.CancelFunc
	work    sync.WaitGroup

	fsm     *raftfsm.FSM
	random  *rand.Rand    // for retries of its registration
	refused map[int]error // errors of log entries by index; guarded by quorum.mu
	cluster *clusterView
	agent   *agent.Agent
	control *controlplane.Server
	ready   *health.Server // nil without a script
	self    pb.ControlPlaneServiceClient

	unary   map[string]unaryMethod
	streams map[string]streamMethod
	before  []grpc.UnaryServerInterceptor
	around  []grpc.StreamServerInterceptor

	followed sync.Map // copies of jobs
}

type unaryMethod struct {
	impl any
	desc grpc.MethodDesc
}

type streamMethod struct {
	impl any
	desc grpc.StreamDesc
}

// start starts the node's process with the journal of the previous one.
func (n *node) start() error {
	n.lives++
	l := &life{
		node: n, addr: n.addr, journal: filepath.Join(n.dir, fmt.Sprint(n.lives)), fsm: raftfsm.New(),
		random: rand.New(rand.NewPCG(n.sim.Seed, uint64(n.lives))), refused: map[int]error{},
		unary: map[string]unaryMethod{}, streams: map[string]streamMethod{},
	}
	l.ctx, l.end = context.WithCancel(context.Background())
	log := n.sim.log.With("at", n.name)
	if n.sim.log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	l.cluster = newClusterView(n.sim, l)
	peers := rpc.NewPeersOver(n.sim.net.dial(l))
	var err error
	l.agent, err = agent.New(agent.Config{
		NodeID: n.id, NodeName: n.name, JournalDir: l.journal, OnLeader: l.cluster.SetLeaderHint, Log: log,
		Providers: providers{node: n},
	}, n.sim.engine, n.sim.store, peers, votersOf{l.cluster})
	if err != nil {
		return err
	}
	l.control = controlplane.New(controlplane.Config{
		NodeID: n.id, NodeName: n.name, RPCAddr: n.addr, CopiesPath: filepath.Join(n.dir, "copies"), Log: log,
		ClaimsPath: filepath.Join(n.dir, "claims"), ConfiguredAt: n.sim.quorum.changedAt,
	}, l.cluster, l.fsm, peers, l.agent)
	l.before, l.around = rpc.Interceptors(rpc.ServerConfig{Leader: leaderOf{l.cluster, l.control}, Peers: peers, Log: log})
	l.agent.Register(l)
	l.control.Register(l)
	if n.sim.script != nil { // the checks of a random round don't wait for instances to return after a drain
		l.ready = health.NewServer()
		l.ready.SetServingStatus(pb.ControlPlaneService_ServiceDesc.ServiceName, healthpb.HealthCheckResponse_SERVING)
		healthpb.RegisterHealthServer(l, l.ready)
	}
	self := peers.Conn(n.id, n.addr)
	l.self = pb.NewControlPlaneServiceClient(self)

	for id := range l.agent.Resuming() {
		l.work.Go(func() { l.followJob(id) })
	}
	n.life = l
	if n.voter != nil {
		n.sim.quorum.start(n.voter, l)
	}
	n.sim.net.change(func() { n.sim.net.nodes[n.addr] = l })
	for _, run := range []func(context.Context) error{l.agent.Run, l.control.Run, l.keepContact, l.register} {
		l.work.Go(func() {
			if err := run(l.ctx); err != nil && l.ctx.Err() == nil {
				n.sim.fail(fmt.Errorf("a component of %s failed: %w", n.name, err))
			}
		})
	}
	return nil
}

// kill kills the node's process. The next one gets a copy of its journal.
func (n *node) kill() error {
	l := n.life
	n.sim.net.change(func() { delete(n.sim.net.nodes, n.addr) }) // first, so that it sends nothing that is missing in the copy
	if n.voter != nil {
		n.sim.quorum.end(n.voter)
	}
	n.life = nil
	// Copy the journal now, because the agent still writes to it while it shuts down.
	err := os.CopyFS(filepath.Join(n.dir, fmt.Sprint(n.lives+1)), os.DirFS(l.journal))
	l.end()
	l.work.Wait()
	return err
}

// RegisterService implements grpc.ServiceRegistrar.
func (l *life) RegisterService(desc *grpc.ServiceDesc, impl any) {
	for _, m := range desc.Methods {
		l.unary["/"+desc.ServiceName+"/"+m.MethodName] = unaryMethod{impl, m}
	}
	for _, s := range desc.Streams {
		l.streams["/"+desc.ServiceName+"/"+s.StreamName] = streamMethod{impl, s}
	}
}

// agentService returns the node's agent, to observe it without the network.
func (l *life) agentService() pb.NodeAgentServiceServer {
	return l.streams[pb.NodeAgentService_ListInstances_FullMethodName].impl.(pb.NodeAgentServiceServer)
}

// serve handles a unary call.
func (l *life) serve(ctx context.Context, method string, raw []byte) ([]byte, error) {
	m, known := l.unary[method]
	if !known {
		return nil, status.Errorf(codes.Unimplemented, "unknown method %s", method)
	}
	chain := func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		info.FullMethod = method
		l.node.sim.log.DebugContext(ctx, "serving", "at", l.node.name, "method", path.Base(method), "request", req)
		l.followOrder(req)
		defer l.followOrder(req)
		next := handler
		if plant := l.node.sim.Plant; plant != nil {
			next = func(ctx context.Context, req any) (any, error) {
				return plant(l.node.name, req, func() (any, error) { return handler(ctx, req) })
			}
		}
		for i := len(l.before) - 1; i >= 0; i-- {
			inner, interceptor := next, l.before[i]
			next = func(ctx context.Context, req any) (any, error) { return interceptor(ctx, req, info, inner) }
		}
		return next(ctx, req)
	}
	resp, err := m.desc.Handler(m.impl, ctx, func(into any) error { return unmarshal(raw, into) }, chain)
	l.node.sim.log.DebugContext(ctx, "served", "at", l.node.name, "method", path.Base(method), "answer", resp, "err", err)
	if err != nil {
		return nil, err
	}
	return marshal(resp)
}

// serveStream handles a streaming call.
func (l *life) serveStream(method string, ss grpc.ServerStream) error {
	m, known := l.streams[method]
	if !known {
		return status.Errorf(codes.Unimplemented, "unknown method %s", method)
	}
	info := &grpc.StreamServerInfo{FullMethod: method, IsClientStream: m.desc.ClientStreams, IsServerStream: m.desc.ServerStreams}
	next := m.desc.Handler
	for i := len(l.around) - 1; i >= 0; i-- {
		inner, interceptor := next, l.around[i]
		next = func(srv any, ss grpc.ServerStream) error { return interceptor(srv, ss, info, inner) }
	}
	return next(m.impl, ss)
}

// register keeps the node registered, like package node.
func (l *life) register(ctx context.Context) error {
	var due time.Time
	registered := false
	for {
		changed := l.cluster.Changed()
		if (registered || l.cluster.Leadership().NodeID != "") && !time.Now().Before(due) {
			err := l.registerOnce(ctx)
			due = time.Now().Add(30 * time.Second)
			switch {
			case rpc.CodeOf(err) == rpc.InvalidRequest:
				return err
			case err != nil:
				due = time.Now().Add(time.Second)
			default:
				registered = true
			}
		}
		wait := time.Until(due)
		if wait <= 0 {
			wait = 30 * time.Second
		}
		timer := time.NewTimer(wait)
		select {
		case <-changed:
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return nil
		}
		timer.Stop()
	}
}

func (l *life) registerOnce(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	self := &pb.Node{
		NodeId: l.node.id, Name: l.node.name, RpcAddr: l.addr, State: pb.NodeState_NODE_STATE_ACTIVE,
		Limits:       &pb.NodeLimits{MaxInstances: 1000, MaxMemoryBytes: 1 << 40, MaxCpuMillicores: 4000},
		Capabilities: append(feature.Names(), capability.TypeSQL),
		Labels:       map[string]string{"on": l.node.name},
	}
	return retry(ctx, l.random, func(ctx context.Context) error {
		self := proto.CloneOf(self)
		self.Epoch = l.agent.Epoch()
		resp, err := l.self.RegisterNode(ctx, &pb.RegisterNodeRequest{Node: self, ClusterId: clusterID,
			Resuming: l.agent.Resuming(), ResumingNames: l.agent.NamesInApps(l.agent.Resuming()), Journal: l.agent.JournalState()})
		if err == nil {
			l.agent.Resume(resp)
		}
		return err
	})
}

// keepContact renews the agent's lease from the leader, like package node.
func (l *life) keepContact(ctx context.Context) error {
	for {
		var next <-chan time.Time
		if req := l.agent.ContactRequest(); req != nil {
			sent := time.Now()
			call, cancel := context.WithTimeout(ctx, time.Second)
			resp, err := l.self.RenewContact(call, req)
			cancel()
			if err == nil {
				err = l.agent.Contact(sent, resp)
			}
			next = time.After(time.Second)
			if err != nil || len(resp.GetCleared()) < len(req.GetWaiting()) {
				next = time.After(200 * time.Millisecond)
			}
		}
		select {
		case <-l.agent.ContactWanted():
		case <-next:
		case <-ctx.Done():
			return nil
		}
	}
}

var errDown = errors.New("its process is not running")

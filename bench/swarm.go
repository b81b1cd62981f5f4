package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	swarmBeat       = 5 * time.Second
	swarmGossipPort = 7500
	swarmRPCPort    = 7501
	// joinTogether is how many simulated agents join at the same time.
	joinTogether = 100
	// sharing is how many simulated agents report through the same connection. With one for each, this
	// process would need more open files than most systems allow.
	sharing = 20
)

// manyAgents measures a leader with 1,000 agents and 100,000 instances. Five nodes are real. The
// agents are simulated in this process: they gossip, register and report to all voters, but don't
// run anything. They have no certificates, so the cluster works without authentication.
func manyAgents(b *bench) {
	c := b.product.Insecure().Form(b, 5, "--label", "real=yes")
	b.threeVoters(c)
	hash := b.warm(c, b.small())
	began := time.Now()
	const agents, instances = 1000, 100 // instances of each agent
	s := newSwarm(b, c, hash, agents, instances)
	const wanted = agents * instances
	const nearly = wanted * 95 / 100 // at any time, some simulated agents are late
	rig.Wait(b, "the leader to list all instances", 5*time.Minute, func() error { return knows(c, wanted) })
	const with = ", with 100,000 instances on 1,000 simulated agents"
	report(b, "time until all have joined"+with, time.Since(began), 0, "")

	leader := c.Leader()
	settle(30 * time.Second) // the cluster is busy at first
	before := b.cpuTime(leader)
	const watched = 30 * time.Second
	settle(watched)
	report(b, "CPU of the leader"+with, 100*float64(b.cpuTime(leader)-before)/float64(watched), 100, "% of a core")
	report(b, "memory (RSS) of the leader"+with, float64(b.rss(leader))/mib, 1.5*1024, "MiB")

	var took, rebuilt []time.Duration
	for range min(b.rounds, 3) {
		settle(15 * time.Second) // a returned node receives full reports from all agents, on the same machine
		leader := c.Leader()
		client := b.dial(c.Followers()[0])
		began := time.Now()
		leader.Kill()
		startOnReal(b, client, hash)
		took = append(took, time.Since(began))
		rig.Wait(b, "the new leader to list nearly all instances", patience, func() error { return knows(c, nearly) })
		rebuilt = append(rebuilt, time.Since(began))
		leader.Restart()
		rig.Wait(b, "the node to return", patience, func() error { _, err := leader.TryStatus(); return err })
		b.threeVoters(c)
	}
	report(b, "leader killed until the next start succeeds"+with+", median", quantile(took, 0.5), 3*time.Second, "")
	report(b, "leader killed until the new one lists 95 % of the instances"+with+", median", quantile(rebuilt, 0.5), 0, "")
	s.end()
}

// growth measures what idle agents cost the leader.
func growth(b *bench) {
	agents := b.agents
	c := b.product.Insecure().Form(b, 3)
	b.threeVoters(c)
	hash := b.warm(c, b.small())
	const instances = 10
	with := fmt.Sprintf(" with %d simulated agents", agents)
	began := time.Now()
	s := newSwarm(b, c, hash, agents, instances)
	rig.Wait(b, "the leader to list all instances", 10*time.Minute, func() error { return knows(c, agents*instances) })
	report(b, "time until all have joined"+with, time.Since(began), 0, "")

	settle(time.Minute) // the cluster is busy at first
	leader := c.Leader()
	cpu, messages := b.cpuTime(leader), s.messages(leader)
	const watched = time.Minute
	settle(watched)
	report(b, "CPU of the leader"+with, 100*float64(b.cpuTime(leader)-cpu)/float64(watched), 0, "% of a core")
	report(b, "memory (RSS) of the leader"+with, float64(b.rss(leader))/mib, 0, "MiB")
	report(b, "messages from and to the leader"+with, float64(s.messages(leader)-messages)/watched.Seconds(), 0, "per second")
	s.end()
	for _, n := range c.Nodes() {
		n.Kill()
	}
}

// knows returns an error until the leader has finished recovering and lists enough running
// instances.
func knows(c *rig.Cluster, wanted int) error {
	status, err := c.Any().TryStatus()
	switch {
	case err != nil:
		return err
	case status.Recovering:
		return errors.New("the leader is recovering")
	case status.Instances["running"] < wanted:
		return fmt.Errorf("%d of %d instances are listed", status.Instances["running"], wanted)
	}
	return nil
}

// startOnReal starts an instance on a real node.
func startOnReal(b *bench, client pb.ControlPlaneServiceClient, hash string) {
	b.request(client, &pb.StartInstanceRequest{
		InstanceIds: []string{uuid.Must(uuid.NewV7()).String()},
		Spec: &pb.InstanceSpec{
			Name: "real", ModuleHash: hash, Args: []string{"forever"}, MemoryLimitBytes: mib,
			Constraints: map[string]string{"real": "yes"},
		},
	})
}

// swarm is a set of simulated agents.
type swarm struct {
	b         *bench
	instances int // of each agent
	cancel    context.CancelFunc
	work      errgroup.Group
	server    *grpc.Server
	gossip    *gossip
	peers     *rpc.Peers
	nodes     []*rig.Node              // the real ones
	traffic   map[string]*atomic.Int64 // messages from and to real nodes, by IP
	calls     atomic.Int64             // messages of the leader's calls

	mu     sync.Mutex            // guards agents
	agents map[string]*simulated // by IP
}

// simulated is a simulated agent.
type simulated struct {
	node   *pb.Node
	ip     string
	bootID string
	all    []*pb.Instance
}

func newSwarm(b *bench, c *rig.Cluster, hash string, agents, instances int) *swarm {
	ctx, cancel := context.WithCancel(context.Background())
	s := &swarm{
		b: b, instances: instances, cancel: cancel, peers: rpc.NewPeers(nil), nodes: c.Nodes(),
		traffic: map[string]*atomic.Int64{}, agents: map[string]*simulated{},
	}
	for _, n := range s.nodes {
		s.traffic[n.IP] = &atomic.Int64{}
	}
	s.listen()
	clusterID, members := c.Any().Status().ClusterID, c.Any().Members()
	for _, n := range s.nodes {
		s.work.Go(func() error { return s.gossip.disturb(ctx, n.Gossip(), members[n.Name].NodeID) })
	}
	for first := 0; first < agents; first += joinTogether {
		var group []*simulated
		for n := range min(joinTogether, agents-first) {
			group = append(group, s.simulate(first+n, hash))
		}
		if err := s.join(ctx, group, clusterID); err != nil {
			b.Fatal(err)
		}
	}
	return s
}

// listen opens the ports that all agents share.
func (s *swarm) listen() {
	gossip, err := listenGossip(s.count)
	if err != nil {
		s.b.Fatal(err)
	}
	s.gossip = gossip
	s.server = grpc.NewServer()
	pb.RegisterNodeAgentServiceServer(s.server, swarmService{swarm: s})
	pb.RegisterModuleServiceServer(s.server, swarmModules{swarm: s})
	s.b.Cleanup(s.end)
	ln, err := net.Listen("tcp", fmt.Sprintf("0.0.0.0:%d", swarmRPCPort))
	if err != nil {
		s.b.Fatal(err)
	}
	s.work.Go(gossip.run)
	s.work.Go(func() error {
		if err := s.server.Serve(ln); !errors.Is(err, grpc.ErrServerStopped) {
			return err
		}
		return nil
	})
}

// count counts a message from or to a real node.
func (s *swarm) count(addr string) {
	ip, _, _ := net.SplitHostPort(addr)
	if n := s.traffic[ip]; n != nil {
		n.Add(1)
	}
}

// messages returns how many messages the leader has exchanged with the agents.
func (s *swarm) messages(leader *rig.Node) int64 { return s.traffic[leader.IP].Load() + s.calls.Load() }

// simulate creates an agent. It can't become a voter.
func (s *swarm) simulate(n int, hash string) *simulated {
	ip := fmt.Sprintf("127.250.%d.%d", n/250, 1+n%250)
	now := timestamppb.Now()
	a := &simulated{
		ip: ip, bootID: uuid.NewString(),
		node: &pb.Node{
			NodeId: fmt.Sprintf("ffffffff-ffff-4fff-bfff-%012x", n), Name: fmt.Sprintf("simulated-%05d", n),
			Protocol: cluster.Protocol, Version: "simulated", Capabilities: feature.Names(),
			RpcAddr:    fmt.Sprintf("%s:%d", ip, swarmRPCPort),
			GossipAddr: fmt.Sprintf("%s:%d", ip, swarmGossipPort),
			HttpAddr:   fmt.Sprintf("%s:%d", ip, swarmRPCPort),
			Limits:     &pb.NodeLimits{MaxInstances: 10_000, MaxMemoryBytes: 64 << 30, MaxCpuMillicores: 16_000},
			State:      pb.NodeState_NODE_STATE_ACTIVE,
		},
	}
	for k := range s.instances {
		a.all = append(a.all, &pb.Instance{
			InstanceId: uuid.NewString(), NodeId: a.node.GetNodeId(), NodeName: a.node.GetName(), Generation: 1, Revision: 3,
			Status: pb.InstanceStatus_INSTANCE_STATUS_RUNNING, CreatedAt: now, PlacedAt: now, StartedAt: now,
			Spec: &pb.InstanceSpec{
				Name: fmt.Sprintf("app-%d", k), ModuleHash: hash, Args: []string{"forever"}, MemoryLimitBytes: 64 * mib,
				RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS,
					Backoff: durationpb.New(time.Second)},
			},
		})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.agents[ip] = a
	return a
}

// join connects agents to the cluster.
func (s *swarm) join(ctx context.Context, agents []*simulated, clusterID string) error {
	list, err := s.gossip.add(agents, clusterID)
	if err != nil {
		return err
	}
	for _, n := range s.nodes {
		if err := s.gossip.exchange(n.Gossip(), list); err != nil {
			return err
		}
	}
	for _, n := range s.nodes {
		for some := range slices.Chunk(agents, sharing) {
			s.work.Go(func() error { return s.report(ctx, some, n) })
		}
	}
	var joins errgroup.Group
	joins.SetLimit(8)
	for _, a := range agents {
		joins.Go(func() error { return s.register(ctx, a, clusterID) })
	}
	return joins.Wait()
}

func (s *swarm) register(ctx context.Context, a *simulated, clusterID string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return rpc.Retry(ctx, func(ctx context.Context) error {
		conn := s.peers.Conn("", s.nodes[0].RPC())
		_, err := pb.NewControlPlaneServiceClient(conn).RegisterNode(ctx,
			&pb.RegisterNodeRequest{Node: a.node, ClusterId: clusterID})
		return err
	})
}

// report keeps report streams of agents open to a node, and reconnects if necessary.
func (s *swarm) report(ctx context.Context, agents []*simulated, to *rig.Node) error {
	// Nodes limit the connections from one address.
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(agents[0].ip)}}
	conn, err := grpc.NewClient("passthrough:///"+to.RPC(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return from.DialContext(ctx, "tcp", addr) }))
	if err != nil {
		return err
	}
	defer conn.Close()
	var streams sync.WaitGroup
	defer streams.Wait()
	for _, a := range agents {
		streams.Go(func() {
			for ctx.Err() == nil {
				_ = s.reportOnce(ctx, a, conn, to) // the node may be down
				retry.Pause(ctx, 500*time.Millisecond)
			}
		})
	}
	return nil
}

func (s *swarm) reportOnce(ctx context.Context, a *simulated, conn *grpc.ClientConn, to *rig.Node) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewControlPlaneServiceClient(conn).ReportStatus(ctx)
	if err != nil {
		return err
	}
	send := func(m *pb.ReportStatusRequest) (*pb.ReportStatusResponse, error) {
		m.NodeId, m.BootId = a.node.GetNodeId(), a.bootID
		m.Load = &pb.NodeLoad{Instances: uint32(s.instances), CommittedMemoryBytes: uint64(s.instances) * 64 * mib}
		s.traffic[to.IP].Add(2)
		if err := stream.Send(m); err != nil {
			return nil, err
		}
		return stream.Recv()
	}
	seq := uint64(s.instances) + 1
	known, err := send(&pb.ReportStatusRequest{Seq: seq})
	if err != nil {
		return err
	}
	if known.GetBootId() != a.bootID || known.GetSeq() < seq {
		if _, err := send(&pb.ReportStatusRequest{Full: true, Seq: seq, Instances: a.all}); err != nil {
			return err
		}
	}
	beat := time.NewTicker(swarmBeat)
	defer beat.Stop()
	for {
		select {
		case <-beat.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		if _, err := send(&pb.ReportStatusRequest{AfterSeq: seq, Seq: seq}); err != nil {
			return err
		}
	}
}

func (s *swarm) end() {
	s.cancel()
	s.server.Stop()
	s.gossip.close()
	_ = s.work.Wait() // errors show in the results
	_ = s.peers.Close()
}

// called returns the agent that was called. All agents share a server, but have different
// addresses.
func (s *swarm) called(ctx context.Context) (*simulated, error) {
	s.calls.Add(2) // the request and the answer
	p, ok := peer.FromContext(ctx)
	if !ok {
		return nil, errors.New("the call has no peer address")
	}
	ip, _, err := net.SplitHostPort(p.LocalAddr.String())
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.agents[ip]; a != nil {
		return a, nil
	}
	return nil, rpc.Errorf(rpc.NodeNotFound, "no agent at %s", ip)
}

// swarmService implements the agent service.
type swarmService struct {
	pb.UnimplementedNodeAgentServiceServer

	swarm *swarm
}

// ListInstances implements the RPC.
func (s swarmService) ListInstances(req *pb.NodeAgentServiceListInstancesRequest,
	stream pb.NodeAgentService_ListInstancesServer) error {
	a, err := s.swarm.called(stream.Context())
	if err != nil {
		return err
	}
	resp := &pb.NodeAgentServiceListInstancesResponse{BootId: a.bootID, Seq: uint64(s.swarm.instances) + 1}
	if req.GetHaveBootId() == a.bootID && req.GetHaveSeq() == resp.GetSeq() {
		resp.Unchanged = true
	} else {
		resp.Instances = a.all
	}
	return stream.Send(resp)
}

// QueryInstance implements the RPC.
func (s swarmService) QueryInstance(ctx context.Context,
	req *pb.NodeAgentServiceQueryInstanceRequest) (*pb.NodeAgentServiceQueryInstanceResponse, error) {
	return nil, rpc.Errorf(rpc.InstanceNotFound, "simulated agents don't have instance %s", req.GetInstanceId())
}

// swarmModules claims to have every module.
type swarmModules struct {
	pb.UnimplementedModuleServiceServer

	swarm *swarm
}

// KeepModules implements the RPC.
func (s swarmModules) KeepModules(_ context.Context, req *pb.KeepModulesRequest) (*pb.KeepModulesResponse, error) {
	s.swarm.calls.Add(2)
	resp := &pb.KeepModulesResponse{}
	for _, hash := range slices.Compact(slices.Sorted(slices.Values(req.GetModuleHashes()))) {
		resp.Modules = append(resp.Modules, &pb.Module{ModuleHash: hash, SizeBytes: 1, StoredAt: timestamppb.Now()})
	}
	return resp, nil
}

package controlplane

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// askLeaderTimeout limits how long a node waits for the leader before it answers with its own data.
const askLeaderTimeout = 2 * time.Second

// QueryInstance returns the one instance that a reference stands for.
func (s *Server) QueryInstance(ctx context.Context, req *pb.QueryInstanceRequest) (*pb.QueryInstanceResponse, error) {
	from, err := s.source(ctx)
	if err != nil {
		return nil, err
	}
	i, err := from.Ledger.Resolve(req.GetRef())
	if err != nil && from.recovering() {
		if err := from.lead.recovery.WaitRecovered(ctx); err != nil {
			return nil, err
		}
		i, err = from.Ledger.Resolve(req.GetRef())
	}
	if err != nil {
		return nil, from.RefError(err)
	}
	now, preparation := s.Usage.Now(ctx, view.Durable(s.Local, s.SelfID, []*pb.Instance{i})[0])
	now = proto.CloneOf(from.Shown(now))
	resp := &pb.QueryInstanceResponse{Instance: now, Preparation: preparation, Copy: from.Copy}
	if from.lead != nil {
		now.ReadyNodes, resp.Unproven = from.lead.modules.ReadyFor(now), !from.lead.notary.Proven(i)
	}
	return resp, nil
}

// ListInstances streams the requested instances. It always sends at least one message.
func (s *Server) ListInstances(req *pb.ListInstancesRequest, stream pb.ControlPlaneService_ListInstancesServer) error {
	from, err := s.source(stream.Context())
	if err != nil {
		return err
	}
	nodeID := ""
	if req.GetNode() != "" {
		if nodeID, err = s.nodeIDFrom(from, req.GetNode()); err != nil {
			return err
		}
	}
	found, total := s.list(from, req, nodeID)
	message := &pb.ListInstancesResponse{
		Recovering: from.recovering(), MissingNodes: s.missingFrom(from), Total: uint32(total), Copy: from.Copy,
	}
	for _, part := range rpc.Parts(found) {
		message.Instances = part
		if err := stream.Send(message); err != nil {
			return err
		}
		message = &pb.ListInstancesResponse{}
	}
	return nil
}

// list returns the requested page of instances, and the total number on all pages. NodeID is the id
// of the node that the request names, if it names one.
func (s *Server) list(from *source, req *pb.ListInstancesRequest, nodeID string) (page []*pb.Instance, total int) {
	found := from.Ledger.List(req.GetName(), nodeID)
	for n, i := range found {
		found[n] = from.Shown(i)
	}
	switch req.GetSort() {
	case pb.InstanceSort_INSTANCE_SORT_CPU, pb.InstanceSort_INSTANCE_SORT_MEMORY:
		s.Usages.JoinAll(found)
		page, total = fact.Select(found, req)
	default:
		page, total = fact.Select(found, req)
		s.Usages.JoinAll(page)
	}
	return view.Durable(s.Local, s.SelfID, page), total
}

// GetClusterStatus returns an overview of the cluster.
func (s *Server) GetClusterStatus(ctx context.Context, req *pb.GetClusterStatusRequest) (*pb.GetClusterStatusResponse, error) {
	from, err := s.source(ctx)
	if err != nil {
		return nil, err
	}
	members := s.members()
	resp := &pb.GetClusterStatusResponse{
		ClusterId: s.Cluster.ClusterID(), ClusterName: s.FSM.ClusterName(), Term: s.Cluster.Term(),
		Recovering: from.recovering(), MissingNodes: s.missingFrom(from),
		Members: map[string]uint32{}, Instances: from.Counts(), Version: s.cfg.Version,
		Warnings: s.warnings(members).Texts(), Copy: from.Copy, Disks: map[string]*pb.DiskBudget{},
		MemoryBudgets: map[string]*pb.MemoryBudget{},
	}
	if from.lead != nil {
		resp.LeaderId, resp.LeaderName, resp.Term = s.cfg.NodeID, s.cfg.NodeName, from.lead.Fence.GetTerm()
	}
	for _, m := range members {
		resp.Members[m.GetState()]++
		if disk := m.GetVitals().GetDisk(); disk != nil && m.GetRole() != "agent" && m.GetState() == "alive" {
			resp.Disks[m.GetName()] = disk
		}
		if memory := m.GetVitals().GetMemoryBudget(); memory != nil && m.GetState() == "alive" {
			resp.MemoryBudgets[m.GetName()] = memory
		}
	}
	for _, m := range s.Vacancy.AllVoters() {
		resp.Voters = append(resp.Voters, m.Name)
	}
	if s.cfg.Backup != nil {
		resp.Backup = s.cfg.Backup()
	}
	if s.cfg.BlobStorage != nil {
		resp.BlobStorage = s.cfg.BlobStorage()
	}
	resp.Copies, _ = s.cfg.DataCopies()
	if req.GetCheck() || from.Copy != nil && !s.Votes() { // such a node has no recent check
		if err := s.checkProblems(ctx, from, resp, members); err != nil {
			return nil, err
		}
	}
	resp.Problems = &pb.Problems{All: s.problems.recent()}
	return resp, nil
}

// ListMembers returns the nodes as the leader knows them. Without a leader, it returns what this
// node knows.
func (s *Server) ListMembers(ctx context.Context, req *pb.ListMembersRequest) (*pb.ListMembersResponse, error) {
	if leader := s.Cluster.Leadership(); !req.GetLocal() && !leader.Self && leader.Addr != "" {
		ctx, cancel := context.WithTimeout(ctx, askLeaderTimeout)
		defer cancel()
		conn := s.Peers.Conn(leader.NodeID, leader.Addr)
		resp, err := pb.NewControlPlaneServiceClient(conn).ListMembers(ctx, &pb.ListMembersRequest{Local: true})
		if err == nil {
			return resp, nil
		}
		s.cfg.Log.DebugContext(ctx, "the leader did not list the members; answering with this node's data",
			"addr", leader.Addr, "err", err)
	}
	members := s.members()
	return &pb.ListMembersResponse{Members: members, Warnings: s.warnings(members).Texts()}, nil
}

// members combines what gossip, the metadata and the ledger know of each node, sorted by name. It
// omits dead nodes that another one has replaced: a host that lost its data returns with a new id.
func (s *Server) members() []*pb.Member {
	leader := ""
	if s.Vacancy.Led() {
		leader = s.Cluster.Leadership().NodeID
	}
	hears := s.Vacancy.Hears()
	// on other nodes, the metadata may be outdated
	follows := slices.Contains(s.Cluster.Voters(), s.cfg.NodeID)
	known := s.Cluster.Members()
	alive := map[string]bool{} // by name
	for _, m := range known {
		alive[m.Name] = alive[m.Name] || m.State == "alive"
	}
	var all []*pb.Member
	for _, m := range known {
		if m.State != "alive" && alive[m.Name] {
			continue
		}
		usage := s.Ledger.Usage(m.NodeID)
		member := &pb.Member{
			NodeId: m.NodeID, Name: m.Name, GossipAddr: m.GossipAddr, RpcAddr: m.RPCAddr, HttpAddr: m.HTTPAddr,
			Role: role(m, leader), State: m.State, Version: m.Version,
			Instances: uint32(usage.Instances), CommittedMemoryBytes: usage.Memory,
			CommittedCpuMillicores: uint32(usage.CPU), Vitals: s.Board.Node(m.NodeID),
		}
		if n, ok := s.FSM.Node(m.NodeID); ok {
			member.Labels, member.Limits, member.IngressUrl = n.GetLabels(), n.GetLimits(), n.GetIngressUrl()
			member.PlainUrl = n.GetPlainUrl()
			member.Capabilities = n.GetCapabilities()
			s.Ledger.Look(func(now ledger.Now) { member.CommittedMemoryBytes = s.Usages.Planned(now, n) })
			switch {
			case m.State != "alive":
			case s.suspected(m.NodeID) || !hears(m):
				member.State = "suspect"
			case follows && s.IsDraining(n):
				member.State = "draining"
			}
		}
		all = append(all, member)
	}
	slices.SortFunc(all, func(a, b *pb.Member) int { return strings.Compare(a.GetName(), b.GetName()) })
	return all
}

// suspected reports whether a node that gossip considers alive has not reported to this leader for
// longer than an agent is ever silent.
func (s *Server) suspected(nodeID string) bool {
	l, err := s.leading()
	return err == nil && time.Since(l.Began) > 2*view.ReportsEvery && !s.Reporters.Reporting(nodeID)
}

func role(m cluster.Member, leader string) string {
	switch {
	case m.NodeID == leader && view.Reachable(m):
		return "leader"
	case m.Voter:
		return "voter"
	}
	return "agent"
}

// ListRoutes returns the HTTP routes of all running instances.
func (s *Server) ListRoutes(ctx context.Context, _ *pb.ListRoutesRequest) (*pb.ListRoutesResponse, error) {
	from, err := s.source(ctx)
	if err != nil {
		return nil, err
	}
	resp := &pb.ListRoutesResponse{Copy: from.Copy}
	routed := from.Ledger.Routed()
	if from.lead != nil {
		routed = from.lead.notary.OnlyProven(routed)
	}
	for _, r := range routing.Table(s.Directory, routed) {
		running := 0
		for _, target := range r.GetTargets() {
			if from.Silent[target.GetNodeId()] == nil {
				running++
			}
		}
		resp.Routes = append(resp.Routes, &pb.RouteStatus{Route: r.GetRoute(), Name: r.GetName(), Instances: uint32(running)})
	}
	s.Board.Describe(resp.GetRoutes())
	s.describeCertificates(resp.GetRoutes())
	return resp, nil
}

// describeCertificates adds the certificates to routes.
func (s *Server) describeCertificates(routes []*pb.RouteStatus) {
	if s.cfg.Certificates == nil {
		return
	}
	for _, r := range routes {
		if !fact.IsInternal(r.GetRoute()) {
			r.Certificates = s.cfg.Certificates(r.GetRoute().GetHost())
		}
	}
}

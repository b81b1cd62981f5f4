package operator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/logging"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// askTimeout is how long a node may take to report its Raft state.
const askTimeout = 2 * time.Second

// Config configures the service.
type Config struct {
	NodeID   string
	NodeName string
	Version  string // of the binary
	DataDir  string
	Log      *slog.Logger
	Logging  *logging.Log // behind Log
	// Access makes this node able to lead a cluster with authentication; nil without.
	Access Access
	// Files that other parts of the node add to a bug report.
	Sources []Source
	// Stray returns an error while the cluster seems to be founded by mistake, so that its backup
	// would be empty. nil for never.
	Stray func(context.Context) error
	// Bootstrapping reports whether this node has a snapshot that it has yet to restore.
	Bootstrapping func() bool
	// This node's copies of the other two groups.
	Keys, Databases DataCopy
	// Its copies of the contents of blobs.
	Blobs Blobs
	// Size returns a node's recent report about its copy, or nil.
	Size func(nodeID string) *pb.CopySize
	// Drain moves the instances of a node away, while this node leads.
	Drain func(context.Context, *pb.DrainNodeRequest) (*pb.DrainNodeResponse, error)
	// Event records an event of the cluster.
	Event func(*pb.Event)
}

// Copy is this node's copy of a Raft group.
type Copy interface {
	// Copy describes it, or returns nil if the node has never had one.
	Copy() *pb.DataCopy
	// Ready returns an error unless the node votes, and the copy is good and current.
	Ready(context.Context) error
	// Verify reads the copy, and returns the parts that are damaged or were healed meanwhile.
	Verify(context.Context, damage.Pace) ([]damage.Finding, error)
	// LeadsIn returns the term in which the node leads the group, or 0.
	LeadsIn() uint64
	// HandOverTo makes another voter the leader.
	HandOverTo(ctx context.Context, nodeID string) error
	// MarkChosen records that an operator has made the node the leader of a term.
	MarkChosen(term uint64)
}

// Access knows who may use the cluster.
type Access interface {
	// CheckFounder returns an error if this node can't found a new quorum, because it can't issue
	// certificates. saved has the settings from a snapshot, or is nil.
	CheckFounder(saved *pb.Security) error
	// Adopt stores settings from a snapshot, unless the node has its own.
	Adopt(saved *pb.Security) error
	// RevokeNode makes the certificates of a node invalid, while this node leads.
	RevokeNode(context.Context, *pb.RevokeNodeRequest) (*pb.RevokeNodeResponse, error)
}

// Service serves OperatorService on one node.
type Service struct {
	pb.UnimplementedOperatorServiceServer

	cfg     Config
	cluster *cluster.Cluster
	fsm     *raftfsm.FSM
	peers   *rpc.Peers
	copies  map[string]Copy // by group
	census  census
	started time.Time
	kept    atomic.Value // the string for KeptBecause

	readiness atomic.Int32 // see ready.go

	revokeSoon chan string // ids of removed nodes

	refounding       sync.Mutex // held while the other groups are founded again
	recovering       sync.Mutex // held while a new quorum is being founded
	collecting       sync.Mutex // held while debug data is being collected
	restoring        sync.Mutex // held from reading the metadata to storing what a restore makes of it
	bootstrapFailure atomic.Pointer[error]
}

// New returns a service, which starts nothing by itself.
func New(cfg Config, c *cluster.Cluster, fsm *raftfsm.FSM, peers *rpc.Peers) *Service {
	return &Service{
		cfg: cfg, cluster: c, fsm: fsm, peers: peers, started: time.Now(), revokeSoon: make(chan string),
		copies: map[string]Copy{raftcopy.Metadata: c.Metadata(), raftcopy.Keys: cfg.Keys, raftcopy.Databases: cfg.Databases},
	}
}

// Run counts the copies while this node leads, and searches its own for damage, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var work sync.WaitGroup
	work.Go(func() { s.keepCensus(ctx) })
	work.Go(func() { s.keepVerifying(ctx) })
	work.Go(func() { s.keepReleasing(ctx) })
	work.Go(func() { s.keepRevoking(ctx) })
	work.Go(func() { s.endBootstrap(ctx) })
	work.Wait()
	return nil
}

// Register adds the service to a gRPC server.
func (s *Service) Register(g *grpc.Server) { pb.RegisterOperatorServiceServer(g, s) }

// state returns this node's Raft state.
func (s *Service) state() *pb.RaftState {
	st := s.cluster.RaftState()
	var copies []*pb.DataCopy
	for _, name := range []string{raftcopy.Metadata, raftcopy.Keys, raftcopy.Databases} {
		if c := s.copies[name].Copy(); c != nil {
			copies = append(copies, c)
		}
	}
	var roundTrip *durationpb.Duration
	if d := s.cluster.Links().Distance(s.cfg.NodeID); d.Usual > 0 {
		roundTrip = durationpb.New(d.Usual)
	}
	return &pb.RaftState{
		NodeId: s.cfg.NodeID, NodeName: s.cfg.NodeName, Leads: st.Leads,
		QuorumGeneration: st.Quorum.Generation, QuorumFounder: st.Quorum.Founder, Term: st.Term,
		LastIndex: st.LastIndex, LastTerm: st.LastTerm, CommitIndex: st.CommitIndex, AppliedIndex: st.AppliedIndex,
		VoterIds: st.VoterIDs, Copies: copies, BlobWarnings: s.blobWarnings(), MajorityRoundTrip: roundTrip,
	}
}

// client returns a client for another node's service.
func (s *Service) client(nodeID, addr string) pb.OperatorServiceClient {
	return pb.NewOperatorServiceClient(s.peers.Conn(nodeID, addr))
}

// ListRaft implements the RPC.
func (s *Service) ListRaft(ctx context.Context, req *pb.ListRaftRequest) (*pb.ListRaftResponse, error) {
	if req.GetLocal() {
		st := s.state()
		if req.GetWithDigest() {
			st.Digest, st.DigestIndex = s.fsm.Digest()
		}
		return &pb.ListRaftResponse{State: st}, nil
	}
	states, _ := s.askAll(ctx, s.cluster.Members())
	resp := &pb.ListRaftResponse{State: s.state()}
	for _, st := range states {
		if st.GetLeads() && st.GetTerm() >= resp.GetState().GetTerm() {
			resp.State = st
		}
	}
	members, known := s.byID(), s.lastKnown()
	for _, id := range resp.GetState().GetVoterIds() {
		m := members[id]
		if m.Name == "" { // gossip has not seen it since this process started
			m.Name, m.RPCAddr = known[id].GetName(), known[id].GetRpcAddr()
		}
		resp.Servers = append(resp.Servers, &pb.RaftServer{
			NodeId: id, Name: m.Name, RpcAddr: m.RPCAddr, State: m.State, Votes: true, Raft: states[id],
			Leads: resp.GetState().GetLeads() && resp.GetState().GetNodeId() == id,
		})
	}
	slices.SortFunc(resp.GetServers(), func(a, b *pb.RaftServer) int { return strings.Compare(a.GetName(), b.GetName()) })
	return resp, nil
}

// lastKnown returns the nodes in the metadata by id, as far as this node knows them.
func (s *Service) lastKnown() map[string]*pb.Node {
	nodes, err := s.cluster.LastKnown()
	if err != nil {
		s.cfg.Log.Warn("could not read the names of nodes from the raft log; some may be missing or outdated", "err", err)
		nodes = s.fsm.Nodes()
	}
	all := map[string]*pb.Node{}
	for _, n := range nodes {
		all[n.GetNodeId()] = n
	}
	return all
}

// askAll asks this node and all other live members for their Raft state. It returns the states by
// node id, and the errors of nodes that did not answer by name.
func (s *Service) askAll(ctx context.Context, members []cluster.Member) (map[string]*pb.RaftState, map[string]error) {
	var (
		mu     sync.Mutex // guards both maps
		wg     sync.WaitGroup
		states = map[string]*pb.RaftState{s.cfg.NodeID: s.state()}
		silent = map[string]error{}
	)
	for _, m := range members {
		if m.Self || m.State != "alive" {
			continue
		}
		wg.Go(func() {
			st, err := s.ask(ctx, m, &pb.ListRaftRequest{Local: true})
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				silent[m.Name] = err
			} else {
				states[m.NodeID] = st
			}
		})
	}
	wg.Wait()
	return states, silent
}

func (s *Service) ask(ctx context.Context, m cluster.Member, req *pb.ListRaftRequest) (*pb.RaftState, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	c := s.client(m.NodeID, m.RPCAddr)
	resp, err := c.ListRaft(ctx, req)
	if err != nil {
		return nil, rpc.FromError(err)
	}
	return resp.GetState(), nil
}

func (s *Service) byID() map[string]cluster.Member {
	all := map[string]cluster.Member{}
	for _, m := range s.cluster.Members() {
		all[m.NodeID] = m
	}
	return all
}

// leading returns an error unless this node leads.
func (s *Service) leading() error {
	if s.cluster.Leadership().Self {
		return nil
	}
	return rpc.Errorf(rpc.NoLeader, "node %s does not lead the cluster now; try again", s.cfg.NodeName)
}

// resolve returns the node with that name or id. Voters take precedence over other nodes.
func (s *Service) resolve(ref string) (cluster.Member, error) {
	members := s.byID()
	for _, n := range s.fsm.Nodes() {
		if _, seen := members[n.GetNodeId()]; !seen {
			members[n.GetNodeId()] = cluster.Member{NodeID: n.GetNodeId(), Name: n.GetName(), RPCAddr: n.GetRpcAddr()}
		}
	}
	voters := s.cluster.Voters()
	for _, id := range voters {
		if m := members[id]; id == ref || m.Name == ref {
			m.NodeID, m.Voter = id, true
			return m, nil
		}
	}
	if n, ok := s.fsm.Find(ref); ok { // nodes that have left may have had the same name
		ref = n.GetNodeId()
	}
	for id, m := range members {
		if id == ref || m.Name == ref {
			m.Voter = false
			return m, nil
		}
	}
	return cluster.Member{}, rpc.Errorf(rpc.NodeNotFound, "no node has the name or id %q; see wasmatrix operator raft ls", ref)
}

// SaveSnapshot implements the RPC.
func (s *Service) SaveSnapshot(ctx context.Context, _ *pb.SaveSnapshotRequest) (*pb.SaveSnapshotResponse, error) {
	if err := s.leading(); err != nil {
		return nil, err
	}
	if err := errors.Join(s.cluster.Barrier(ctx), s.cluster.VerifyLeader(ctx)); err != nil {
		return nil, fmt.Errorf("make sure that the metadata is current: %w", err)
	}
	if s.cfg.Stray != nil {
		if err := s.cfg.Stray(ctx); err != nil {
			return nil, err
		}
	}
	if err := s.Restoring(); err != nil { // the file would lack data
		return nil, err
	}
	return &pb.SaveSnapshotResponse{Snapshot: s.snapshot()}, nil
}

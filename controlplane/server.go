package controlplane

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
	"github.com/wasmatrix/wasmatrix/controlplane/apps"
	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/modules"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	"github.com/wasmatrix/wasmatrix/controlplane/providers"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Config configures a [Server].
type Config struct {
	// Logbook is that of this node. Default: none, so searches find nothing.
	Logbook  *logbook.Book
	NodeID   string
	NodeName string
	// Where other nodes reach this node's gRPC server.
	RPCAddr string
	Version string
	// The cluster has an authority, with whose key the leader signs its orders.
	Authenticated bool
	// How long a new leader waits for agents that do not answer. Default 2 s.
	RecoveryWindow time.Duration
	// How long a majority of the voters must miss a node before its instances are started
	// elsewhere. Default 2 s, since a quick restart is cheaper than a move.
	NodeLossGrace time.Duration
	// How often the leader checks the modules. Default 10 s. That limits how long a voter may lack
	// a copy, and is often enough for agents to see no gap (agent/keeper.go).
	ModuleRound time.Duration
	// Where this node keeps its copies of silent nodes while it is a voter; "" for only in memory.
	CopiesPath string
	// ClaimsPath is the file in which a voter keeps the claims of scheduled runs. Default: none.
	ClaimsPath string
	// Certificates returns the certificates for the host of a route; nil for none.
	Certificates func(host string) []*pb.HostCertificate
	// FlushDNS removes the addresses of drained nodes from DNS, or soon gives up; may be nil.
	FlushDNS func(context.Context)
	// Warnings returns what else `wasmatrix status` and the leader's log should say; nil for nothing.
	Warnings func() problem.List
	// Reported returns the open problems that people were told of; may be nil.
	Reported func() problem.List
	// Links returns the faults of links and clocks among the nodes with these ids; may be nil.
	Links func(alive []string) linkwatch.Findings
	// Data describes what the voters store; nil for nothing.
	Data func(context.Context) (problem.Data, error)
	// Backup describes the continuous backup; nil for none.
	Backup func() *pb.BackupStatus
	// BlobStorage describes the contents of blobs in S3; nil for none.
	BlobStorage func() *pb.BlobStorage
	// Standbys returns the ids of the nodes that keep a copy of the data without a vote; nil for none.
	Standbys func() []string
	// Restoring returns an error while a new cluster is still getting its data from a snapshot.
	Restoring func() error
	// Clock tells when previews expire. Default: this host's clock.
	Clock *clock.Clock
	// HistoryTime is the clock of the histories of data. Default: that of this node.
	HistoryTime func() time.Time
	// AdaptClone removes from a database of a clone what belongs to the original. Clones need it.
	AdaptClone func(ctx context.Context, data pb.DataServiceClient, r *pb.Restore, providerID, database string) error
	// ObjectHosts returns the nodes for Durable Objects, the present one first. Default: none.
	ObjectHosts func() (nodeIDs []string)
	// ProbeFailed is [cluster.Cluster.ProbeFailed]. nil for never.
	ProbeFailed func(nodeID string) (failed, losesLarge bool)
	// ConfiguredAt returns a time at which this node already had its newest list of voters. Default:
	// the present.
	ConfiguredAt func() time.Time
	// DataLeader returns the leader of the keys or the databases, or "". Default: always "".
	DataLeader func(capability.Group) (nodeID string)
	// SpareNodes returns the live nodes whose loss would end no quorum. Default: none.
	SpareNodes func() (nodeIDs []string)
	// DataCopies returns how many good copies the data has, and warnings about that; nil for nothing.
	DataCopies func() ([]*pb.DataCopies, problem.List)
	Log        *slog.Logger
	// Registerer receives the metrics; nil for none.
	Registerer prometheus.Registerer
	// Tracer traces what the leader does on its own for an instance; nil for none.
	Tracer trace.Tracer
}

func (c Config) withDefaults() Config {
	c.RecoveryWindow = cmp.Or(c.RecoveryWindow, 2*time.Second)
	c.NodeLossGrace = cmp.Or(c.NodeLossGrace, 2*time.Second)
	c.ModuleRound = cmp.Or(c.ModuleRound, 10*time.Second)
	if c.ObjectHosts == nil {
		c.ObjectHosts = func() []string { return nil }
	}
	if c.ConfiguredAt == nil {
		c.ConfiguredAt = time.Now
	}
	if c.DataLeader == nil {
		c.DataLeader = func(capability.Group) string { return "" }
	}
	if c.SpareNodes == nil {
		c.SpareNodes = func() []string { return nil }
	}
	if c.HistoryTime == nil {
		c.HistoryTime = time.Now
	}
	if c.Restoring == nil {
		c.Restoring = func() error { return nil }
	}
	if c.Standbys == nil {
		c.Standbys = func() []string { return nil }
	}
	if c.Warnings == nil {
		c.Warnings = func() problem.List { return nil }
	}
	if c.DataCopies == nil {
		c.DataCopies = func() ([]*pb.DataCopies, problem.List) { return nil, nil }
	}
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	return c
}

// Server is one node's part of the control plane. It collects reports while the node is a voter,
// and acts on them while it leads.
type Server struct {
	pb.UnimplementedControlPlaneServiceServer
	*view.View

	cfg Config

	lossGrace atomic.Int64 // a time.Duration; starts with Config.NodeLossGrace
	checks    *leadership.TermChecks

	apps      *apps.Index
	registry  *providers.Registry
	inventory *modules.Inventory
	services  *apps.Services

	mu   sync.Mutex // guards lead
	lead *lead      // nil while this node does not lead

	problems openProblems
}

// New returns a control plane. It does nothing before Run.
func New(cfg Config, c view.Cluster, fsm *raftfsm.FSM, peers *rpc.Peers, local view.LocalAgent) *Server {
	s := &Server{cfg: cfg.withDefaults(), checks: leadership.NewTermChecks()}
	s.View = view.New(view.Config{
		NodeID: cfg.NodeID, NodeName: cfg.NodeName, CopiesPath: cfg.CopiesPath, ProbeFailed: cfg.ProbeFailed, Log: s.cfg.Log,
	}, c, fsm, peers, local)
	s.apps = apps.NewIndex(s.View)
	s.registry = providers.NewRegistry(s.Directory, s.cfg.Standbys)
	s.inventory = modules.NewInventory(s.View, s.apps.Stored)
	s.services = apps.New(s.View, s.apps, apps.Config{
		Registry: s.registry, Inventory: s.inventory, Leading: current(s, func(l *lead) *apps.Lead { return l.apps }),
		Source: s.sourceOfApps, Members: s.members, StopInstance: s.StopInstance,
		RPCAddr: cfg.RPCAddr, Clock: cfg.Clock, HistoryTime: s.cfg.HistoryTime, Restoring: s.cfg.Restoring,
		AdaptClone: cfg.AdaptClone, DataCopies: s.cfg.DataCopies, Backup: cfg.Backup, BlobStorage: cfg.BlobStorage,
	})
	s.SetNodeLossGrace(s.cfg.NodeLossGrace)
	return s
}

// SetNodeLossGrace changes [Config.NodeLossGrace] while the control plane runs.
func (s *Server) SetNodeLossGrace(d time.Duration) { s.lossGrace.Store(int64(d)) }

// Register adds the control plane's services to a gRPC server.
func (s *Server) Register(g grpc.ServiceRegistrar) {
	pb.RegisterControlPlaneServiceServer(g, s)
	pb.RegisterLogServiceServer(g, &logService{server: s})
	parts := current(s, func(l *lead) *instances.Parts { return l.Parts })
	pb.RegisterScheduleServiceServer(g, instances.NewScheduleService(s.View, s.cfg.ClaimsPath, parts))
	pb.RegisterCatalogServiceServer(g, modules.NewCatalog(current(s, func(l *lead) *modules.Keeper { return l.modules })))
	pb.RegisterProviderServiceServer(g, s.providerService())
	s.services.Register(g)
}

func (s *Server) providerService() pb.ProviderServiceServer {
	return providers.NewService(s.Local, current(s, func(l *lead) *providers.Keeper { return l.providers }))
}

// leading returns the current leadership, or a NO_LEADER error if this node is not the leader or
// has not taken over yet.
func (s *Server) leading() (*lead, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lead == nil {
		return nil, s.NotLeading()
	}
	return s.lead, nil
}

// current returns a function like [Server.leading] for one part of the leadership.
func current[P any](s *Server, part func(*lead) *P) func() (*P, error) {
	return func() (*P, error) {
		l, err := s.leading()
		if err != nil {
			return nil, err
		}
		return part(l), nil
	}
}

// settled reports whether this node leads and has recovered.
func (s *Server) settled() bool {
	l, err := s.leading()
	return err == nil && !l.recovery.Recovering()
}

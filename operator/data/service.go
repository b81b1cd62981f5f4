package data

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/internal/share"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// Config configures the service.
type Config struct {
	NodeName string
	// DataDir holds exported keys until they are sent, in files without a name.
	DataDir   string
	Cluster   Cluster
	Control   Control
	Keys      Keys
	Databases Databases
	Blobs     Blobs
	Queues    Queues
	History   History
	Providers capability.Directory
	// Settings returns those of a provider, if this node knows them.
	Settings func(providerID string) (capability.Settings, bool)
	Peers    *rpc.Peers
	// ActiveRestore returns the restore of an app by this node's copy of the metadata, or nil.
	ActiveRestore func(app string) *pb.Restore
	// Audit records that a user has changed something; nil for nothing.
	Audit func(context.Context, rpc.Audited)
	Log   *slog.Logger
}

// Cluster knows the nodes.
type Cluster interface {
	Leadership() cluster.Leadership
	Member(nodeID string) (cluster.Member, bool)
}

// Control is the control plane. Its methods return an error unless this node leads the metadata.
type Control interface {
	// HasReplicas reports whether the Raft group for a type of provider was founded.
	HasReplicas(providerType string) (bool, error)
	// FoundReplicas founds that group, unless it exists.
	FoundReplicas(ctx context.Context, providerType string) error
	// ProviderSettings returns the settings of a provider, which must have this type.
	ProviderSettings(id, providerType string) (capability.Settings, error)
	// CheckRestoreFence returns an error unless a restore may still change data.
	CheckRestoreFence(ctx context.Context, fence *pb.RestoreFence) error
}

// Group is a Raft group.
type Group interface {
	// Leader returns the group's leader, or "" if this node doesn't know it.
	Leader() (nodeID string, self bool)
	// WhyLeaderless returns why the group can't elect a leader and what to do, or "" if that isn't
	// known.
	WhyLeaderless() string
}

// Keys are the replicated keys. They work on the leader of their group.
type Keys interface {
	Group
	Store(providerID string, quota capability.Quota) capability.KV
	Buckets(ctx context.Context, each func(providerID, bucket string, used int64)) error
	// Export calls each for all keys, bucket by bucket and in byte order.
	Export(ctx context.Context, each func(providerID, bucket, key string, value []byte, expires time.Time) error) error
}

// Databases are the replicated databases. They work on the leader of their group.
type Databases interface {
	Group
	// List sorts those that a filter keeps by provider and name. It returns the part of them that page
	// chooses, and their number. With deleted, it lists the deleted ones that can be restored.
	List(
		ctx context.Context, deleted bool, keep Filter, page func(total int) (from, to int),
	) (some []*pb.Database, total int, err error)
	Dump(ctx context.Context, providerID, name string) (r io.ReadCloser, size int64, err error)
	DumpAt(ctx context.Context, of *pb.DumpDatabaseRequest, use func(file io.Reader, size int64) error) error
	// Load may return without reading the file.
	Load(ctx context.Context, first *pb.LoadDatabaseRequest, from io.Reader, quota int64) (*pb.LoadDatabaseResponse, error)
	// Delete and Restore call check while no other writer can commit, and stop at its error.
	Delete(ctx context.Context, providerID, name string, check func() error) (*pb.DeleteDatabaseResponse, error)
	Compare(ctx context.Context, req *pb.CompareDatabasesRequest) (*replica.Comparison, error)
	// Time returns the time by the clock of the history.
	Time() time.Time
	Restore(
		ctx context.Context, req *pb.RestoreDatabaseRequest, quota int64, check func() error,
	) (*pb.RestoreDatabaseResponse, error)
}

// Service serves DataService on one node.
type Service struct {
	pb.UnimplementedDataServiceServer

	cfg             Config
	keys, databases group
	bucketTurns     *share.Pool // one call at a time restores the buckets of an app
}

// group is one of the two Raft groups.
type group struct {
	Group

	providerType string
	name         string // for messages
}

// New returns a service, which starts nothing by itself.
func New(cfg Config) *Service {
	return &Service{
		cfg: cfg, keys: group{cfg.Keys, capability.TypeKV, "replicated keys"},
		databases:   group{cfg.Databases, capability.TypeSQL, "databases"},
		bucketTurns: share.NewPool(share.Limits{Size: math.MaxInt, PerApp: 1}),
	}
}

// Register adds the service, and those for blobs and keys, to a gRPC server.
func (s *Service) Register(g grpc.ServiceRegistrar) {
	g = fencedServices{g, &attempts{check: s.checkFence, inFlight: map[chan struct{}]*pb.RestoreFence{}}}
	pb.RegisterDataServiceServer(g, s)
	pb.RegisterBlobServiceServer(g, blobService{cfg: s.cfg})
	pb.RegisterKeyServiceServer(g, keyService{cfg: s.cfg})
}

const (
	// hopHeader has a value for each node that has passed a call on.
	hopHeader = "x-wasmatrix-data-hop"
	// maxHops is enough for the way through the leader of the metadata.
	maxHops = 2
)

// work is how a call is served.
type work struct {
	// here serves it on the leader of the group.
	here func() error
	// there passes it on.
	there func(ctx context.Context, next pb.DataServiceClient) error
	// unfounded serves it if the group doesn't exist, so that there is no data. If it is nil, the
	// group is founded.
	unfounded func() error
}

func nothing() error { return nil }

// serve serves a call on this node, or passes it on towards the leader of a group.
func (s *Service) serve(ctx context.Context, g group, w work) error {
	next, self := g.Leader()
	if self {
		return fromGroup(w.here())
	}
	leader := s.cfg.Cluster.Leadership()
	if next == "" && leader.Self {
		switch founded, err := s.cfg.Control.HasReplicas(g.providerType); {
		case err != nil:
			return err
		case !founded && w.unfounded != nil:
			return w.unfounded()
		case !founded:
			if err := s.cfg.Control.FoundReplicas(ctx, g.providerType); err != nil {
				return err
			}
		}
	} else if next == "" {
		next = leader.NodeID
	}
	hops := len(metadata.ValueFromIncomingContext(ctx, hopHeader))
	to, _ := s.cfg.Cluster.Member(next)
	if next == "" || to.RPCAddr == "" || hops >= maxHops {
		return rpc.Errorf(rpc.NoLeader, "node %s knows no leader of the %s; %s",
			s.cfg.NodeName, g.name, cmp.Or(g.WhyLeaderless(), "if that lasts, run wasmatrix status"))
	}
	conn := s.cfg.Peers.Conn(next, to.RPCAddr)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for range hops + 1 {
		ctx = metadata.AppendToOutgoingContext(ctx, hopHeader, "1")
	}
	return w.there(ctx, pb.NewDataServiceClient(conn))
}

// fromGroup converts the error of a group. Clients repeat a call that found no leader.
func fromGroup(err error) error {
	e, ok := errors.AsType[*capability.Error](err)
	if _, converted := errors.AsType[*rpc.Error](err); !ok || converted {
		return err
	}
	code := rpc.Internal
	switch e.Status {
	case capability.InvalidRequest, capability.NotFound:
		code = rpc.InvalidRequest
	case capability.Unavailable, capability.Conflict:
		code = rpc.NoLeader
	case capability.Exhausted:
		code = rpc.ResourceExhausted
	case capability.Timeout:
		code = rpc.Timeout
	case capability.Interrupted:
		code = rpc.CommunicationFailure
	default:
	}
	return rpc.Errorf(code, "%w", err)
}

// relay sends on all responses of a stream.
func relay[M any](from grpc.ServerStreamingClient[M], to grpc.ServerStreamingServer[M]) error {
	for {
		m, err := from.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = to.Send(m)
		}
		if err != nil {
			return err
		}
	}
}

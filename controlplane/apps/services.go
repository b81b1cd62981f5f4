package apps

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/controlplane/modules"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	"github.com/wasmatrix/wasmatrix/controlplane/providers"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Services holds the gRPC services of apps, and what they share. It lives as long as the node.
type Services struct {
	*view.View

	cfg     Config
	apps    *Index
	secrets *secretService

	updating chan struct{} // has a token while an update or a release begins
	running  runningTrials
}

// Config configures [Services]. Clock, AdaptClone, Backup and BlobStorage may be nil.
type Config struct {
	Registry  *providers.Registry
	Inventory *modules.Inventory

	// Leading returns the current leadership, or a NO_LEADER error.
	Leading func() (*Lead, error)
	// Source returns what the answer to a query is based on, and the leadership unless that is a
	// copy.
	Source func(context.Context) (*view.Source, *Lead, error)
	// Members returns the nodes as users see them.
	Members func() []*pb.Member
	// StopInstance stops instances as the RPC of that name does.
	StopInstance func(context.Context, *pb.StopInstanceRequest) (*pb.StopInstanceResponse, error)

	// RPCAddr is the address of this node's gRPC server.
	RPCAddr string
	// Clock tells when previews and the earlier values of secrets expire.
	Clock *clock.Clock
	// HistoryTime is the clock of the histories of data.
	HistoryTime func() time.Time
	// Restoring returns an error while a new cluster is still getting its data from a snapshot.
	Restoring func() error
	// AdaptClone removes from a database of a clone what belongs to the original.
	AdaptClone func(ctx context.Context, data pb.DataServiceClient, r *pb.Restore, providerID, database string) error
	// DataCopies returns how many good copies the data has, and warnings about that.
	DataCopies func() ([]*pb.DataCopies, problem.List)
	// Backup describes the continuous backup.
	Backup func() *pb.BackupStatus
	// BlobStorage describes the contents of blobs in S3.
	BlobStorage func() *pb.BlobStorage
}

// New returns the services of a node.
func New(v *view.View, index *Index, cfg Config) *Services {
	s := &Services{View: v, cfg: cfg, apps: index, updating: make(chan struct{}, 1)}
	s.secrets = &secretService{services: s, changing: make(chan struct{}, 1)}
	return s
}

// Register adds the services to a gRPC server.
func (s *Services) Register(g grpc.ServiceRegistrar) {
	pb.RegisterAppServiceServer(g, &appService{services: s})
	pb.RegisterTrialServiceServer(g, &trialService{apps: &appService{services: s}})
	pb.RegisterPreviewServiceServer(g, &previewService{services: s})
	pb.RegisterRestoreServiceServer(g, &restoreService{services: s})
	pb.RegisterSecretServiceServer(g, s.secrets)
}

// List returns all apps, as ListApps does.
func (s *Services) List(ctx context.Context) (*pb.ListAppsResponse, error) {
	return (&appService{services: s}).ListApps(ctx, &pb.ListAppsRequest{})
}

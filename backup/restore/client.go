package restore

import (
	"cmp"
	"context"
	"io"
	"iter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/google/uuid"
	"google.golang.org/grpc"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// defaultTimeout is long enough for an election.
const defaultTimeout = 10 * time.Second

// Config configures a restore.
type Config struct {
	Conn grpc.ClientConnInterface // to any node
	// Timeout is how long the cluster may not answer. Default 10 s, and a minute for the apps.
	Timeout   time.Duration
	Overwrite bool // replace the data that the cluster has
	Force     bool // accept the metadata of another cluster
	// MayReplace asks whether to overwrite the data that it names. nil for no.
	MayReplace func(inUse string, takenAt time.Time) bool
	Progress   func() Progress // begins a long step; nil for none
}

// Progress shows how far a step is.
type Progress interface {
	Show(format string, args ...any)
	End()
}

type noProgress struct{}

func (noProgress) Show(string, ...any) {}
func (noProgress) End()                {}

// client calls the cluster.
type client struct {
	Config

	Apps     pb.AppServiceClient
	Blobs    pb.BlobServiceClient
	Data     pb.DataServiceClient
	Modules  pb.ModuleServiceClient
	Operator pb.OperatorServiceClient
}

func newClient(cfg Config) *client {
	if cfg.Progress == nil {
		cfg.Progress = func() Progress { return noProgress{} }
	}
	return &client{
		cfg, pb.NewAppServiceClient(cfg.Conn), pb.NewBlobServiceClient(cfg.Conn), pb.NewDataServiceClient(cfg.Conn),
		pb.NewModuleServiceClient(cfg.Conn), pb.NewOperatorServiceClient(cfg.Conn),
	}
}

func (c *client) timeout() time.Duration { return cmp.Or(c.Timeout, defaultTimeout) }

func (c *client) databases(ctx context.Context) ([]*pb.Database, error) {
	resp, err := rpc.Ask(ctx, c.timeout(), c.Data.ListDatabases, &pb.ListDatabasesRequest{})
	return resp.GetDatabases(), err
}

func (c *client) bucket(providerID, name string) blob.Bucket {
	return blob.OpenBucket(c.Blobs, blob.Client{ProviderID: providerID, Timeout: c.timeout(), Replicated: true}, name)
}

// LoadDatabase loads a database from the pieces that content returns for each attempt.
func LoadDatabase(
	ctx context.Context, cfg Config, first *pb.LoadDatabaseRequest, content func() iter.Seq2[[]byte, error],
) (resp *pb.LoadDatabaseResponse, _ error) {
	c := newClient(cfg)
	progress := c.Progress()
	defer progress.End()
	first.CallId = new(uuid.New())[:]
	err := rpc.Persist(ctx, c.timeout(), func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := c.Data.LoadDatabase(ctx)
		if err != nil {
			return err
		}
		sent, failed := 0, stream.Send(first)
		for piece, err := range content() {
			if err != nil {
				return rpc.Errorf(rpc.InvalidRequest, "read the file: %w", err)
			}
			if failed != nil {
				break
			}
			sent, failed = sent+len(piece), stream.Send(&pb.LoadDatabaseRequest{Data: piece})
			progress.Show("loading database %s: %s of %s", first.GetDatabase(), humanize.IBytes(uint64(sent)),
				humanize.IBytes(first.GetSizeBytes()))
		}
		resp, err = stream.CloseAndRecv() // also says why Send has failed
		return err
	})
	return resp, err
}

// Pieces returns a file in pieces that fit into a request.
func Pieces(file io.ReaderAt, size int64) iter.Seq2[[]byte, error] {
	const most = 256 << 10
	return func(yield func([]byte, error) bool) {
		for at := int64(0); at < size; at += most {
			piece := make([]byte, min(most, size-at))
			_, err := io.ReadFull(io.NewSectionReader(file, at, most), piece)
			if !yield(piece, err) || err != nil {
				return
			}
		}
	}
}

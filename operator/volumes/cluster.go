package volumes

import (
	"context"
	"os"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Cluster holds what a command or the console needs to reach volumes.
type Cluster struct {
	Conn    grpc.ClientConnInterface // to any node, with the user's token
	Timeout time.Duration            // how long the cluster may not answer
	// Memory is charged for an open volume until the context of the call ends. It may be nil.
	Memory *ram.Budget
	// Remark shows a note to the user.
	Remark func(format string, args ...any)
	// Confirm returns an error unless the user wants what the text says. If it is nil, nobody can
	// be asked, so the answer is no.
	Confirm func(what string) error
	// Progress shows how far a copy is. It may be nil.
	Progress func(*Copied)
}

// Databases handles the files of SQLite among those that [Put] copies.
type Databases interface {
	// MayReplace returns an error unless a file of some size may replace a database.
	MayReplace(old *pb.Database, size uint64) error
	// Load checks a file, calls begin with the size of its content, and sends the content.
	Load(
		ctx context.Context, file *os.File, begin func(size int64) (*pb.LoadDatabaseRequest, error),
	) (*pb.LoadDatabaseResponse, error)
}

func (c Cluster) data() pb.DataServiceClient { return pb.NewDataServiceClient(c.Conn) }

func (c Cluster) instances(ctx context.Context, req *pb.ListInstancesRequest, _ ...grpc.CallOption) (*api.List, error) {
	stream, err := pb.NewControlPlaneServiceClient(c.Conn).ListInstances(ctx, req)
	if err != nil {
		return nil, err
	}
	return api.ReadList(stream)
}

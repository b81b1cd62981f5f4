package web

import (
	"context"
	"fmt"
	"iter"
	"os"
	"runtime/debug"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/operator/volumes"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// maxOpenVolumes limits how many requests use volumes at once.
const maxOpenVolumes = 8

// useVolume lets a function open a volume with the user's token, as `wasmatrix volume` does.
func (v *visit) useVolume(ctx context.Context, use func(context.Context, volumes.Cluster) error) (err error) {
	select {
	case v.s.disks <- struct{}{}:
		defer func() { <-v.s.disks }()
	default:
		return rpc.Errorf(rpc.ResourceExhausted, "this node has %d volumes open; try again in a moment", maxOpenVolumes)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer func() {
		if p := recover(); p != nil { // users can edit the tables, and net/http doesn't guard a download's goroutine
			v.s.cfg.Log.ErrorContext(ctx, "using a volume in the console panicked", "name", v.app.GetName(),
				"err", fmt.Sprint(p), "stack", string(debug.Stack()))
			err = rpc.Errorf(rpc.Internal, `internal error; search this node's log for "panicked", and please report it`)
		}
	}()
	var remark atomic.Value
	err = use(ctx, volumes.Cluster{
		Conn: userConn{v.s.cfg.Console.Conn, v.token}, Timeout: electionTimeout, Memory: v.s.cfg.Console.Memory,
		Remark: func(format string, args ...any) { remark.Store(fmt.Sprintf(format, args...)) },
	})
	if why := remark.Load(); err != nil && why != nil { // the errors of a file system are only codes
		return rpc.Errorf(rpc.CodeOf(err), "%s (last note: %s)", rpc.FromError(err).Message, why)
	}
	return err
}

// changeVolume is like useVolume, but goes on if the browser leaves.
func (v *visit) changeVolume(change func(context.Context, volumes.Cluster) error) error {
	ctx, cancel := v.lasting(v.r.Context())
	defer cancel()
	return v.useVolume(ctx, change)
}

// userConn adds a token to each call, so that no context can give it the rights of the node.
type userConn struct {
	node  grpc.ClientConnInterface
	token string
}

func (c userConn) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	return c.node.Invoke(rpc.WithToken(ctx, c.token), method, args, reply, opts...)
}

func (c userConn) NewStream(
	ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	return c.node.NewStream(rpc.WithToken(ctx, c.token), desc, method, opts...)
}

// uploadedDatabase loads a file of SQLite that a browser has sent.
type uploadedDatabase struct {
	conn grpc.ClientConnInterface
	size int64
}

func (uploadedDatabase) MayReplace(old *pb.Database, _ uint64) error {
	return rpc.Errorf(rpc.InvalidRequest, "the file would replace the database %s; use `wasmatrix volume put`", old.GetName())
}

func (u uploadedDatabase) Load(
	ctx context.Context, file *os.File, begin func(int64) (*pb.LoadDatabaseRequest, error),
) (*pb.LoadDatabaseResponse, error) {
	req, err := begin(u.size)
	if err != nil {
		return nil, err
	}
	return restore.LoadDatabase(ctx, restore.Config{Conn: u.conn}, req, func() iter.Seq2[[]byte, error] {
		return restore.Pieces(file, u.size)
	})
}

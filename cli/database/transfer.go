package database

import (
	"context"
	"errors"
	"io"
	"iter"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/cli/client"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Download copies a database to the writer that begin returns.
func Download(
	ctx context.Context, c *client.Client, req *pb.DumpDatabaseRequest, begin func(size uint64) (io.Writer, error),
) error {
	var (
		stream pb.DataService_DumpDatabaseClient
		resp   *pb.DumpDatabaseResponse
	)
	err := c.Persist(ctx, func(ctx context.Context) (err error) {
		if stream, err = c.Data.DumpDatabase(ctx, req); err == nil {
			resp, err = stream.Recv()
		}
		return err
	})
	if err != nil {
		return err
	}
	size, got := resp.GetSizeBytes(), uint64(0)
	to, err := begin(size)
	for err == nil {
		got += uint64(len(resp.GetData()))
		if _, err = to.Write(resp.GetData()); err == nil {
			resp, err = stream.Recv()
		}
	}
	switch {
	case !errors.Is(err, io.EOF):
		return err
	case got != size:
		return rpc.Errorf(rpc.Internal, "the node sent %d bytes of database %q instead of %d", got, req.GetDatabase(), size)
	}
	return nil
}

// NewCallID returns an id with which the cluster recognizes the attempts of one call.
func NewCallID() []byte {
	id := uuid.New()
	return id[:]
}

// Upload loads a database from the pieces that content returns for each attempt. Unless it
// restores a backup, it names what can't work in the loaded database.
func Upload(
	ctx context.Context, c *client.Client, first *pb.LoadDatabaseRequest, content func() iter.Seq2[[]byte, error],
) (resp *pb.LoadDatabaseResponse, _ error) {
	conn, err := c.Conn()
	if err != nil {
		return nil, err
	}
	cfg := restore.Config{Conn: conn, Timeout: c.Timeout, Progress: func() restore.Progress { return c.IO.Progress() }}
	if resp, err = restore.LoadDatabase(ctx, cfg, first, content); err == nil && !resp.GetKept() && !first.GetRestore() {
		noteUnusable(ctx, c, first)
	}
	return resp, err
}

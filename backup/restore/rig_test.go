package restore

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/memory"
)

// fakeCluster has blobs, and records the keys and apps that are restored.
type fakeCluster struct {
	pb.UnimplementedAppServiceServer
	pb.UnimplementedBlobServiceServer
	pb.UnimplementedDataServiceServer
	pb.UnimplementedOperatorServiceServer

	blobs   memory.Blobs
	refusal error // of each database
	changes chan string
}

func (c *fakeCluster) start(t *testing.T) Config {
	t.Helper()
	c.changes = make(chan string, 10)
	server := rpc.NewServer(rpc.ServerConfig{})
	pb.RegisterAppServiceServer(server, c)
	pb.RegisterBlobServiceServer(server, c)
	pb.RegisterDataServiceServer(server, c)
	pb.RegisterOperatorServiceServer(server, c)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(ln) }) // the calls fail if it does
	conn, err := rpc.Dial(ln.Addr().String(), nil)
	must(t, err)
	t.Cleanup(func() {
		server.Stop()
		serving.Wait()
		must(t, conn.Close())
	})
	return Config{Conn: conn, Timeout: time.Minute}
}

// want checks the changes since the last call, followed by the keys of the blobs in bucket b.
func (c *fakeCluster) want(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for len(c.changes) > 0 {
		got = append(got, <-c.changes)
	}
	blobs, _, err := c.blobs.List(t.Context(), "b", "", "", capability.MaxList)
	must(t, err)
	for _, b := range blobs {
		got = append(got, "blob "+b.Key)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the cluster has %q, want %q", got, want)
	}
}

func (c *fakeCluster) RestoreSnapshot(context.Context, *pb.RestoreSnapshotRequest) (*pb.RestoreSnapshotResponse, error) {
	c.changes <- "metadata"
	return &pb.RestoreSnapshotResponse{}, nil
}

func (c *fakeCluster) RestoreKeys(_ context.Context, req *pb.RestoreKeysRequest) (*pb.RestoreKeysResponse, error) {
	c.changes <- fmt.Sprintf("%d keys in %s", len(req.GetRange().GetKeys()), req.GetRange().GetBucket().GetName())
	return &pb.RestoreKeysResponse{}, nil
}

func (c *fakeCluster) RestoreApp(_ context.Context, req *pb.RestoreAppRequest) (*pb.RestoreAppResponse, error) {
	c.changes <- "app " + req.GetApp()
	return &pb.RestoreAppResponse{}, nil
}

func (*fakeCluster) TrackBootstrap(context.Context, *pb.TrackBootstrapRequest) (*pb.TrackBootstrapResponse, error) {
	return &pb.TrackBootstrapResponse{}, nil
}

func (*fakeCluster) ListApps(context.Context, *pb.ListAppsRequest) (*pb.ListAppsResponse, error) {
	return &pb.ListAppsResponse{}, nil
}

func (*fakeCluster) ListDatabases(context.Context, *pb.ListDatabasesRequest) (*pb.ListDatabasesResponse, error) {
	return &pb.ListDatabasesResponse{}, nil
}

func (c *fakeCluster) LoadDatabase(stream pb.DataService_LoadDatabaseServer) error {
	if c.refusal != nil {
		return c.refusal
	}
	return stream.SendAndClose(&pb.LoadDatabaseResponse{})
}

// UseDatabase opens any database, and fails the first statement.
func (*fakeCluster) UseDatabase(stream pb.DataService_UseDatabaseServer) error {
	if err := stream.Send(&pb.UseDatabaseResponse{}); err != nil {
		return err
	}
	return stream.Send(&pb.UseDatabaseResponse{ErrorStatus: capability.Conflict.String()})
}

func (c *fakeCluster) ListBlobs(ctx context.Context, req *pb.ListBlobsRequest) (*pb.ListBlobsResponse, error) {
	all, _, err := c.blobs.List(ctx, req.GetTarget().GetBucket(), "", "", capability.MaxList)
	resp := &pb.ListBlobsResponse{}
	for _, info := range all {
		resp.Blobs = append(resp.Blobs, blob.Describe(info))
	}
	return resp, err
}

func (c *fakeCluster) OpenBlob(stream pb.BlobService_OpenBlobServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	return blob.ServeOpen(&c.blobs, first.GetTarget(), stream)
}

func (c *fakeCluster) PutBlob(stream pb.BlobService_PutBlobServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	return blob.ServePut(&c.blobs, first, stream)
}

func (c *fakeCluster) DeleteBlob(ctx context.Context, req *pb.DeleteBlobRequest) (*pb.DeleteBlobResponse, error) {
	existed, err := c.blobs.Delete(ctx, req.GetTarget().GetBucket(), req.GetTarget().GetKey(), "")
	return &pb.DeleteBlobResponse{Existed: existed}, err
}

// save returns a snapshot with some parts, and with the app shop, which needs its database.
func save(t *testing.T, parts func(*snapshotfile.Writer) error) (*snapshotfile.File, *os.File) {
	t.Helper()
	const shop = `apps {name: "shop" releases {number: 1 state: UPDATE_STATE_SUCCEEDED
		components {spec {grants {capability_id: "sql" permissions: "sql:write"}}}}}`
	s := &pb.Snapshot{}
	must(t, prototext.Unmarshal([]byte(shop), s))
	content, err := os.Create(filepath.Join(t.TempDir(), "copy"))
	must(t, err)
	t.Cleanup(func() { must(t, content.Close()) })
	w, err := snapshotfile.NewWriter(content, s)
	must(t, err)
	must(t, parts(w))
	must(t, w.End())
	r, _, err := openCopy(nil, content)
	must(t, err)
	return r.file, content
}

// emptyBlob returns a blob in bucket b.
func emptyBlob(key string) *pb.SavedBlob {
	return &pb.SavedBlob{ProviderId: "blob", Bucket: "b", Blob: &pb.BlobInfo{Key: key}}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

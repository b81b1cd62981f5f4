package data

import (
	"context"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
	"github.com/wasmatrix/wasmatrix/store/blob/memory"
)

// presentAttempt is the attempt of a restore that fakeNode lets change data.
const presentAttempt = 2

// fakeNode stands in for the other parts of a node that leads the databases.
type fakeNode struct {
	Databases
	Blobs

	addr    string // set by serve
	leader  string // the address of the metadata's leader; "" for this node
	blobs   memory.Blobs
	changed atomic.Bool // a database
}

func (n *fakeNode) config() Config {
	return Config{Cluster: n, Control: n, Databases: n, Blobs: n, Providers: only{&n.blobs}, Log: slog.New(slog.DiscardHandler)}
}

func (*fakeNode) Leader() (nodeID string, self bool)          { return "n", true }
func (*fakeNode) Time() time.Time                             { return time.Now() }
func (*fakeNode) HasReplicas(string) (bool, error)            { return true, nil }
func (*fakeNode) FoundReplicas(context.Context, string) error { return nil }
func (*fakeNode) Member(string) (cluster.Member, bool)        { return cluster.Member{}, false }
func (n *fakeNode) Leadership() cluster.Leadership            { return cluster.Leadership{Addr: n.leader} }

func (n *fakeNode) Replicated(string, capability.Quota, time.Duration) capability.Blobs {
	return &n.blobs
}

func (n *fakeNode) OfGuest(_ context.Context, caller *pb.CapabilityCaller) (capability.Blobs, error) {
	if caller.GetInstanceId() != "granted" {
		return nil, capability.Errorf(capability.PermissionDenied, "the guest has no grant")
	}
	return &n.blobs, nil
}

func (*fakeNode) ProviderSettings(_, providerType string) (capability.Settings, error) {
	return capability.ReadSettings(providerType, map[string]string{capability.ConfigBackend: capability.BackendRaft})
}

func (*fakeNode) CheckRestoreFence(_ context.Context, fence *pb.RestoreFence) error {
	if fence.GetTerm() != presentAttempt {
		return rpc.Errorf(rpc.InvalidRequest, "the attempt has ended")
	}
	return nil
}

func (n *fakeNode) changeUnless(err error) error {
	n.changed.Store(err == nil)
	return err
}

func (n *fakeNode) Load(context.Context, *pb.LoadDatabaseRequest, io.Reader, int64) (*pb.LoadDatabaseResponse, error) {
	return &pb.LoadDatabaseResponse{}, n.changeUnless(nil)
}

func (n *fakeNode) Delete(_ context.Context, _, _ string, check func() error) (*pb.DeleteDatabaseResponse, error) {
	return &pb.DeleteDatabaseResponse{}, n.changeUnless(check())
}

func (n *fakeNode) Restore(
	_ context.Context, _ *pb.RestoreDatabaseRequest, _ int64, check func() error,
) (*pb.RestoreDatabaseResponse, error) {
	return &pb.RestoreDatabaseResponse{}, n.changeUnless(check())
}

// serve starts a server. A token is the role of its user, and other callers are nodes with a role.
func (n *fakeNode) serve(t *testing.T, role identity.Role) *grpc.ClientConn {
	t.Helper()
	server := rpc.NewServer(rpc.ServerConfig{Access: &rpc.Access{
		Self: identity.Node{ID: "n", Role: role},
		Session: func(ctx context.Context, token string) (context.Context, *pb.User, error) {
			return ctx, &pb.User{Role: token}, nil
		},
	}})
	New(n.config()).Register(server)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(ln) }) // the calls fail if it does
	n.addr = ln.Addr().String()
	conn, err := rpc.Dial(n.addr, nil)
	must(t, err)
	t.Cleanup(func() {
		server.Stop()
		serving.Wait()
		must(t, conn.Close())
	})
	return conn
}

func withToken(ctx context.Context, token string) context.Context {
	if token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, "authorization", token)
}

func TestBlobsAreDeletedOnlyByThoseWhoMayNameThem(t *testing.T) {
	for _, c := range []struct {
		node                identity.Role
		user                string
		replicated, allowed bool
	}{
		{node: identity.Voter, replicated: true, allowed: true},
		{node: identity.Agent},
		{user: "operator", allowed: true},
		{user: "operator", replicated: true},
		{user: "admin", replicated: true, allowed: true},
	} {
		n := &fakeNode{}
		blobtest.Put(t, &n.blobs, "b", "k", nil)
		_, err := pb.NewBlobServiceClient(n.serve(t, c.node)).DeleteBlob(withToken(t.Context(), c.user), &pb.DeleteBlobRequest{
			Target: &pb.BlobTarget{ProviderId: "blob", Bucket: "b", Key: "k", Replicated: c.replicated},
		})
		_, missing := n.blobs.Head(t.Context(), "b", "k")
		if (missing != nil) != c.allowed || (rpc.CodeOf(err) == rpc.PermissionDenied) == c.allowed {
			t.Errorf("%+v: %v, and the blob gives %v", c, err, missing)
		}
	}
}

func TestNodeDeletesForAGuestOnlyWithItsGrants(t *testing.T) {
	for _, c := range []struct {
		node                identity.Role
		guest               string
		replicated, allowed bool
	}{
		{node: identity.Agent, guest: "granted", allowed: true},
		{node: identity.Agent, guest: "granted", replicated: true},
		{node: identity.Voter, guest: "other"},
	} {
		n := &fakeNode{}
		blobtest.Put(t, &n.blobs, "b", "k", nil)
		guest := &pb.CapabilityCaller{InstanceId: c.guest}
		_, err := pb.NewBlobServiceClient(n.serve(t, c.node)).DeleteBlob(t.Context(), &pb.DeleteBlobRequest{
			Target: &pb.BlobTarget{ProviderId: "blob", Bucket: "b", Key: "k", Replicated: c.replicated, Caller: guest},
		})
		_, missing := n.blobs.Head(t.Context(), "b", "k")
		if (missing != nil) != c.allowed || (err == nil) != c.allowed {
			t.Errorf("%+v: %v, and the blob gives %v", c, err, missing)
		}
	}
}

// The cluster keeps its own data under ids that no provider can have.
func TestNobodyDeletesTheDataOfTheClusterItself(t *testing.T) {
	n := &fakeNode{}
	conn := n.serve(t, identity.Voter)
	blobtest.Put(t, &n.blobs, "b", "k", nil)
	_, ofBlob := pb.NewBlobServiceClient(conn).DeleteBlob(t.Context(), &pb.DeleteBlobRequest{
		Target: &pb.BlobTarget{ProviderId: "own:", Bucket: "b", Key: "k", Replicated: true},
	})
	_, err := pb.NewDataServiceClient(conn).DeleteDatabase(t.Context(), &pb.DeleteDatabaseRequest{
		ProviderId: "own:", Database: "d",
	})
	if ofBlob == nil || err == nil || n.changed.Load() {
		t.Errorf("deleting a blob gives %v, and a database %v", ofBlob, err)
	}
	blobtest.Want(t, &n.blobs, "b", "k", nil)
}

// A restore has no quota, and may name an owner or load a part.
func TestOnlyAdminsLoadADatabaseAsARestore(t *testing.T) {
	n := &fakeNode{}
	client := pb.NewDataServiceClient(n.serve(t, identity.Voter))
	for _, c := range []struct {
		user    string
		req     *pb.LoadDatabaseRequest
		allowed bool
	}{
		{"operator", &pb.LoadDatabaseRequest{}, true},
		{"operator", &pb.LoadDatabaseRequest{Restore: true}, false},
		{"operator", &pb.LoadDatabaseRequest{Owner: "shop"}, false},
		{"operator", &pb.LoadDatabaseRequest{WholeBytes: 1}, false},
		{"admin", &pb.LoadDatabaseRequest{Restore: true, Owner: "shop", WholeBytes: 1}, true},
	} {
		stream, err := client.LoadDatabase(withToken(t.Context(), c.user))
		must(t, err)
		c.req.ProviderId, c.req.Database = "sql", "shop"
		must(t, stream.Send(c.req))
		_, err = stream.CloseAndRecv()
		if loaded := n.changed.Swap(false); loaded != c.allowed || (err == nil) != c.allowed {
			t.Errorf("%s sends %v: %v; loaded: %t", c.user, c.req, err, loaded)
		}
	}
}

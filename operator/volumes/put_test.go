package volumes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/sql/sqltest"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/operator/data"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// fakeNode gives the data service real databases.
type fakeNode struct {
	data.Cluster
	data.Control

	sql capability.SQL
}

func (n fakeNode) Find(capability.Call) (any, error)         { return n.sql, nil }
func (fakeNode) Leadership() cluster.Leadership              { return cluster.Leadership{Self: true} }
func (fakeNode) FoundReplicas(context.Context, string) error { return nil }

func (fakeNode) ProviderSettings(_, providerType string) (capability.Settings, error) {
	return capability.ReadSettings(providerType, nil)
}

// shop lists an app with a database and the volume /data.
type shop struct {
	pb.UnimplementedAppServiceServer
	*data.Service
}

func (shop) ListApps(context.Context, *pb.ListAppsRequest) (*pb.ListAppsResponse, error) {
	const app = `apps {name: "shop" components {spec {name: "shop" volume: "/data" volume_bytes: 100000000}}}`
	list := &pb.ListAppsResponse{}
	return list, prototext.Unmarshal([]byte(app), list)
}

func (shop) ListDatabases(context.Context, *pb.ListDatabasesRequest) (*pb.ListDatabasesResponse, error) {
	return &pb.ListDatabasesResponse{Databases: []*pb.Database{{ProviderId: capability.TypeSQL, Name: "shop"}}}, nil
}

func startShop(t *testing.T) Cluster {
	t.Helper()
	n, server := fakeNode{sql: sqltest.Open(t)}, rpc.NewServer(rpc.ServerConfig{})
	services := shop{Service: data.New(data.Config{Cluster: n, Control: n, Providers: n})}
	pb.RegisterAppServiceServer(server, services)
	pb.RegisterDataServiceServer(server, services)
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
	return Cluster{Conn: conn, Timeout: time.Minute, Remark: func(string, ...any) {}}
}

// user answers whether a database may be replaced. Loading one only gives it its name.
type user struct{ refusal error }

func (u user) MayReplace(*pb.Database, uint64) error { return u.refusal }

func (user) Load(
	_ context.Context, _ *os.File, begin func(int64) (*pb.LoadDatabaseRequest, error),
) (*pb.LoadDatabaseResponse, error) {
	req, err := begin(0)
	return &pb.LoadDatabaseResponse{Kept: !req.GetReplace()}, err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (c Cluster) put(t *testing.T, to string, u user, files fstest.MapFS) error {
	t.Helper()
	from := t.TempDir()
	must(t, os.CopyFS(from, files))
	_, err := Put(t.Context(), c, "shop", from, to, u)
	return err
}

// want checks the error of a command, and what the volume has after it.
func (c Cluster) want(t *testing.T, result error, message string, entries ...string) {
	t.Helper()
	all, err := List(t.Context(), c, "shop", ".")
	must(t, err)
	var got []string
	for _, e := range all {
		got = append(got, e.Type+" "+e.Path)
	}
	if !strings.Contains(fmt.Sprint(result), message) || !slices.Equal(got, entries) {
		t.Fatalf("got %v and %q, want %q and %q", result, got, message, entries)
	}
}

func TestChangesAreStoredWhenTheCommandReturns(t *testing.T) {
	t.Parallel()
	c, files := startShop(t), fstest.MapFS{"dir": {Mode: os.ModeDir}, "note": {Data: []byte("text")}}
	c.want(t, c.put(t, "/etc", user{}, files), "not in the volume")
	c.want(t, c.put(t, ".", user{}, fstest.MapFS{"link": {Mode: os.ModeSymlink, Data: []byte("/outside")}}), "links to /outside")
	c.want(t, c.put(t, ".", user{}, files), "<nil>", "directory /data/dir", "file /data/note")
	c.want(t, Remove(t.Context(), c, "shop", "dir"), "<nil>", "file /data/note")
	c.want(t, Remove(t.Context(), c, "shop", "note"), "<nil>")
}

func TestDatabaseIsReplacedOnlyWithConsentAndNeverRemoved(t *testing.T) {
	t.Parallel()
	c, files := startShop(t), fstest.MapFS{"db": {Data: []byte(SQLiteMagic)}}
	c.want(t, c.put(t, ".", user{errors.New("keep it")}, files), "keep it")
	c.want(t, c.put(t, ".", user{}, files), "<nil>", "database /data/db")
	c.want(t, Remove(t.Context(), c, "shop", "db"), "is the database shop", "database /data/db")
}

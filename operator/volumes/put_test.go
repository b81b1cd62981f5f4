package volumes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	"github.com/wasmatrix/wasmatrix/operator/data"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	guestfiles "github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/store/blob/memory"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// fakeNode gives the data service real databases, and blobs.
type fakeNode struct {
	data.Cluster
	data.Control

	stores *stores
}

func (n fakeNode) Find(capability.Call) (any, error)         { return n.stores, nil }
func (fakeNode) HasReplicas(string) (bool, error)            { return true, nil }
func (fakeNode) Leadership() cluster.Leadership              { return cluster.Leadership{Self: true} }
func (fakeNode) FoundReplicas(context.Context, string) error { return nil }

func (fakeNode) ProviderSettings(_, providerType string) (capability.Settings, error) {
	return capability.ReadSettings(providerType, nil)
}

// stores is the provider of both.
type stores struct {
	capability.SQL
	memory.Blobs

	short   bool // the disks have little room
	release release
}

func (s *stores) Connect(name string, readOnly bool) capability.SQLConn {
	if s.short {
		return shortConn{s.SQL.Connect(name, readOnly)}
	}
	return s.SQL.Connect(name, readOnly)
}

type shortConn struct{ capability.SQLConn }

func (c shortConn) Run(ctx context.Context, st capability.Statement) (capability.Result, error) {
	if st.Operation == capability.AskVolumeRoom {
		st.Text = "SELECT 2000000, 2000000"
	}
	return c.SQLConn.Run(ctx, st)
}

// onlyBlobs registers only the service for blobs.
type onlyBlobs struct{ *grpc.Server }

func (o onlyBlobs) RegisterService(desc *grpc.ServiceDesc, service any) {
	if desc.ServiceName == pb.BlobService_ServiceDesc.ServiceName {
		o.Server.RegisterService(desc, service)
	}
}

// shop lists an app with a database and the volume /data.
type shop struct {
	pb.UnimplementedAppServiceServer
	*data.Service

	release *release
}

func (s shop) ListApps(context.Context, *pb.ListAppsRequest) (*pb.ListAppsResponse, error) {
	return &pb.ListAppsResponse{Apps: []*pb.App{{Name: "shop", Components: []*pb.Component{{Spec: s.release.spec()}}}}}, nil
}

func (shop) ListDatabases(context.Context, *pb.ListDatabasesRequest) (*pb.ListDatabasesResponse, error) {
	own := &pb.Database{ProviderId: capability.TypeSQL, Name: "shop", QuotaBytes: 1000}
	return &pb.ListDatabasesResponse{Databases: []*pb.Database{own}}, nil
}

func startShop(t *testing.T, s *stores) Cluster {
	t.Helper()
	s.SQL = sqltest.Open(t)
	n, server := fakeNode{stores: s}, rpc.NewServer(rpc.ServerConfig{})
	services := shop{Service: data.New(data.Config{Cluster: n, Control: n, Providers: n}), release: &s.release}
	services.Register(onlyBlobs{server})
	pb.RegisterAppServiceServer(server, services)
	pb.RegisterDataServiceServer(server, services)
	pb.RegisterModuleServiceServer(server, &s.release)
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
	return Cluster{Conn: conn, Timeout: time.Minute, Remark: func(string, ...any) {}, Confirm: func(string) error { return nil }}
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

func (c Cluster) put(t *testing.T, to string, u Databases, files fstest.MapFS) error {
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
	c, files := startShop(t, &stores{}), fstest.MapFS{"dir": {Mode: os.ModeDir}, "note": {Data: []byte("text")}}
	c.want(t, c.put(t, "/etc", user{}, files), "not in the volume")
	c.want(t, c.put(t, ".", user{}, fstest.MapFS{"link": {Mode: os.ModeSymlink, Data: []byte("/outside")}}), "links to /outside")
	c.want(t, c.put(t, ".", user{}, files), "<nil>", "directory /data/dir", "file /data/note")
	c.want(t, Remove(t.Context(), c, "shop", "dir"), "<nil>", "file /data/note")
	c.want(t, Remove(t.Context(), c, "shop", "note"), "<nil>")
}

func TestUnfinishedStepAcceptsADirectoryThatWasPut(t *testing.T) {
	t.Parallel()
	c := startShop(t, &stores{})
	d, err := findDisk(t.Context(), c, "shop")
	must(t, err)
	must(t, d.alone(t.Context(), func(ctx context.Context) error { return d.setUps(ctx).Begin(ctx, "setup", "/data/conf", "1") }))
	for _, name := range []string{"config", "conf/a"} {
		must(t, c.put(t, ".", user{}, fstest.MapFS{name: {Data: []byte("text")}}))
		unfinished, err := d.setUps(t.Context()).IsUnfinished(t.Context(), "setup", "")
		if unfinished != (name == "config") || err != nil {
			t.Errorf("after %s, the step is unfinished: %v, %v", name, unfinished, err)
		}
	}
}

func TestDatabaseIsReplacedOnlyWithConsentAndRemovedOnlyOnceDeleted(t *testing.T) {
	t.Parallel()
	s := &stores{}
	c, files := startShop(t, s), fstest.MapFS{"db": {Data: []byte(sqltext.FileMagic)}}
	one := filepath.Join(t.TempDir(), "db")
	must(t, os.WriteFile(one, []byte(sqltext.FileMagic), 0o600))
	_, err := Put(t.Context(), c, "shop", one, "/tmp/db", user{})
	c.want(t, err, "would be gone")
	c.want(t, c.put(t, ".", user{errors.New("keep it")}, files), "keep it")
	c.want(t, c.put(t, ".", user{}, files), "<nil>", "database /data/db")
	c.want(t, c.put(t, ".", user{}, fstest.MapFS{"db": {}}), "only an SQLite file", "database /data/db")

	c.want(t, Remove(t.Context(), c, "shop", "db"), "<nil>") // it has no rows
	c.want(t, c.put(t, "right", user{}, files), "<nil>", "directory /data/right")
	conn := s.Connect("shop", false)
	defer conn.Close()
	_, err = conn.Run(t.Context(), capability.Statement{Text: "CREATE TABLE orders (id)"})
	must(t, err)
	c.Remark = func(format string, _ ...any) { t.Error("the process needn't stop, but it says:", format) }
	c.want(t, Remove(t.Context(), c, "shop", "right/db"), "sql --delete shop`", "directory /data/right")
	c.want(t, RemoveAll(t.Context(), c, "shop", "/"), "/data/right/db is the database shop;", "directory /data/right")
}

// An old backup became the app's own database, and an upload came back with other bytes.
func TestOnlyTheAppsLikelyFilesBecomeDatabases(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ to, names, want string }{
		{".", "backups/a.db shop.db attachments/3f9a", "shop.db"},
		{".", "shop-2025.db shop.db.bak old.db gold.db 3f9a storage/a.db", "gold.db"},
		{".", "storage/a.sqlite3 db/b.DB db/tenants/c.db", "storage/a.sqlite3 db/b.DB db/tenants/c.db"},
		{".", "main files/3f9a", "main"},
		{".", "files/3f9a", ""},
		{"pb_backups", "a.db", ""},
	} {
		cluster, files, got := startShop(t, &stores{}), fstest.MapFS{}, []string{}
		for name := range strings.FieldsSeq(c.names) {
			files[name], files[name+"-wal"] = &fstest.MapFile{Data: []byte(sqltext.FileMagic)}, &fstest.MapFile{}
		}
		must(t, cluster.put(t, c.to, creator{}, files))
		for name := range strings.FieldsSeq(c.names) {
			entries, err := List(t.Context(), cluster, "shop", c.to+"/"+name)
			must(t, err)
			if entries[0].Database != "" {
				got = append(got, name)
			}
			if _, err := List(t.Context(), cluster, "shop", c.to+"/"+name+"-wal"); (err == nil) != (entries[0].Database == "") {
				t.Errorf("the log of %s: %v", name, err)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("of %s, %s are databases", c.names, got)
		}
	}
}

func TestPlainSQLiteFileIsCopiedWholeAndMeetsNoOtherLog(t *testing.T) {
	t.Parallel()
	c, magic := startShop(t, &stores{}), &fstest.MapFile{Data: []byte(sqltext.FileMagic)}
	must(t, c.put(t, ".", user{}, fstest.MapFS{"old.db": magic, "old.db-wal": magic}))
	c.want(t, c.put(t, ".", user{}, fstest.MapFS{"old.db": magic}), "<nil>", "file /data/old.db")

	from := t.TempDir()
	must(t, os.CopyFS(from, fstest.MapFS{"a.db": magic, "a.db-wal": {Data: []byte("commits")}}))
	_, err := Put(t.Context(), c, "shop", filepath.Join(from, "a.db"), "backups/", user{})
	must(t, err)
	if all, err := List(t.Context(), c, "shop", "backups"); err != nil || all[0].Database == "" {
		t.Errorf("it has left the log behind: %v, %v", all, err)
	}

	c.Progress = func(*Copied) { must(t, os.Chtimes(filepath.Join(from, "a.db"), time.Time{}, time.Unix(1, 0))) }
	if _, err = Put(t.Context(), c, "shop", from, "uploads", user{}); !strings.Contains(fmt.Sprint(err), "has changed") {
		t.Errorf("got %v", err)
	}
}

func TestInterruptedCopyTakesNoRoomFromTheNext(t *testing.T) {
	t.Parallel()
	c := startShop(t, &stores{})
	d, err := findDisk(t.Context(), c, "shop")
	must(t, err)
	must(t, d.alone(t.Context(), func(context.Context) error {
		f, err := d.root.Open(partialsOf(item{to: "data/note"})[1], guestfiles.How{Create: true})
		must(t, err)
		defer f.Close()
		return f.SetSize(100_000_000)
	}))
	c.want(t, c.put(t, ".", user{}, fstest.MapFS{"note": {Data: []byte("text")}}), "<nil>", "file /data/note")
}

func TestLargeDatabaseAndHiddenFilesAreNamedBeforeTheAppStops(t *testing.T) {
	t.Parallel()
	s := &stores{}
	s.release.ship(t, map[string]string{"static/logo.png": ""})
	c, said := startShop(t, s), ""
	c.Remark = func(format string, args ...any) { said += fmt.Sprintf(format+"\n", args...) }
	files := fstest.MapFS{"a.db": {Data: []byte(sqltext.FileMagic + strings.Repeat(" ", 1000))}, "static/logo.png": {}}
	c.want(t, c.put(t, ".", user{}, files), "exceeds the quota of 1000 B for a database")
	if !strings.Contains(said, "won't see the copy at /data/static/logo.png") || strings.Contains(said, "stops") {
		t.Errorf("it has said:\n%s", said)
	}
}

func TestCopyThatAShippedFileHidesNeedsConsent(t *testing.T) {
	t.Parallel()
	s := &stores{}
	s.release.ship(t, map[string]string{"config": "shipped"})
	c := startShop(t, s)
	c.Confirm = nil
	c.want(t, c.put(t, ".", user{}, fstest.MapFS{"config": {}}), "may not see (/data/config); choose another name")
	c.Confirm = func(what string) error { return errors.New("refused to " + what) }
	c.want(t, c.put(t, ".", user{}, fstest.MapFS{"config": {}, "note": {}}), "may not see (/data/config)")
	c.want(t, c.put(t, ".", user{}, fstest.MapFS{"note": {}}), "<nil>", "file /data/note")
}

// creator finds no database that exists already.
type creator struct{ user }

func (creator) Load(
	_ context.Context, _ *os.File, begin func(int64) (*pb.LoadDatabaseRequest, error),
) (*pb.LoadDatabaseResponse, error) {
	_, err := begin(0)
	return &pb.LoadDatabaseResponse{}, err
}

func TestProcessKeepsRunningIfTheCommandWouldFail(t *testing.T) {
	t.Parallel()
	c, there := startShop(t, &stores{}), []string{"directory /data/dir", "file /data/note"}
	must(t, c.put(t, ".", user{}, fstest.MapFS{"dir/a": {}, "note": {}}))
	c.Remark = func(format string, _ ...any) { t.Error("it says:", format) }
	c.want(t, c.put(t, ".", user{}, fstest.MapFS{"a": {}, "dir": {}}), "is a directory", there...)
	c.want(t, c.put(t, ".", user{}, fstest.MapFS{"a": {}, "note/a": {}}), "is a directory", there...)
	c.want(t, c.put(t, "new/"+strings.Repeat("x", 256), user{}, nil), "can't be a path", there...)
	c.want(t, Remove(t.Context(), c, "shop", "dir"), "volume rm -r", there...)
	c.want(t, RemoveAll(t.Context(), c, "shop", ""), "the path is empty", there...)

	large := filepath.Join(t.TempDir(), "large")
	must(t, errors.Join(os.WriteFile(large, nil, 0o600), os.Truncate(large, 100_000_001)))
	_, err := Put(t.Context(), c, "shop", large, ".", user{})
	c.want(t, err, "raise volume-size", there...)
}

func TestDirectoryIsRemovedWithItsFilesButNotWithThoseOfItsLinks(t *testing.T) {
	t.Parallel()
	c := startShop(t, &stores{})
	must(t, c.put(t, ".", user{}, fstest.MapFS{
		"a/b/c": {}, "a/link": {Mode: os.ModeSymlink, Data: []byte("../ab")}, "ab/kept": {},
		"a/deleted.db": {Data: []byte(sqltext.FileMagic)},
	}))
	c.want(t, RemoveAll(t.Context(), c, "shop", "a"), "<nil>", "directory /data/ab")
	c.want(t, Remove(t.Context(), c, "shop", "ab"), "not empty", "directory /data/ab")
	c.want(t, RemoveAll(t.Context(), c, "shop", "."), "<nil>")
}

// rival finds that somebody else has created the database, after it has called a function.
type rival struct {
	user

	loading func()
}

func (r rival) Load(
	_ context.Context, _ *os.File, begin func(int64) (*pb.LoadDatabaseRequest, error),
) (*pb.LoadDatabaseResponse, error) {
	_, err := begin(0)
	r.loading()
	return &pb.LoadDatabaseResponse{Kept: true}, err
}

// The rows of a database may name the files.
func TestDatabaseIsLoadedAfterTheFilesAndMayBeRefused(t *testing.T) {
	t.Parallel()
	c, files := startShop(t, &stores{}), fstest.MapFS{"db": {Data: []byte(sqltext.FileMagic)}}
	must(t, c.put(t, ".", user{}, files))
	files["note"] = &fstest.MapFile{}
	both := []string{"database /data/db", "file /data/note"}
	c.want(t, c.put(t, ".", rival{loading: func() { c.want(t, nil, "", both...) }}, files), "exists already", both...)
}

func TestManyFilesAreStoredInSeveralTransactions(t *testing.T) {
	t.Parallel()
	c, files := startShop(t, &stores{}), fstest.MapFS{"last": {Data: []byte("text")}}
	for n := range filesAtOnce - 1 { // their directory counts, too
		files[fmt.Sprint(n)] = &fstest.MapFile{}
	}
	stored := 0
	c.Progress = func(*Copied) { // only the last file has bytes
		all, err := List(t.Context(), c, "shop", ".")
		must(t, err)
		stored = len(all)
	}
	must(t, c.put(t, ".", user{}, files))
	if stored < filesAtOnce-1 {
		t.Errorf("%d files were stored before the last one", stored)
	}
}

// Somebody may be copying the volume, and still need the content.
func TestRemoveDeletesAContentAtOnceOnlyIfRoomIsShort(t *testing.T) {
	t.Parallel()
	for short, want := range map[bool]int{false: 1, true: 0} {
		t.Run(fmt.Sprint(short), func(t *testing.T) {
			t.Parallel()
			s := &stores{short: short}
			c := startShop(t, s)
			must(t, c.put(t, ".", user{}, fstest.MapFS{"large": {Data: make([]byte, 100<<10)}}))
			c.want(t, Remove(t.Context(), c, "shop", "large"), "<nil>")
			left, _, err := s.List(t.Context(), capability.VolumeOf("shop"), "", "", capability.MaxList)
			if err != nil || len(left) != want {
				t.Errorf("%d blobs are left, %v; want %d", len(left), err, want)
			}
		})
	}
}

// The process runs while the command checks the path.
func TestRemovalKeepsWhatHasAppearedSinceItsCheck(t *testing.T) {
	t.Parallel()
	c := startShop(t, &stores{})
	must(t, c.put(t, ".", user{}, fstest.MapFS{"dir/upload": {}, "db": {Data: []byte(sqltext.FileMagic)}}))
	for file, want := range map[string]string{"data/dir": "not empty", "data/db": "has just become a database"} {
		d, err := findDisk(t.Context(), c, "shop")
		must(t, err)
		err = d.alone(t.Context(), func(ctx context.Context) error {
			return errors.Join(d.remove(ctx, file, false, new(int)), d.volume.Sync(ctx))
		})
		c.want(t, err, want, "database /data/db", "directory /data/dir")
	}
}

func TestManyFilesAreRemovedInSeveralTransactions(t *testing.T) {
	t.Parallel()
	c := startShop(t, &stores{})
	d, err := findDisk(t.Context(), c, "shop")
	must(t, err)
	must(t, d.alone(t.Context(), func(ctx context.Context) error {
		must(t, errors.Join(d.root.MkdirAll("data/a"), d.root.MkdirAll("data/b"), d.volume.Sync(ctx)))
		removed := removalsAtOnce - 2
		must(t, d.remove(ctx, "data/a", false, &removed))
		c.want(t, d.remove(ctx, "data/absent", false, &removed), "<nil>", "directory /data/b")
		return nil
	}))
}

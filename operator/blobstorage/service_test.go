package blobstorage

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func TestURLsAreTakenAsPeopleTypeThem(t *testing.T) {
	for typed, want := range map[string]string{ // the location and the secret; "" for an error
		"s3://media":                             "s3://media env",
		" 'S3://media/'\r\n":                     "s3://media env",
		"s3://media//my files/a%40b/":            "s3://media/my%20files/a%40b env",
		"s3://media?endpoint=HTTPS://s3.test/":   "s3://media?endpoint=s3.test env",
		"s3://key:hush/+@media/x?region=fsn1":    "s3://media/x hush/+",
		"s3://k:hush%2F@media?endpoint=http://h": "s3://media?endpoint=http://h hush/",
		"":                                       "",
		"s3:///x":                                "",
		"s3://host:9000/media":                   "",
		"https://key:hush@s3.test/media":         "",
		"s3://key:hush/media":                    "",
		"s3://hush@media":                        "",
		"s3://media?secret=hush":                 "",
	} {
		at, err := Normalize(&pb.BackupStorage{Url: typed, SecretAccessKey: "env"})
		if err != nil {
			if want != "" || strings.Contains(err.Error(), "hush") {
				t.Errorf("%q: %v", typed, err)
			}
		} else if again, err := Normalize(at); nameOf(at)+" "+at.GetSecretAccessKey() != want || !proto.Equal(again, at) {
			t.Errorf("%q becomes %v, and then %v, %v; want %q", typed, at, again, err, want)
		}
	}
}

func TestBucketIsRecognizedByItsContentAndNotByItsName(t *testing.T) {
	ours, other := storetest.Start(t), storetest.Start(t)
	other.Storage.Url = ours.Storage.GetUrl()
	rotated := proto.CloneOf(ours.Storage)
	rotated.AccessKeyId = "new-key"
	bucket, err := open(ours.Storage)
	if err == nil {
		_, err = bucket.Client.Client.PutObject(t.Context(), bucket.Bucket, bucket.Prefix+"/own/content", strings.NewReader("1"), 1,
			minio.PutObjectOptions{DisableContentSha256: true})
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := (directory{"own", 2}).isIn(t.Context(), bucket); err == nil {
		t.Error("an incomplete copy was accepted")
	}
	for _, revoked := range []bool{false, true} {
		ours.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if revoked && !strings.Contains(r.Header.Get("Authorization"), "new-key") {
				storetest.Refuse(w, r, server)
				return
			}
			server.ServeHTTP(w, r)
		})
		for at, want := range map[*pb.BackupStorage]bool{rotated: true, other.Storage: false} {
			same, err := test(t.Context(), at, ours.Storage, directory{"own", 1})
			if same != want || err != nil {
				t.Errorf("old key revoked: %t; got %t, %v; want %t", revoked, same, err, want)
			}
		}
	}
}

func TestStoredCredentialsGoToNoOtherEndpoint(t *testing.T) {
	known := &pb.BackupStorage{Url: "s3://media", Endpoint: "ours.test", AccessKeyId: "key", SecretAccessKey: "hush"}
	for endpoint, want := range map[string]string{"": "hush", "ours.test": "hush", "other.test": ""} {
		at := &pb.BackupStorage{Url: known.GetUrl(), Endpoint: endpoint}
		if inherit(at, known); at.GetSecretAccessKey() != want {
			t.Errorf("endpoint %q gets the secret %q; want %q", endpoint, at.GetSecretAccessKey(), want)
		}
	}
}

func TestSnapshotBringsItsBucketOnlyToClustersThatHaveNotChosen(t *testing.T) {
	with := func(wanted string) *pb.Metadata {
		cmd, err := raftfsm.PutBlobStorage(&pb.BlobStorageSettings{Wanted: wanted})
		if err != nil || cmd.GetPutSetting().GetValue() == "" {
			t.Fatalf("%v stores nothing: %v", cmd, err)
		}
		return &pb.Metadata{Settings: map[string]string{cmd.GetPutSetting().GetKey(): cmd.GetPutSetting().GetValue()}}
	}
	for now, want := range map[*pb.Metadata]string{{}: "s3://saved", with(""): "", with("s3://own"): "s3://own"} {
		saved := with("s3://saved")
		raftfsm.KeepCurrent(now, saved)
		if got := raftfsm.BlobStorageIn(saved.GetSettings()).GetWanted(); got != want {
			t.Errorf("the contents go to %q; want %q", got, want)
		}
	}
}

func TestCredentialsStayWhileTheirBucketMayHaveContents(t *testing.T) {
	setting := &pb.BlobStorageSettings{Wanted: "a", Locations: map[string]*pb.BackupStorage{"a": {}, "b": {}, "c": {}, "d": {}}}
	prune(setting, &pb.BlobContentsStatus{Location: "b", Folder: "own", FormerFolders: []string{"old in c"}})
	if left := setting.GetLocations(); len(left) != 3 || left["d"] != nil {
		t.Errorf("got %v; want a, b and c", left)
	}
}

// fakeLeader counts the commands of a leader, which may be deposed without knowing it.
type fakeLeader struct {
	Cluster

	deposed  error
	commands int
}

func (l *fakeLeader) VerifyLeader(context.Context) error { return l.deposed }
func (l *fakeLeader) Barrier(context.Context) error      { return l.deposed }

func (l *fakeLeader) Apply(context.Context, *pb.Command) error {
	l.commands++
	return nil
}

func TestDeposedLeaderNeitherReportsNorChangesTheSetting(t *testing.T) {
	for l, want := range map[*fakeLeader]int{{}: 1, {deposed: errors.New("deposed")}: 0} {
		s := New(Config{Cluster: l, Metadata: raftfsm.New()})
		_, read := s.GetBlobStorage(t.Context(), nil)
		_, moved := s.MoveBlobs(t.Context(), &pb.MoveBlobsRequest{ToDisks: true})
		if !errors.Is(read, l.deposed) || !errors.Is(moved, l.deposed) || l.commands != want {
			t.Errorf("%+v: reading gives %v, and moving %v", l, read, moved)
		}
	}
}

func TestCredentialsAreNotDeletedRightAfterAChange(t *testing.T) {
	for age, want := range map[time.Duration]int{0: 0, forgetAfter: 1} {
		l := &fakeLeader{}
		s := New(Config{Cluster: l, Metadata: raftfsm.New()})
		s.changedAt = time.Now().Add(-age)
		if err := s.forget(t.Context()); l.commands != want {
			t.Errorf("after %s: %d commands, %v", age, l.commands, err)
		}
	}
}

// A limit without its unit would delete the history.
func TestHistoryGetsOnlyALimitThatCanBeMeant(t *testing.T) {
	for _, c := range []struct {
		limit int64
		want  string
	}{{leastHistory, "<nil>"}, {500, "with its unit"}} {
		l, req := &fakeLeader{}, &pb.MoveBlobsRequest{ToDisks: true, HistoryLimitBytes: &c.limit}
		_, err := New(Config{Cluster: l, Metadata: raftfsm.New()}).MoveBlobs(t.Context(), req)
		if !strings.Contains(fmt.Sprint(err), c.want) || (l.commands > 0) != (err == nil) {
			t.Errorf("got %v and %d commands, want %s", err, l.commands, c.want)
		}
	}
}

func TestContentsMoveOnlyWhereNoneIsLost(t *testing.T) {
	ours, copied := storetest.Start(t), storetest.Start(t)
	ctx, n := t.Context(), startNode(t)
	move := func(to *pb.BackupStorage, want string) {
		t.Helper()
		before := n.cfg.Metadata.BlobStorage()
		_, err := n.MoveBlobs(ctx, &pb.MoveBlobsRequest{To: to, ToDisks: to == nil})
		kept := proto.Equal(before, n.cfg.Metadata.BlobStorage())
		if kept != (err != nil) || !strings.Contains(fmt.Sprint(err), want) {
			t.Fatalf("got %v, want %q; the setting is kept: %t", err, want, kept)
		}
	}
	content := blobtest.Content(1, 100<<10)
	blobtest.Put(t, n.cfg.Engine.Store("blob", capability.DefaultBlobQuota, time.Minute), "b", "k", content)
	move(ours.Storage, "<nil>")
	var folder string
	waitFor(t, "the content to be in S3", func() bool {
		now, err := n.cfg.Engine.Status(ctx)
		folder = now.GetFolder()
		return err == nil && now.GetMoved()
	})

	// Another account has a bucket of the same name, whose objects ours doesn't see.
	ours.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if strings.Contains(r.URL.Path, "/probe/") && !strings.Contains(r.Header.Get("Authorization"), "other-key") {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		server.ServeHTTP(w, r)
	})
	otherAccount := proto.CloneOf(ours.Storage)
	otherAccount.AccessKeyId = "other-key"
	move(otherAccount, "lead to another")

	// An old copy has enough objects, but not the right one.
	ours.Break(storetest.Refuse)
	copied.Storage.Url = ours.Storage.GetUrl()
	bucket, err := open(copied.Storage)
	must(t, err)
	_, err = bucket.Client.Client.PutObject(ctx, bucket.Bucket, path.Join(bucket.Prefix, folder, "old"),
		strings.NewReader("1"), 1, minio.PutObjectOptions{DisableContentSha256: true})
	must(t, err)
	move(copied.Storage, "lacks 1 of 1 objects")

	ours.Mend()
	n.full.Store(true)
	move(nil, "the disk is full")
	n.full.Store(false)
	move(nil, "<nil>")
}

package restore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func TestAppStartsOnlyWithItsDatabase(t *testing.T) {
	f, _ := save(t, func(w *snapshotfile.Writer) error { return w.Database("sql", "shop", "", 0) })
	for _, test := range []struct {
		refusal  error
		fails    bool
		problems int
		want     []string
	}{
		{want: []string{"metadata", "app shop"}},
		{refusal: rpc.Errorf(rpc.InvalidRequest, "it is damaged"), problems: 2, want: []string{"metadata"}},
		{refusal: rpc.Errorf(rpc.PermissionDenied, "the token was revoked"), fails: true, want: []string{"metadata"}},
	} {
		c := &fakeCluster{refusal: test.refusal}
		result, err := Run(t.Context(), c.start(t), f)
		if (err != nil) != test.fails || len(result.Problems) != test.problems {
			t.Errorf("after %v: %v, with the problems %v", test.refusal, err, result.Problems)
		}
		c.want(t, test.want...)
	}
}

func TestAppThatWasBeingRestoredDoesNotStart(t *testing.T) {
	f, _ := save(t, func(w *snapshotfile.Writer) error { return w.Database("sql", "shop", "", 0) })
	f.Snapshot.GetApps()[0].GetReleases()[0].Cause = release.Pause
	c := &fakeCluster{}
	result, err := Run(t.Context(), c.start(t), f)
	must(t, err)
	if len(result.Problems) != 1 || !strings.Contains(result.Problems[0].Why, "another time") {
		t.Errorf("the problems are %v", result.Problems)
	}
	c.want(t, "metadata")
}

func TestOnlyOverwritingDeletesLaterBlobs(t *testing.T) {
	f, _ := save(t, func(w *snapshotfile.Writer) error { return w.Blob(emptyBlob("saved")) })
	c := &fakeCluster{}
	cfg := c.start(t)
	r := newRestoration(newClient(cfg), f)
	must(t, r.compare(t.Context()))
	blobtest.Put(t, &c.blobs, "b", "later", nil)
	must(t, r.restoreData(t.Context()))
	c.want(t, "blob later", "blob saved")
	_, err := Replace(t.Context(), cfg, f, nil)
	must(t, err)
	c.want(t, "blob saved")
}

func TestReplaceEmptiesOnlyTheBucketsThatTheFileLacks(t *testing.T) {
	f, _ := save(t, func(w *snapshotfile.Writer) error {
		saved := &pb.Bucket{ProviderId: "kv", Name: "saved"}
		return w.Keys(&pb.KeyRange{Bucket: saved, Keys: []*pb.StoredKey{{Key: "k"}}, Last: true})
	})
	c := &fakeCluster{}
	blobtest.Put(t, &c.blobs, "b", "later", nil)
	_, err := Replace(t.Context(), c.start(t), f, []*pb.BucketChange{
		{ProviderId: "kv", Name: "saved"}, {ProviderId: "kv", Name: "later"}, {ProviderId: "blob", Name: "b", Blobs: true},
	})
	must(t, err)
	c.want(t, "0 keys in later", "1 keys in saved")
}

func TestCopyWithoutContentsNeedsItsSource(t *testing.T) {
	left := emptyBlob("left")
	left.LeftAt, left.Blob.SizeBytes = "text", 4
	f, content := save(t, func(w *snapshotfile.Writer) error { return w.Blob(left) })
	c := &fakeCluster{}
	cfg := c.start(t)
	_, err := Run(t.Context(), cfg, f)
	r := newRestoration(newClient(cfg), f)
	if consumed := r.consume(t.Context(), content); err == nil || consumed == nil {
		t.Errorf("a restore gives %v, and a bootstrap %v", err, consumed)
	}
	c.want(t)
	f.Source = func(_ context.Context, _ *pb.BlobInfo, place string) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(place)), nil
	}
	must(t, r.consume(t.Context(), content))
	blobtest.Want(t, &c.blobs, "b", "left", []byte("text"))
}

func TestDamagedDatabaseFailsItsCheck(t *testing.T) {
	damage, err := DamageOf(t.Context(), io.NewSectionReader(bytes.NewReader(blobtest.Content(1, 8192)), 0, 8192))
	if damage == "" || err != nil {
		t.Errorf("got %q, %v", damage, err)
	}
}

func TestFailedStatementIsAnError(t *testing.T) {
	run := Connect(t.Context(), pb.NewDataServiceClient(new(fakeCluster).start(t).Conn), "sql", "shop")
	_, err := run(t.Context(), capability.Statement{Text: "COMMIT"})
	if rpc.CodeOf(err) != rpc.Code(capability.Conflict.String()) {
		t.Errorf("got %v", err)
	}
}

func TestRepairTakesNoContentThatTheFileLacks(t *testing.T) {
	f, _ := save(t, func(w *snapshotfile.Writer) error { return w.Blob(emptyBlob("saved")) })
	part, open, err := Lost{"absent": {{}}}.In(f)
	must(t, err)
	if _, err := open(t.Context(), &pb.BlobInfo{Etag: "absent"}); len(part) > 0 || !errors.Is(err, snapshotfile.ErrLost) {
		t.Errorf("the file has %v, and opening gives %v", part, err)
	}
}

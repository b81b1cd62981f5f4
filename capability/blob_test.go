package capability

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"
)

// blobRecorder is an engine that only reads uploads, and its own directory and observer.
type blobRecorder struct {
	Blobs
	Observer

	bucket  string
	options PutOptions
}

func (r *blobRecorder) Find(Call) (any, error)                                              { return r, nil }
func (*blobRecorder) Calling(ctx context.Context, _, _ string) context.Context              { return ctx }
func (*blobRecorder) Denied(Caller, string, string, *Error)                                 {}
func (*blobRecorder) Called(context.Context, string, string, string, Status, time.Duration) {}

func (r *blobRecorder) Put(_ context.Context, bucket, _ string, body io.Reader, o PutOptions) (BlobInfo, error) {
	r.bucket, r.options = bucket, o
	_, err := io.Copy(io.Discard, body)
	return BlobInfo{}, err
}

func blobsWith(app string, permissions ...string) (Blobs, *blobRecorder) {
	r, grant := &blobRecorder{}, &Grant{CapabilityId: "blob", ProviderType: TypeBlob, Permissions: permissions}
	return NewSession(Caller{Name: "api", App: app}, []*Grant{grant}, r, r).Blobs("blob"), r
}

func blobStatus(err error) Status {
	if err == nil {
		return OK
	}
	return FromError(err).Status
}

func TestBlobsStayInTheGrantedBuckets(t *testing.T) {
	for _, c := range []struct{ app, bucket, want string }{
		{"", "", "api"}, {"shop", "", "shop"}, {"shop", "tenant-7", "tenant-7"}, {"shop", "api", ""}, {"shop", "tenant", ""},
	} {
		blobs, got := blobsWith(c.app, BlobWrite, "blob:bucket:tenant-*")
		_, err := blobs.Put(t.Context(), c.bucket, "k", strings.NewReader(""), PutOptions{})
		if got.bucket != c.want || (blobStatus(err) == PermissionDenied) != (c.want == "") {
			t.Errorf("%+v: got bucket %q, %v", c, got.bucket, err)
		}
	}
}

func TestBucketCannotLeadOutOfItsPermission(t *testing.T) {
	blobs, got := blobsWith("shop", BlobWrite, "blob:bucket:tenant-*")
	_, err := blobs.Put(t.Context(), "tenant-7/../bank", "k", strings.NewReader(""), PutOptions{})
	if statusOf(err) != InvalidRequest || got.bucket != "" {
		t.Errorf("got bucket %q, %v", got.bucket, err)
	}
}

func TestConditionsOfBlobs(t *testing.T) {
	for c, statuses := range map[BlobCondition][3]Status{
		{}:                   {OK, OK, OK},
		{Match: "a"}:         {Conflict, OK, Conflict},
		{Match: AnyETag}:     {Conflict, OK, OK},
		{NoneMatch: "a"}:     {OK, Conflict, OK},
		{NoneMatch: AnyETag}: {OK, Conflict, Conflict},
	} {
		for n, etag := range []string{"", "a", "b"} {
			if err := c.Check("k", etag); statusOf(err) != statuses[n] {
				t.Errorf("%+v with the ETag %q: got %v", c, etag, err)
			}
		}
	}
}

func TestEachOperationOnBlobsNeedsItsPermission(t *testing.T) {
	writer, _ := blobsWith("", BlobWrite)
	reader, _ := blobsWith("", BlobRead, BlobDelete)
	_, open := writer.Open(t.Context(), "", "k")
	_, head := writer.Head(t.Context(), "", "k")
	_, _, list := writer.List(t.Context(), "", "", "", 0)
	_, remove := writer.Delete(t.Context(), "", "k", "")
	_, put := reader.Put(t.Context(), "", "k", nil, PutOptions{})
	for n, err := range []error{open, head, list, remove, put} {
		if blobStatus(err) != PermissionDenied {
			t.Errorf("call %d: got %v", n, err)
		}
	}
}

func TestOptionsOfBlobsAreCheckedAndNormalized(t *testing.T) {
	blobs, got := blobsWith("", BlobWrite)
	for _, c := range []struct {
		PutOptions

		want Status
	}{
		{PutOptions{Size: new(int64(2))}, InvalidRequest},
		{PutOptions{Size: new(int64(4))}, InvalidRequest},
		{PutOptions{Size: new(int64(MaxBlob + 1))}, Exhausted},
		{PutOptions{ContentType: "text/plain\r\nX: y"}, InvalidRequest},
		{PutOptions{Metadata: map[string]string{"a b": ""}}, InvalidRequest},
		{PutOptions{Metadata: map[string]string{"a": "\n"}}, InvalidRequest},
		{PutOptions{Metadata: map[string]string{"a": "", "A": ""}}, InvalidRequest},
		{PutOptions{Metadata: map[string]string{"a": strings.Repeat("x", MaxBlobMetadata)}}, Exhausted},
		{PutOptions{If: BlobCondition{Match: `""`}}, InvalidRequest},
		{PutOptions{If: BlobCondition{NoneMatch: `"a", "b"`}}, InvalidRequest},
		{PutOptions{Size: new(int64(3)), Metadata: map[string]string{"By": "Zoë"}, If: BlobCondition{Match: `"e"`}}, OK},
	} {
		if _, err := blobs.Put(t.Context(), "", "k", strings.NewReader("abc"), c.PutOptions); blobStatus(err) != c.want {
			t.Errorf("%+v: got %v", c, err)
		}
	}
	if o := got.options; o.ContentType != DefaultContentType || o.Metadata["by"] != "Zoë" || o.If.Match != "e" {
		t.Errorf("the engine has got %+v", o)
	}
}

func TestBodyOfABlobEndsAtTheLimit(t *testing.T) {
	body := &blobBody{from: strings.NewReader("ab"), read: MaxBlob - 1}
	if _, err := io.ReadAll(body); blobStatus(err) != Exhausted {
		t.Errorf("got %v", err)
	}
}

func TestS3BackendsAreShownWithoutTheirSecret(t *testing.T) {
	for raw, want := range map[string]string{
		"s3://id:se%2Fcret@photos":                        "s3://id:xxxxx@photos",
		"S3://id:secret@photos/a/b%20c/?region=auto":      "s3://id:xxxxx@photos/a/b%20c?region=auto",
		"s3://id:secret@photos?endpoint=s3.example.test/": "s3://id:xxxxx@photos?endpoint=https://s3.example.test",

		"s3://photos":            "access key or its secret is missing",
		"s3://id:se/cret@photos": "%2F",

		"s3://id:secret@s3.example.test:9000/photos":        "belongs after endpoint=",
		"s3://id:secret@photos?endpoint=example.test/other": "without a bucket",
		"s3://id:secret@photos?tls=0":                       "unknown option",
	} {
		b, err := ParseBackend(TypeBlob, raw)
		if err == nil && b.String() != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %s, %v; want %s", raw, b, err, want)
		}
	}
}

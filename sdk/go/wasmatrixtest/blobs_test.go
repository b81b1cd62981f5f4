//go:build !wasip1

package wasmatrixtest

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/iotest"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmhttp"
)

var (
	onlyBlobs = Config{Grants: []string{"blob=blob:read,blob:write,blob:delete"}}
	photos    = wasmatrix.Blobs("blob")
)

func put(b wasmatrix.Bucket, key, content string) wasmatrix.BlobInfo {
	return must(b.Put(key, strings.NewReader(content), nil))
}

func TestBlobsKeepTheirContentAndDescription(t *testing.T) {
	env := Start(t, onlyBlobs)
	o := &wasmatrix.PutOptions{ContentType: "image/png", Metadata: map[string]string{"Owner": "Zoë"}, IfAbsent: true}
	stored := must(photos.Put("cat", strings.NewReader("0123456789"), o))
	r := must(env.Blobs("blob").Get("cat"))
	defer r.Close()
	if i := r.Info; i.Size != 10 || i.ContentType != "image/png" || i.Metadata["owner"] != "Zoë" || i.ETag != stored.ETag {
		t.Errorf("read %+v, stored %+v", i, stored)
	}
	if err := iotest.TestReader(r, []byte("0123456789")); err != nil {
		t.Error(err)
	}
	for at, want := range map[[2]int64]string{{2, 3}: "234", {7, -1}: "789", {7, 100}: "789", {4, 0}: "", {99, 1}: ""} {
		part := must(photos.GetRange("cat", at[0], at[1]))
		if err := errors.Join(iotest.TestReader(part, []byte(want)), part.Close()); err != nil {
			t.Errorf("range %v: %v", at, err)
		}
	}
	wantError(t, failure(photos.GetRange("cat", -1, 1)), wasmatrix.ErrInvalidRequest, "offset -1")
	wantError(t, failure(photos.Head("dog")), wasmatrix.ErrNotFound, "dog")
	wantError(t, failure(photos.Bucket("other").Get("cat")), wasmatrix.ErrPermissionDenied, "blob:bucket:other")
}

func TestConditionsProtectBlobs(t *testing.T) {
	Start(t, onlyBlobs)
	first := put(photos, "cat", "first")
	old := must(photos.Get("cat"))
	defer old.Close()
	replace := func(o wasmatrix.PutOptions) error { return failure(photos.Put("cat", strings.NewReader("second"), &o)) }
	wantError(t, replace(wasmatrix.PutOptions{IfAbsent: true}), wasmatrix.ErrConflict, "exists")
	if err := replace(wasmatrix.PutOptions{IfMatch: first.ETag}); err != nil {
		t.Fatal(err)
	}
	wantError(t, replace(wasmatrix.PutOptions{IfMatch: first.ETag}), wasmatrix.ErrConflict, "ETag")
	must(old.Seek(2, io.SeekStart))
	wantError(t, failure(io.ReadAll(old)), wasmatrix.ErrConflict, "ETag")
	wantError(t, photos.DeleteIf("cat", first.ETag), wasmatrix.ErrConflict, "ETag")
	if err := errors.Join(photos.DeleteIf("cat", must(photos.Head("cat")).ETag), photos.Delete("cat")); err != nil {
		t.Fatal(err)
	}
	wantError(t, failure(photos.Get("cat")), wasmatrix.ErrNotFound, "cat")
}

func TestUnfinishedBlobsAreNotStored(t *testing.T) {
	env := Start(t, onlyBlobs)
	broken := io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF))
	wantError(t, failure(photos.Put("broken", broken, nil)), io.ErrUnexpectedEOF, "")
	var kept *wasmatrix.BlobWriter
	wasmhttp.Handle(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		kept = must(photos.Create("kept", nil))
		must(io.WriteString(kept, "half"))
	}))
	env.Do(httptest.NewRequest(http.MethodPost, "/", http.NoBody))
	wantError(t, failure(kept.Commit()), wasmatrix.ErrInvalidRequest, "its request has ended")
	for blob, err := range photos.All("") {
		t.Errorf("stored %+v, %v", blob, err)
	}
}

func TestBucketIsAFileSystem(t *testing.T) {
	Start(t, onlyBlobs)
	files := []string{"a", "a.txt", "b-c", "b/c", "b/d/e f.txt", "b/d/ü", "b0", "empty"}
	for _, key := range append(files, "a/hidden by the file", "/rooted", "b//double", "b/../up", "b/./dot") {
		put(photos, key, strings.TrimPrefix(key, "empty"))
	}
	if err := fstest.TestFS(photos, files...); err != nil {
		t.Error(err)
	}
	_, err := fs.ReadFile(photos, "b/none")
	wantError(t, err, fs.ErrNotExist, "b/none")
	wantError(t, err, wasmatrix.ErrNotFound, "b/none")
	wantError(t, failure(photos.Bucket("other").Open("a")), fs.ErrPermission, "blob:bucket:other")
}

func TestListsGoOnAfterAPage(t *testing.T) {
	Start(t, onlyBlobs)
	for n := range 1010 {
		put(photos, fmt.Sprintf("many/%04d", n), "")
	}
	put(photos, "next", "")
	count := 0
	for _, err := range photos.All("many/") {
		if count++; err != nil {
			t.Fatal(err)
		}
	}
	top, many := must(fs.Glob(photos, "*")), must(fs.ReadDir(photos, "many"))
	if count != 1010 || len(many) != 1010 || !slices.Equal(top, []string{"many", "next"}) {
		t.Errorf("%d blobs, %d files, and %q at the top", count, len(many), top)
	}
}

func TestEnvSendsBlobsAndServesSignedURLs(t *testing.T) {
	env := Start(t, onlyBlobs)
	wasmhttp.Handle(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := wasmhttp.ServeBlob(w, photos, r.URL.Path[1:]); err != nil {
			t.Error(err)
		}
		fmt.Fprint(w, "discarded")
	}))
	upload := must(photos.SignURL("cat", wasmatrix.URLOptions{Method: "PUT", MaxSize: 10}))
	if w := env.Do(httptest.NewRequest(http.MethodPut, upload, strings.NewReader("0123456789"))); w.Code != http.StatusCreated {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	r := httptest.NewRequest(http.MethodGet, "/cat", http.NoBody)
	r.Header.Set("Range", "bytes=7-")
	if w := env.Do(r); w.Code != http.StatusPartialContent || w.Body.String() != "789" {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	if w := env.Do(httptest.NewRequest(http.MethodGet, "/dog", http.NoBody)); w.Code != http.StatusNotFound {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

package s3

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func start(t *testing.T) (*Store, *storetest.Server) {
	t.Helper()
	server := storetest.Start(t)
	at := server.Storage
	url := strings.Replace(at.GetUrl(), "://", "://"+at.GetAccessKeyId()+":"+at.GetSecretAccessKey()+"@", 1)
	backend, err := capability.ParseBackend(capability.TypeBlob, url+"?region="+at.GetRegion()+"&endpoint="+at.GetEndpoint())
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(backend, time.Minute, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s, server
}

func TestS3KeepsThePromisesOfBlobs(t *testing.T) {
	s, _ := start(t)
	blobtest.Run(t, s)
}

func TestKeysCannotLeaveTheirBucket(t *testing.T) {
	s, server := start(t)
	for _, key := range []string{"../other/a", "a/..", `..\b`, "./a", "/a", "a//b"} {
		_, err := s.Put(t.Context(), "b", key, strings.NewReader(""), capability.PutOptions{})
		if !blob.Is(err, capability.InvalidRequest) {
			t.Errorf("put %q: got %v", key, err)
		}
	}
	if all, _, err := s.List(t.Context(), "b", "../", "", 1); len(all) > 0 || err != nil || server.Requests.Load() > 0 {
		t.Errorf("got %v, %v after %d requests", all, err, server.Requests.Load())
	}
}

func TestFailedUploadLeavesNoParts(t *testing.T) {
	s, _ := start(t)
	body := io.MultiReader(bytes.NewReader(make([]byte, partSize+1)), iotest.ErrReader(io.ErrUnexpectedEOF))
	if _, err := s.Put(t.Context(), "b", "a", body, capability.PutOptions{}); err == nil {
		t.Fatal("the upload has succeeded")
	}
	left, err := s.client.ListMultipartUploads(t.Context(), s.place.Name, s.place.Prefix, "", "", "", 10)
	if err != nil || len(left.Uploads) > 0 {
		t.Errorf("got %+v, %v", left.Uploads, err)
	}
}

func TestDownloadContinuesAfterABrokenConnection(t *testing.T) {
	s, server := start(t)
	content := blobtest.Content(1, 3*blob.PieceSize)
	blobtest.Put(t, s, "b", "a", content)
	var broken atomic.Bool
	server.Break(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if broken.Swap(true) {
			next.ServeHTTP(w, r)
			return
		}
		whole := httptest.NewRecorder()
		next.ServeHTTP(whole, r)
		for name, values := range whole.Header() {
			w.Header()[name] = values
		}
		_, _ = w.Write(whole.Body.Bytes()[:blob.PieceSize+100])
	})
	blobtest.Want(t, s, "b", "a", content)
}

func TestDeletionSendsItsCondition(t *testing.T) {
	s, server := start(t)
	etag := blobtest.Put(t, s, "b", "a", nil).ETag
	server.Break(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodDelete && r.Header.Get("If-Match") == `"`+etag+`"` {
			w.WriteHeader(http.StatusPreconditionFailed)
			return
		}
		next.ServeHTTP(w, r)
	})
	if _, err := s.Delete(t.Context(), "b", "a", etag); !blob.Is(err, capability.Conflict) {
		t.Errorf("got %v", err)
	}
}

func TestCheckNamesTheCause(t *testing.T) {
	s, server := start(t)
	if err := s.Check(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.place.Name = "absent"
	if err := s.Check(t.Context()); err == nil || !strings.Contains(err.Error(), `has no bucket "absent"`) {
		t.Errorf("got %v", err)
	}
	server.Break(storetest.Refuse)
	if err := s.Check(t.Context()); err == nil || !strings.Contains(err.Error(), "check the credentials") {
		t.Errorf("got %v", err)
	}
}

// SeaweedFS ignores the prefix of some lists.
func TestListHasOnlyKeysWithItsPrefix(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_S3") != "" {
		t.Skip("a real server refuses a changed request")
	}
	s, server := start(t)
	for _, key := range []string{"a", "b1", "b2", "c"} {
		if _, err := s.Put(t.Context(), "b", key, strings.NewReader(key), capability.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	server.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		query := r.URL.Query()
		query.Set("prefix", strings.TrimSuffix(query.Get("prefix"), "b"))
		r.URL.RawQuery = query.Encode()
		server.ServeHTTP(w, r)
	})
	if all, more, err := s.List(t.Context(), "b", "b", "", 2); len(all) != 2 || all[0].Key != "b1" || more || err != nil {
		t.Errorf("got %v, %t, %v; want b1 and b2", all, more, err)
	}
}

// The library repeated the request, and its own success made the condition fail. An app paid twice.
func TestConditionalWriteWithALostAnswerIsNoConflict(t *testing.T) {
	s, server := start(t)
	swap := capability.PutOptions{If: capability.BlobCondition{Match: blobtest.Put(t, s, "b", "balance", []byte("100")).ETag}}
	var lost atomic.Bool
	server.Break(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "balance") && !lost.Swap(true) {
			next.ServeHTTP(httptest.NewRecorder(), r)
			storetest.HangUp(w, r, next)
		}
		next.ServeHTTP(w, r)
	})
	if _, err := s.Put(t.Context(), "b", "balance", strings.NewReader("90"), swap); !blob.Is(err, capability.Timeout) {
		t.Errorf("got %v", err)
	}
	blobtest.Want(t, s, "b", "balance", []byte("90"))
}

func TestConditionsAreRefusedIfTheServerIgnoresThem(t *testing.T) {
	s, server := start(t)
	server.Break(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Header.Get("If-Match") == "" {
			next.ServeHTTP(w, r)
		}
	})
	create := capability.PutOptions{If: capability.BlobCondition{NoneMatch: capability.AnyETag}}
	info, err := s.Put(t.Context(), "b", "a", strings.NewReader("1"), create)
	if err != nil {
		t.Fatal(err)
	}
	_, err = s.Put(t.Context(), "b", "a", strings.NewReader("2"), capability.PutOptions{
		If: capability.BlobCondition{Match: info.ETag},
	})
	if err == nil || !strings.Contains(err.Error(), "ignores conditional writes") {
		t.Errorf("got %v", err)
	}
	if all, err := s.client.ListObjectsV2(s.place.Name, s.place.Prefix, "", "", "", 0); err != nil || len(all.Contents) != 1 {
		t.Errorf("the probe has left %v, %v", all.Contents, err)
	}
}

func TestDownloadFailsInsteadOfReturningOtherBytes(t *testing.T) {
	s, server := start(t)
	blobtest.Put(t, s, "b", "a", blobtest.Content(1, 2*blob.PieceSize))
	if _, err := s.Range(t.Context(), "b", "a", 1, 2*blob.PieceSize); !blob.Is(err, capability.NotFound) {
		t.Errorf("a range beyond the end: got %v", err)
	}
	otherRange := func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		r.Header.Del("Range")
		next.ServeHTTP(w, r)
	}
	for n, meanwhile := range []func(){
		func() { blobtest.Put(t, s, "b", "a", blobtest.Content(2, 2*blob.PieceSize)) },
		func() { server.Break(otherRange) },
	} {
		r, err := s.Open(t.Context(), "b", "a")
		if err != nil {
			t.Fatal(err)
		}
		meanwhile()
		_, err = r.Seek(blob.PieceSize, io.SeekStart)
		got, readErr := io.ReadAll(r)
		if err = errors.Join(err, r.Close()); err != nil || readErr == nil || len(got) > 0 {
			t.Errorf("after change %d: got %d bytes, %v, %v", n, len(got), readErr, err)
		}
	}
	if _, err := s.Range(t.Context(), "b", "a", 1, 1); err == nil {
		t.Error("the whole blob passes for a range")
	}
}

package store

import (
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestProtectionIsWhatATestObjectShows(t *testing.T) {
	t.Parallel()
	writer := func(t testing.TB) *storetest.Server {
		t.Helper()
		s := storetest.StartVersioned(t)
		s.Storage.AccessKeyId = storetest.WriterKey
		return s
	}
	// answering returns a server with Object Lock, which has a status for deleting some versions.
	answering := func(status int, to func(*http.Request) bool) *storetest.Server {
		s := storetest.StartVersioned(t)
		s.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			w.Header().Set("X-Amz-Object-Lock-Retain-Until-Date", "2100-01-01T00:00:00Z")
			if r.URL.Query().Has("versionId") && to(r) {
				w.WriteHeader(status)
			} else {
				server.ServeHTTP(w, r)
			}
		})
		return s
	}
	exists := func(r *http.Request) bool { return !strings.HasSuffix(r.URL.Path, "absent") }
	obeys := func(r *http.Request) bool { return r.Header.Get("X-Amz-Bypass-Governance-Retention") == "" }
	forced := writer(t)
	forced.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		switch {
		case r.Header.Get("X-Minio-Force-Delete") != "":
			w.WriteHeader(http.StatusNoContent)
		case r.Method == http.MethodHead && r.URL.Query().Has("versionId"):
			w.WriteHeader(http.StatusNotFound)
		default:
			server.ServeHTTP(w, r)
		}
	})
	policy := func(status int) *storetest.Server {
		s := writer(t)
		s.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if r.URL.Query().Has("policy") {
				w.WriteHeader(status)
			} else {
				server.ServeHTTP(w, r)
			}
		})
		return s
	}
	for n, c := range []struct {
		server *storetest.Server
		want   string
	}{
		{storetest.Start(t), Unversioned}, {storetest.StartVersioned(t), Deletable}, {writer(t), Protected}, {forced, Deletable},
		{answering(http.StatusForbidden, exists), Locked}, {answering(http.StatusForbidden, obeys), Deletable},
		{answering(http.StatusNotImplemented, exists), Unversioned}, {answering(http.StatusInternalServerError, exists), ""},
		{policy(http.StatusBadRequest), Changeable}, {policy(http.StatusNotImplemented), Protected}, {policy(http.StatusConflict), ""},
		{policy(http.StatusMethodNotAllowed), Protected},
	} {
		s, err := Open(c.server.Storage)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Protection(t.Context(), s); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("server %d is %q, want %q: %v", n, got, c.want, err)
		}
	}
}

func TestDirectoryHasNoProtection(t *testing.T) {
	t.Parallel()
	s, err := Open(&pb.BackupStorage{Url: "file://" + t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Protection(t.Context(), s); got != Unversioned || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

// A second deletion would leave a marker in a bucket with versions, forever.
func TestTestObjectIsDeletedOnce(t *testing.T) {
	t.Parallel()
	for n, server := range []*storetest.Server{storetest.Start(t), storetest.StartVersioned(t)} {
		var deletions atomic.Int32
		server.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if r.Method == http.MethodDelete {
				deletions.Add(1)
			}
			server.ServeHTTP(w, r)
		})
		s, err := Open(server.Storage)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Protection(t.Context(), s); err != nil || deletions.Load() != 1 {
			t.Errorf("server %d got %d deletions: %v", n, deletions.Load(), err)
		}
	}
}

func TestEarlierStateOfABucketIgnoresLaterChanges(t *testing.T) {
	t.Parallel()
	s, err := Open(storetest.StartVersioned(t).Storage)
	if err != nil {
		t.Fatal(err)
	}
	put := func(content string, names ...string) {
		for _, name := range names {
			err = errors.Join(err, s.Put(t.Context(), name, []byte(content)))
		}
	}
	put("first", "a", "a1", "deleted/deep/b", "pruned/c")
	storetest.NextSecond()
	put("second", "a")
	err = errors.Join(err, s.Delete(t.Context(), "pruned/c"))
	at := time.Now()
	storetest.NextSecond()
	put("forged", "a", "added", "new/d")
	then, invalid := At(s, at)
	if err = errors.Join(err, invalid, s.Delete(t.Context(), "a", "a1", "deleted/deep/b")); err != nil {
		t.Fatal(err)
	}
	for after, want := range map[string]string{"": "a a1 deleted ", "a": "a1 deleted "} {
		var got strings.Builder
		for o, err := range then.List(t.Context(), "", after) {
			if err != nil {
				t.Fatal(err)
			}
			got.WriteString(o.Name + " ")
		}
		if got.String() != want {
			t.Errorf("the list after %q is %q, want %q", after, &got, want)
		}
	}
	for name, want := range map[string]string{"a": "second", "a1": "first", "deleted/deep/b": "first", "added": "", "pruned/c": ""} {
		if got, err := then.In("").Get(t.Context(), name); string(got) != want || errors.Is(err, ErrMissing) != (want == "") {
			t.Errorf("%s has %q, want %q: %v", name, got, want, err)
		}
	}
	if _, err := At(directory(t.TempDir()), at); err == nil {
		t.Error("a directory passes for its earlier state")
	}
}

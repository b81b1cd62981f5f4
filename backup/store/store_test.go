package store_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/wasmatrix/wasmatrix/backup/store"
	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func open(t *testing.T, at *pb.BackupStorage) store.Store {
	t.Helper()
	s, err := store.Open(at)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func list(t *testing.T, s store.Store, dir, after string) (all []string) {
	t.Helper()
	for o, err := range s.List(t.Context(), dir, after) {
		if err != nil {
			t.Fatal(err)
		}
		if o.Dir {
			all = append(all, o.Name+"/")
		} else {
			all = append(all, fmt.Sprint(o.Name, ":", o.Size))
		}
	}
	return all
}

func TestBucketsAndDirectoriesWorkAlike(t *testing.T) {
	server := storetest.Start(t)
	server.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		for name := range r.Header {
			if strings.HasPrefix(name, "If-") || strings.Contains(name, "Checksum") || name == "X-Amz-Trailer" {
				t.Errorf("%s has the header %s, which some services refuse", r.Method, name)
			}
		}
		if r.Method == http.MethodPut && r.Header.Get("Content-Md5") == "" {
			t.Error("an upload has no checksum")
		}
		server.ServeHTTP(w, r)
	})
	for _, at := range []*pb.BackupStorage{server.Storage, {Url: " FILE://" + t.TempDir() + "/new dir/\n"}} {
		s, ctx := open(t, at), t.Context()
		if got := list(t, s, "log", ""); got != nil {
			t.Errorf("%s: a new store has %q", s.URL(), got)
		}
		for _, name := range []string{"log/e", "log/a", "log/d", "log/b", "log/c", "logs"} {
			if err := s.Put(ctx, name, []byte(name)); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Delete(ctx, "log/c", "log/never"); err != nil {
			t.Error(err)
		}
		if got := list(t, s, "log", "a"); !slices.Equal(got, []string{"b:5", "d:5", "e:5"}) {
			t.Errorf("%s: the list is %q", s.URL(), got)
		}
		if got := list(t, s, "", ""); !slices.Equal(got, []string{"log/", "logs:4"}) {
			t.Errorf("%s: the top is %q", s.URL(), got)
		}
		at.Url = s.In("log").URL()
		if got, err := open(t, at).Get(ctx, "d"); err != nil || string(got) != "log/d" {
			t.Errorf("%s: read %q, %v", at.GetUrl(), got, err)
		}
		if _, err := s.Get(ctx, "log/c"); !errors.Is(err, store.ErrMissing) || !strings.Contains(err.Error(), at.GetUrl()+"/c") {
			t.Errorf("%s: a deleted object gives %v", s.URL(), err)
		}
	}
}

func TestListHasAllPages(t *testing.T) {
	s := open(t, storetest.Start(t).Storage)
	var want []string
	for n := range 1003 {
		want = append(want, fmt.Sprintf("%04d:0", n))
		if err := s.Put(t.Context(), fmt.Sprintf("log/%04d", n), nil); err != nil {
			t.Fatal(err)
		}
	}
	if got := list(t, s, "log", "0000"); !slices.Equal(got, want[1:]) {
		t.Errorf("the list has %d objects, want %d", len(got), len(want)-1)
	}
}

func TestResponseThatBreaksOffIsRepeated(t *testing.T) {
	server := storetest.Start(t)
	s := open(t, server.Storage)
	if err := s.Put(t.Context(), "a", []byte("whole")); err != nil {
		t.Fatal(err)
	}
	var broke atomic.Bool
	server.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if !broke.Swap(true) {
			w = halved{w}
		}
		server.ServeHTTP(w, r)
	})
	if got, err := s.Get(t.Context(), "a"); err != nil || string(got) != "whole" {
		t.Errorf("read %q, %v", got, err)
	}
}

type halved struct{ http.ResponseWriter }

func (h halved) Write(b []byte) (int, error) { return h.ResponseWriter.Write(b[:len(b)/2]) }

func TestListOfAHangingServerEndsWithItsContext(t *testing.T) {
	server := storetest.Start(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	server.Break(func(http.ResponseWriter, *http.Request, http.Handler) { cancel(); <-t.Context().Done() })
	var last error
	for _, err := range open(t, server.Storage).List(ctx, "", "") {
		last = err
	}
	if !errors.Is(last, context.Canceled) {
		t.Errorf("the list ended with %v", last)
	}
}

func TestMistakesAreExplained(t *testing.T) {
	server := storetest.Start(t)
	good := server.Storage.GetEndpoint()
	for _, c := range []struct{ url, endpoint, secret, want string }{
		{"/mnt/backups", good, "hunter2", "want s3://BUCKET/PREFIX or file:///DIR"},
		{"file://backups", good, "hunter2", "three slashes"},
		{"s3://me:hunter2/x@backups/shop", good, "x", "contains credentials"},
		{"s3://backups?region=eu", good, "hunter2", "endpoint and region separately"},
		{"s3://backups", good, "", "AWS_SECRET_ACCESS_KEY"},
		{"s3://backups", good + "/backups", "hunter2", "without a bucket"},
		{"s3://other", good, server.Storage.GetSecretAccessKey(), `has no bucket "other"`},
	} {
		at := &pb.BackupStorage{Url: c.url, Endpoint: c.endpoint, Region: "eu", AccessKeyId: "key-id", SecretAccessKey: c.secret}
		s, err := store.Open(at)
		if err == nil {
			_, err = s.Get(t.Context(), "a")
		}
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %q", c.url, err, c.want)
		}
	}
	server.Break(storetest.Refuse)
	_, err := open(t, server.Storage).Get(t.Context(), "a")
	if err == nil || !strings.Contains(err.Error(), "check the credentials") {
		t.Errorf("a refusal gives %v", err)
	}
}

package storetest

import (
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Server is an S3 server with one bucket.
type Server struct {
	// Storage is the address of a prefix in the bucket.
	Storage *pb.BackupStorage
	// Requests counts all requests.
	Requests atomic.Int64

	fault atomic.Pointer[Fault]
}

// Fault answers a request in place of the server. It may pass the request on to the server.
type Fault func(w http.ResponseWriter, r *http.Request, server http.Handler)

// Start runs a server until the test ends. If WASMATRIX_TEST_S3 is the URL of another S3 server, it
// passes the requests on to that one. scripts/with-seaweedfs.sh sets it.
func Start(t testing.TB) *Server {
	t.Helper()
	s, handler := &Server{}, backend(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.Requests.Add(1)
		(*s.fault.Load())(w, r, handler)
	}))
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	s.Mend()
	s.Storage = &pb.BackupStorage{
		Url: "s3://" + bucket + "/" + rand.Text(), Endpoint: server.URL, Region: "us-east-1",
		AccessKeyId: "key-id", SecretAccessKey: "very-secret",
	}
	return s
}

// StartVersioned is like [Start], with a bucket that has versioning.
func StartVersioned(t testing.TB) *Server {
	t.Helper()
	s := Start(t)
	s.Storage.Url = "s3://" + versioned + "/" + rand.Text()
	return s
}

const bucket, versioned = "backups", "versioned"

// WriterKey is an access key with the usual secret, and with the manual's policy for that bucket.
const WriterKey = "writer-id"

func backend(t testing.TB) http.Handler {
	t.Helper()
	if other := os.Getenv("WASMATRIX_TEST_S3"); other != "" {
		to, err := url.Parse(other)
		if err != nil {
			t.Fatal(err)
		}
		return &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(to)
			r.Out.Host = r.In.Host // it is signed
		}}
	}
	memory := s3mem.New()
	err := errors.Join(memory.CreateBucket(bucket), memory.CreateBucket(versioned),
		memory.SetVersioningConfiguration(versioned, gofakes3.VersioningConfiguration{Status: gofakes3.VersioningEnabled}))
	if err != nil {
		t.Fatal(err)
	}
	server := gofakes3.New(memory).Server()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if query := r.URL.Query(); (query.Has("versionId") || query.Has("policy")) &&
			strings.Contains(r.Header.Get("Authorization"), "="+WriterKey+"/") {
			Refuse(w, r, server)
		} else {
			server.ServeHTTP(w, r)
		}
	})
}

// Break gives all further requests to a fault.
func (s *Server) Break(f Fault) { s.fault.Store(&f) }

// Mend ends a fault.
func (s *Server) Mend() {
	s.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) { server.ServeHTTP(w, r) })
}

// Refuse is the fault of a server that takes no requests.
func Refuse(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
	w.WriteHeader(http.StatusForbidden)
}

// Full is the fault of a server that takes no more objects.
func Full(w http.ResponseWriter, r *http.Request, server http.Handler) {
	if r.Method != http.MethodPut {
		server.ServeHTTP(w, r)
		return
	}
	_, _ = io.Copy(io.Discard, r.Body)
	w.WriteHeader(http.StatusForbidden)
	_, _ = io.WriteString(w, "<Error><Code>QuotaExceeded</Code><Message>The bucket is full.</Message></Error>")
}

// HangUp is the fault of a server that closes each connection.
func HangUp(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) }

// Hang is the fault of a server that never answers.
func Hang(w http.ResponseWriter, r *http.Request, server http.Handler) {
	_, _ = io.Copy(io.Discard, r.Body) // only then does the request end with its connection
	<-r.Context().Done()
	HangUp(w, r, server)
}

// NextSecond waits until new versions get a later time, also on servers that count whole seconds.
func NextSecond() { <-time.After(time.Until(time.Now().Truncate(time.Second).Add(time.Second))) }

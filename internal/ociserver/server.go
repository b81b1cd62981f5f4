package ociserver

import (
	"cmp"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/wasmatrix/wasmatrix/internal/freeport"
)

// User is the account of a registry with a password.
const User = "ada"

// patience is how long a registry may take to start.
const patience = 2 * time.Minute

// Server is a running registry. It ends with its test.
type Server struct {
	Addr string // 127.0.0.1:PORT of the proxy
	// Registry passes a request to the registry.
	Registry http.Handler
	// Requests counts all requests through the proxy, and Downloads those for blobs.
	Requests, Downloads atomic.Int64

	tb            testing.TB
	dir           string
	direct        string // the address of the registry itself
	password      string
	interceptions atomic.Pointer[http.HandlerFunc]
}

// Start starts a registry. If password is not empty, [User] needs it.
func Start(tb testing.TB, password string) *Server {
	tb.Helper()
	s := &Server{tb: tb, dir: tb.TempDir(), direct: freeport.Addr(tb), password: password}
	config := fmt.Sprintf("version: 0.1\nlog: {level: error, accesslog: {disabled: true}}\nhttp: {addr: %q, relativeurls: true}\n"+
		"storage: {filesystem: {rootdirectory: %q}}\nvalidation: {disabled: true}\n", s.direct, s.dir)
	if password != "" {
		hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
		s.must(err)
		config += fmt.Sprintf("auth: {htpasswd: {realm: test, path: %q}}\n", s.write("htpasswd", User+":"+string(hash)))
	}
	s.run(s.write("config.yml", config))
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.direct})
	proxy.ErrorLog = log.New(io.Discard, "", 0) // tests break transfers
	s.Registry = proxy
	front := httptest.NewServer(s)
	tb.Cleanup(front.Close)
	s.Addr = front.Listener.Addr().String()
	return s
}

func (s *Server) write(name, content string) string {
	s.tb.Helper()
	path := filepath.Join(s.dir, name)
	s.must(os.WriteFile(path, []byte(content), 0o600))
	return path
}

// run starts the program, and waits until it listens.
func (s *Server) run(config string) {
	s.tb.Helper()
	debian, _ := exec.LookPath("docker-registry")
	others, _ := exec.LookPath("registry")
	if debian == "" && others == "" {
		s.tb.Fatal("docker-registry is missing: run `make setup`")
	}
	var said strings.Builder
	cmd, exited := exec.CommandContext(s.tb.Context(), cmp.Or(debian, others), "serve", config), make(chan struct{})
	cmd.Env = []string{"OTEL_TRACES_EXPORTER=none"} // version 3 sends traces by default
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = &said, &said, withParent()
	go func() {
		runtime.LockOSThread() // the parent is this thread
		defer runtime.UnlockOSThread()
		defer close(exited)
		fmt.Fprintln(&said, cmd.Run())
	}()
	s.tb.Cleanup(func() { <-exited })
	for tooLate := time.After(patience); ; {
		if conn, err := net.Dial("tcp", s.direct); err == nil {
			s.must(conn.Close())
			return
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-exited:
			s.tb.Fatalf("the registry has ended: %s", &said)
		case <-tooLate:
			s.tb.Fatal("the registry doesn't listen")
		}
	}
}

// Intercept gives all further requests to a handler. With nil, the registry gets them again.
func (s *Server) Intercept(handler http.HandlerFunc) { s.interceptions.Store(&handler) }

// ServeHTTP is the proxy.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.Requests.Add(1); IsDownload(r) {
		s.Downloads.Add(1)
	}
	if handler := s.interceptions.Load(); handler != nil && *handler != nil {
		(*handler)(w, r)
		return
	}
	s.Registry.ServeHTTP(w, r)
}

// IsDownload reports whether a request asks for the content of a blob.
func IsDownload(r *http.Request) bool {
	return r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/")
}

// StoredAt returns the file in which the registry keeps the blob or manifest with a digest.
func (s *Server) StoredAt(digest string) string {
	hex := strings.TrimPrefix(digest, "sha256:")
	return filepath.Join(s.dir, "docker", "registry", "v2", "blobs", "sha256", hex[:2], hex, "data")
}

func (s *Server) must(err error) {
	s.tb.Helper()
	if err != nil {
		s.tb.Fatal(err)
	}
}

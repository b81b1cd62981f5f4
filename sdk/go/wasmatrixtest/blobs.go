//go:build !wasip1

package wasmatrixtest

import (
	"bufio"
	"context"
	"crypto/rand"
	"net"
	"net/http"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
	"github.com/wasmatrix/wasmatrix/store/blob/memory"
)

// Blobs returns the instance's own bucket of blobs for the test. Its method Bucket reaches all
// others. The blobs are in memory.
func (e *Env) Blobs(provider string) wasmatrix.Bucket {
	e.t.Helper()
	return wasmatrix.Blobs(e.reach(provider, capability.TypeBlob))
}

func openBlobs(testing.TB, string) (any, error) { return &memory.Blobs{}, nil }

func newLinks() *links.Links {
	key := []byte(rand.Text())
	return links.New(nil, func(context.Context) ([]byte, error) { return key, nil })
}

// withBlobs does around a handler what a node does around a guest: it serves signed URLs, and sends
// the blobs that responses name.
func (e *Env) withBlobs(w http.ResponseWriter, r *http.Request, handle func(http.ResponseWriter, *http.Request)) {
	e.t.Helper()
	var err error
	if links.IsSigned(r) {
		err = e.host.links.Serve(w, r, e.host.guest)
	} else {
		response := &blobResponse{ResponseWriter: w}
		handle(response, r)
		if response.decide(http.StatusOK); response.status == 0 {
			return
		}
		var responded bool
		if responded, err = e.host.links.Send(w, r, e.host.guest, response.status); !responded {
			clear(w.Header())
			http.Error(w, "the guest failed: "+err.Error(), http.StatusBadGateway)
		}
	}
	if err != nil {
		e.t.Logf("wasmatrixtest: %s %s: %v", r.Method, r.URL.Path, err)
	}
}

// blobResponse holds a response back if it names a blob.
type blobResponse struct {
	http.ResponseWriter

	decided bool
	status  int // 0 unless it names a blob
}

// decide reports whether the response has a body of its own.
func (b *blobResponse) decide(status int) bool {
	if !b.decided && status >= http.StatusOK {
		if b.decided = true; b.Header()[links.Header] != nil {
			b.status = status
		}
	}
	return b.status == 0
}

func (b *blobResponse) WriteHeader(status int) {
	if b.decide(status) {
		b.ResponseWriter.WriteHeader(status)
	}
}

func (b *blobResponse) Write(p []byte) (int, error) {
	if !b.decide(http.StatusOK) {
		return len(p), nil
	}
	return b.ResponseWriter.Write(p) //nolint:wrapcheck // io.Writer
}

// Flush implements [http.Flusher].
func (b *blobResponse) Flush() {
	if f, ok := b.ResponseWriter.(http.Flusher); b.decide(http.StatusOK) && ok {
		f.Flush()
	}
}

// Hijack implements [http.Hijacker], if the test's server does.
func (b *blobResponse) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(b.ResponseWriter).Hijack() //nolint:wrapcheck // the server's own
}

// Unwrap is for [http.ResponseController].
func (b *blobResponse) Unwrap() http.ResponseWriter { return b.ResponseWriter }

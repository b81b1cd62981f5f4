//go:build all

package e2e

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// blobClient sends requests to the ingress port of a node.
type blobClient struct {
	t    *testing.T
	node *rig.Node
}

// open sends a request with alternating names and values in its header.
func (c blobClient) open(method, path string, body io.Reader, header ...string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+c.node.IP+":8080"+path, body)
	if err != nil {
		return nil, err
	}
	for ; len(header) > 0; header = header[2:] {
		r.Header.Set(header[0], header[1])
	}
	return http.DefaultClient.Do(r)
}

// want repeats a request until it gets a status, because routes and providers take a moment.
func (c blobClient) want(status int, method, path string, body []byte, header ...string) (got []byte, h http.Header) {
	c.t.Helper()
	rig.Wait(c.t, fmt.Sprintf("%s %.60s from %s", method, path, c.node.Name), time.Minute, func() error {
		resp, err := c.open(method, path, bytes.NewReader(body), header...)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if got, err = io.ReadAll(resp.Body); err == nil && resp.StatusCode != status {
			err = fmt.Errorf("status %d with %.300q, want %d", resp.StatusCode, got, status)
		}
		h = resp.Header
		return err
	})
	return got, h
}

func (c blobClient) wantBody(want []byte, status int, path string, header ...string) http.Header {
	c.t.Helper()
	got, h := c.want(status, http.MethodGet, path, nil, header...)
	if !bytes.Equal(got, want) || h.Get("Wasmatrix-Blob") != "" {
		c.t.Errorf("%.60s from %s: %d bytes %.100q with %v, want %d", path, c.node.Name, len(got), got, h, len(want))
	}
	return h
}

func (c blobClient) sign(key, query string) string {
	c.t.Helper()
	url, _ := c.want(http.StatusOK, http.MethodGet, "/app/sign/"+key+"?"+query, nil)
	return string(url)
}

func blobGuest(t *testing.T) string {
	t.Helper()
	return guest.Go(t, filepath.Join("testdata", "blobs"), "-buildmode=c-shared")
}

func noiseOf(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func TestGuestsAndBrowsersUseBlobsThroughAnyNode(t *testing.T) {
	t.Parallel()
	const grant = "blob=blob:read,blob:write"
	c := serving(t, blobGuest(t)).Form(t, 3)
	waitVoters(t, c, 3)
	n := c.Any()
	app := n.Run("--name", "app", "--http", "/app", "--memory", "24MiB", "--capability", grant,
		blobGuest(t))[0]
	here := blobClient{t, c.Get(app.NodeName)}
	other := here
	for _, node := range c.Nodes() {
		if node != here.node {
			other.node = node
		}
	}
	photo := noiseOf(32 << 20) // more than the guest's memory, and than the buffers of a connection
	other.want(http.StatusOK, http.MethodPut, "/app/files/photo", photo, "Content-Type", "image/png")

	t.Log("the guest reads and names blobs")
	here.wantBody(fmt.Appendf(nil, "%x", sha256.Sum256(photo)), http.StatusOK, "/app/hash/photo")
	here.wantBody(photo[5:10], http.StatusPartialContent, "/app/fs/photo", "Range", "bytes=5-9")
	for _, via := range []blobClient{here, other} {
		h := via.wantBody(photo, http.StatusOK, "/app/files/photo")
		if h.Get("Content-Type") != "image/png" || h.Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("the header is %v", h)
		}
		via.wantBody(photo[len(photo)-7:], http.StatusPartialContent, "/app/files/photo", "Range", "bytes=-7")
		via.wantBody(nil, http.StatusNotModified, "/app/files/photo", "If-None-Match", h.Get("Etag"))
		via.want(http.StatusBadGateway, http.MethodGet, "/app/echo/", nil, "Wasmatrix-Blob", "token=&key=photo")
	}
	here.want(http.StatusBadGateway, http.MethodGet, "/app/crash/half", nil)
	here.want(http.StatusNotFound, http.MethodGet, "/app/files/half", nil)

	t.Log("signed URLs")
	up, down := here.sign("note", "method=PUT&most=100000"), here.sign("note", "method=GET")
	other.want(http.StatusRequestEntityTooLarge, http.MethodPut, up, photo[:100_001])
	other.want(http.StatusCreated, http.MethodPut, up, photo[:100_000])
	here.wantBody(photo[:100_000], http.StatusOK, down)
	other.want(http.StatusForbidden, http.MethodGet, down+"x", nil)

	t.Log("a download and a URL outlast their instance")
	slow, err := here.open(http.MethodGet, "/app/files/photo", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Body.Close()
	n.JSON(&[]any{}, "update", "--env", "A=1", "app")
	rig.Wait(t, "the end of the old instance", time.Minute, func() error {
		return rig.Want("status", strings.ToLower(n.Inspect(app.InstanceID).Status), "stopped")
	})
	if got, err := io.ReadAll(slow.Body); err != nil || !bytes.Equal(got, photo) {
		t.Errorf("the slow client got %d bytes, %v", len(got), err)
	}
	other.wantBody(photo[:100_000], http.StatusOK, down)

	t.Log("revoking")
	n.JSON(&[]any{}, "capability", "revoke", "app", "blob=blob:write")
	other.want(http.StatusForbidden, http.MethodPut, up, []byte("again"))
	here.want(http.StatusTeapot, http.MethodGet, "/app/sign/note?method=PUT", nil)
	other.wantBody(photo[:100_000], http.StatusOK, down)
}

func TestGuestsInOtherLanguagesAnswerWithBlobs(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	via := blobClient{t, n}
	file := filepath.Join(t.TempDir(), "photo")
	if err := os.WriteFile(file, []byte("0123456789"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, module := range map[string]string{
		"cgi":       guest.C(t, filepath.Join("testdata", "blobcgi.c")),
		"component": guest.ComponentC(t, filepath.Join("testdata", "blobcomponent.c")),
		"rust":      guest.Rust(t, filepath.Join("testdata", "blob.rs"), "--crate-type", "cdylib"),
	} {
		n.Run("--name", name, "--http", "/"+name, "--capability", "blob=blob:read", module)
		via.want(http.StatusNotFound, http.MethodGet, "/"+name+"?photo", nil)
		rig.Wait(t, "the upload", time.Minute, func() error { return n.CLI("blob", "put", name, "photo", file).Err() })
		via.wantBody([]byte("234"), http.StatusPartialContent, "/"+name+"?photo", "Range", "bytes=2-4")
		n.JSON(&[]any{}, "capability", "revoke", name, "blob")
		via.want(http.StatusBadGateway, http.MethodGet, "/"+name+"?photo", nil)
	}
}

func TestSignedUploadsExceedTheLimitOfRequests(t *testing.T) {
	t.Parallel()
	via := blobClient{t, serving(t, blobGuest(t)).Form(t, 1).Any()}
	via.node.Run("--name", "app", "--http", "/app", "--capability", "blob=blob:read,blob:write",
		blobGuest(t))
	video := make([]byte, 129<<20)
	via.want(http.StatusCreated, http.MethodPut, via.sign("video", "method=PUT"), video)
	_, h := via.want(http.StatusOK, http.MethodHead, "/app/files/video", nil)
	if h.Get("Content-Length") != strconv.Itoa(len(video)) {
		t.Errorf("the header is %v", h)
	}
}

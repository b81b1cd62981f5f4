//go:build all

package oci

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/wasmatrix/wasmatrix/internal/freeport"
	"github.com/wasmatrix/wasmatrix/internal/ociserver"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// longWasm is long enough for a transfer to break in its middle.
var longWasm = wasm + strings.Repeat(rand.Text(), 10_000)

// serve starts a registry with longWasm, and returns the name of the image.
func serve(t *testing.T, password string) (*ociserver.Server, string) {
	t.Helper()
	s := ociserver.Start(t, password)
	s.Put("app:1", artifactConfig, blob{Type: wasmLayerType, Content: longWasm})
	return s, s.Addr + "/app:1"
}

func push(t *testing.T, name, content string, component *Component) (Reference, error) {
	t.Helper()
	ref, err := Parse(name)
	if err != nil {
		t.Fatal(err)
	}
	return newClient(t).Push(t.Context(), ref, Artifact{
		Content: strings.NewReader(content), Hash: digest.FromString(content).String(), Size: int64(len(content)),
		Name: "app.wasm", Created: time.Unix(86400, 5), Component: component,
	}, func(int64, int64) {})
}

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o700); err != nil {
		t.Fatal(err)
	}
}

func TestPushWritesTheLayoutOfTheCNCF(t *testing.T) {
	t.Parallel()
	s := ociserver.Start(t, "")
	layer := digest.FromString(wasm).String()
	common := `{"created":"1970-01-02T00:00:00Z","architecture":"wasm","os":"wasip%d","layerDigests":["` + layer + `"]%s}`
	for config, component := range map[string]*Component{
		fmt.Sprintf(common, 1, ""): nil,
		fmt.Sprintf(common, 2, `,"component":{"imports":[],"exports":["a:b/c@1.0.0"]}`): {Exports: []string{"a:b/c@1.0.0"}},
	} {
		pushed, err := push(t, s.Addr+"/a/b:1", wasm, component)
		if err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintf(`{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json",`+
			`"config":{"mediaType":"application/vnd.wasm.config.v0+json","digest":"%s","size":%d},`+
			`"layers":[{"mediaType":"application/wasm","digest":"%s","size":%d,`+
			`"annotations":{"org.opencontainers.image.title":"app.wasm"}}]}`, digest.FromString(config), len(config), layer, len(wasm))
		if got, err := os.ReadFile(s.StoredAt(pushed.Digest.String())); err != nil || string(got) != want {
			t.Errorf("got %s, %v\nwant %s\nwith %s", got, err, want, config)
		}
		mustPull(t, newClient(t), s.Addr+"/a/b:1", wasm)
	}
	_, err := push(t, s.Addr+"/a/b:1", "text", nil)
	wantError(t, err, rpc.InvalidRequest, "app.wasm is not WebAssembly")
	_, err = push(t, s.Addr+"/a/b@"+someDigest, wasm, nil)
	wantError(t, err, rpc.InvalidRequest, "give only a tag")
}

func TestTagIsResolvedOnceAndContentIsDownloadedOnce(t *testing.T) {
	t.Parallel()
	s, name := serve(t, "")
	first := newClient(t)
	image, err := resolve(t, first, name)
	if err != nil {
		t.Fatal(err)
	}
	s.Put("app:1", artifactConfig, blob{Type: wasmLayerType, Content: otherWasm})
	mustPull(t, first, name, longWasm)
	mustPull(t, New(first.config), name, otherWasm)

	before := s.Requests.Load()
	mustPull(t, New(first.config), image.String(), longWasm)
	if n := s.Requests.Load() - before; n != 0 {
		t.Errorf("a digest in the cache took %d requests", n)
	}
	mustFail(t, New(first.config), s.Addr+"/other@"+image.Digest.String(), rpc.ModuleNotFound, "no image with this digest")
}

func TestCacheMayBeDamagedOldOrMissing(t *testing.T) {
	t.Parallel()
	s, name := serve(t, "")
	config := newClient(t).config
	mustPull(t, New(config), name, longWasm)
	kept, err := filepath.Glob(filepath.Join(config.CacheDir, "*", digest.FromString(longWasm).Encoded()))
	if err != nil || len(kept) != 1 {
		t.Fatal(kept, err)
	}
	write(t, kept[0], otherWasm)
	mustPull(t, New(config), name, longWasm)

	if err := os.Chtimes(kept[0], time.Time{}, time.Now().Add(-keepUnused-time.Hour)); err != nil {
		t.Fatal(err)
	}
	s.Put("app:2", artifactConfig, blob{Type: wasmLayerType, Content: wasm})
	mustPull(t, New(config), s.Addr+"/app:2", wasm)
	if _, err := os.Stat(kept[0]); err == nil {
		t.Error("the unused module is still there")
	}

	write(t, kept[0], "not a directory")
	for _, config.CacheDir = range []string{"", kept[0]} {
		mustPull(t, New(config), name, longWasm)
	}
}

func TestCredentialsComeFromDockerLogin(t *testing.T) {
	s, name := serve(t, "pass:word")
	dir := t.TempDir()
	t.Setenv("DOCKER_CONFIG", dir)
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	config := filepath.Join(dir, "config.json")
	login := func(password string) {
		write(t, config, fmt.Sprintf(`{"auths": {%q: {"auth": %q}}}`, s.Addr,
			base64.StdEncoding.EncodeToString([]byte(ociserver.User+":"+password))))
	}
	mustFail(t, newClient(t), name, rpc.PermissionDenied, "wants a login, or has no such repository; run `docker login "+s.Addr+"`")
	_, err := push(t, name, wasm, nil)
	wantError(t, err, rpc.PermissionDenied, "wants a login")
	login("wrong")
	mustFail(t, newClient(t), name, rpc.PermissionDenied, "rejects the stored password")
	login("pass:word")
	mustPull(t, newClient(t), name, longWasm)
	if _, err := push(t, name, wasm, nil); err != nil {
		t.Error(err)
	}

	write(t, config, `{"credsStore": "wasmatrix-test"}`)
	mustFail(t, newClient(t), name, rpc.InvalidRequest, "docker-credential-wasmatrix-test")
	write(t, filepath.Join(dir, "docker-credential-wasmatrix-test"),
		fmt.Sprintf("#!/bin/sh\n[ \"$1 $(cat)\" = 'get %s' ] && echo '{\"Username\": \"ada\", \"Secret\": \"pass:word\"}'", s.Addr))
	mustPull(t, newClient(t), name, wasm)
	write(t, config, "{")
	mustFail(t, newClient(t), name, rpc.InvalidRequest, config)
}

// Public registries want a token even from anonymous users.
func TestAnonymousUsersGetAToken(t *testing.T) {
	t.Setenv("DOCKER_CONFIG", "")
	t.Setenv("HOME", "")
	s, name := serve(t, "")
	s.Intercept(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/token":
			_ = json.NewEncoder(w).Encode(map[string]string{"token": r.FormValue("scope")})
		case r.Header.Get("Authorization") == "Bearer repository:app:pull" && strings.HasPrefix(r.URL.Path, "/v2/app/"):
			s.Registry.ServeHTTP(w, r)
		default:
			w.Header().Set("WWW-Authenticate", `Bearer realm="http://`+s.Addr+`/token",service="test"`)
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	mustPull(t, newClient(t), name, longWasm)
	mustFail(t, newClient(t), s.Addr+"/private:1", rpc.PermissionDenied, "wants a login")
}

func TestUnknownNamesAreExplained(t *testing.T) {
	t.Parallel()
	s, _ := serve(t, "")
	c := newClient(t)
	mustFail(t, c, s.Addr+"/app:2", rpc.ModuleNotFound, "the repository has no such tag; it has 1")
	mustFail(t, c, s.Addr+"/ap:1", rpc.ModuleNotFound, "no such repository or tag")
	mustFail(t, c, s.Addr+"/app@"+someDigest, rpc.ModuleNotFound, "no image with this digest")
	mustFail(t, c, s.Addr+"/app:1@"+someDigest, rpc.ModuleNotFound, "no image with this digest")
	mustFail(t, c, freeport.Addr(t)+"/app:1", rpc.ProviderUnavailable, "connection refused; check its name")
	s.Intercept(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>") })
	mustFail(t, c, s.Addr+"/page:1", rpc.InvalidRequest, "no manifest of an image")
}

func TestContentWithAWrongDigestIsRejected(t *testing.T) {
	t.Parallel()
	s, name := serve(t, "")
	image, err := resolve(t, newClient(t), name)
	if err != nil {
		t.Fatal(err)
	}
	for _, stored := range []string{s.StoredAt(image.ModuleHash()), s.StoredAt(image.Digest.String())} {
		raw, err := os.ReadFile(stored)
		if err != nil {
			t.Fatal(err)
		}
		c := newClient(t)
		for _, changed := range []string{strings.Replace(string(raw), "asm", "asn", 1), string(raw) + " "} {
			write(t, stored, changed)
			mustFail(t, New(c.config), image.String(), rpc.ProviderUnavailable, "doesn't match its digest")
		}
		write(t, stored, string(raw))
		mustPull(t, c, image.String(), longWasm) // the cache has kept nothing wrong
	}
}

// cut ends a response after some bytes. It calls before first.
type cut struct {
	http.ResponseWriter

	left   int
	before func()
}

func (c *cut) Write(b []byte) (int, error) {
	if len(b) <= c.left {
		c.left -= len(b)
		return c.ResponseWriter.Write(b)
	}
	_, _ = c.ResponseWriter.Write(b[:c.left])
	_ = http.NewResponseController(c.ResponseWriter).Flush()
	c.before()
	panic(http.ErrAbortHandler)
}

// cutDownloads ends each download after some bytes.
func cutDownloads(s *ociserver.Server, after int, before func(*http.Request)) {
	s.Intercept(func(w http.ResponseWriter, r *http.Request) {
		if ociserver.IsDownload(r) {
			w = &cut{w, after, func() { before(r) }}
		}
		s.Registry.ServeHTTP(w, r)
	})
}

func TestBrokenDownloadResumes(t *testing.T) {
	t.Parallel()
	s, name := serve(t, "")
	cutDownloads(s, len(longWasm)/3+1, func(*http.Request) {})
	mustPull(t, newClient(t), name, longWasm)

	c := newClient(t)
	cutDownloads(s, 1000, func(*http.Request) {})
	mustFail(t, c, name, rpc.ProviderUnavailable, "the transfer broke off after 3.9")
	if left, _ := filepath.Glob(filepath.Join(c.config.CacheDir, "*", "partial-*")); len(left) > 0 {
		t.Errorf("the cache has %v", left)
	}
}

func TestSilentRegistryEndsThePull(t *testing.T) {
	t.Parallel()
	s, name := serve(t, "")
	s.Intercept(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	mustFail(t, New(Config{Patience: 200 * time.Millisecond}), name, rpc.ProviderUnavailable, "raise --timeout")
}

func TestBrokenUploadStartsAgain(t *testing.T) {
	t.Parallel()
	s := ociserver.Start(t, "")
	var breaks atomic.Int32
	s.Intercept(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && breaks.Add(-1) >= 0 {
			_, _ = io.CopyN(io.Discard, r.Body, 1000)
			panic(http.ErrAbortHandler)
		}
		s.Registry.ServeHTTP(w, r)
	})
	breaks.Store(retries + 1)
	_, err := push(t, s.Addr+"/app:1", longWasm, nil)
	wantError(t, err, rpc.ProviderUnavailable, "the transfer broke off")
	mustFail(t, newClient(t), s.Addr+"/app:1", rpc.ModuleNotFound, "no such")
	breaks.Store(retries)
	if _, err := push(t, s.Addr+"/app:1", longWasm, nil); err != nil {
		t.Fatal(err)
	}
	mustPull(t, newClient(t), s.Addr+"/app:1", longWasm)
}

func TestRateLimitIsWaitedForAndThenExplained(t *testing.T) {
	t.Parallel()
	s, name := serve(t, "")
	var limited atomic.Int32
	s.Intercept(func(w http.ResponseWriter, r *http.Request) {
		if limited.Add(-1) >= 0 {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		s.Registry.ServeHTTP(w, r)
	})
	limited.Store(1)
	mustPull(t, newClient(t), name, longWasm)
	limited.Store(retries + 1)
	mustFail(t, newClient(t), name, rpc.ResourceExhausted, "limits the rate of requests; try again later")
}

func TestUntrustedCertificateIsNoReasonForPlainHTTP(t *testing.T) {
	t.Parallel()
	s, _ := serve(t, "")
	front := httptest.NewUnstartedServer(s)
	front.Config.ErrorLog = log.New(io.Discard, "", 0)
	front.StartTLS()
	defer front.Close()
	mustFail(t, newClient(t), front.Listener.Addr().String()+"/app:1", rpc.ProviderUnavailable, "name it in SSL_CERT_FILE")
}

func TestUploadToABusyRegistryIsRepeated(t *testing.T) {
	t.Parallel()
	s := ociserver.Start(t, "")
	var puts atomic.Int32
	s.Intercept(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && puts.Add(1) <= retries {
			_, _ = io.Copy(io.Discard, r.Body)
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		s.Registry.ServeHTTP(w, r)
	})
	if _, err := push(t, s.Addr+"/app:1", longWasm, nil); err != nil {
		t.Fatal(err)
	}
	mustPull(t, newClient(t), s.Addr+"/app:1", longWasm)
}

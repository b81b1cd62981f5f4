//go:build all

package oci

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/wasmatrix/wasmatrix/internal/ociserver"
	"github.com/wasmatrix/wasmatrix/rpc"
)

var artifactConfig = blob{Type: wasmConfigType, Content: "{}"}

func newClient(t *testing.T) *Client {
	t.Helper()
	return New(Config{CacheDir: t.TempDir(), Patience: time.Minute})
}

func resolve(t *testing.T, c *Client, name string) (*Image, error) {
	t.Helper()
	ref, err := Parse(name)
	if err != nil {
		t.Fatal(err)
	}
	return c.Resolve(t.Context(), ref)
}

// pull returns the content of a module, followed by what its container has.
func pull(t *testing.T, c *Client, name string) (string, error) {
	t.Helper()
	image, err := resolve(t, c, name)
	if err != nil {
		return "", err
	}
	m, err := image.Module(t.Context(), testLimit, func(int64, int64) {})
	if err != nil {
		return "", err
	}
	defer m.Close()
	raw, err := io.ReadAll(m)
	if m.Hash != digest.FromBytes(raw).String() || m.Size != int64(len(raw)) {
		t.Errorf("%s has %d bytes, but is described as %+v", name, len(raw), m)
	}
	if len(m.Container.Variables)+len(m.Container.Args) > 0 || m.Container.HasFiles {
		raw = fmt.Append(raw, m.Container)
	}
	return string(raw), err
}

func mustPull(t *testing.T, c *Client, name, want string) {
	t.Helper()
	if got, err := pull(t, c, name); err != nil || got != want {
		t.Errorf("%s has %.200q, %v; want %.200q", name, got, err, want)
	}
}

func mustFail(t *testing.T, c *Client, name string, code rpc.Code, words string) {
	t.Helper()
	_, err := pull(t, c, name)
	wantError(t, err, code, words)
}

func container(config string) blob {
	return blob{Type: ocispec.MediaTypeImageConfig, Content: `{"config": {` + config + `}}`}
}

func TestModuleIsFoundInEachLayout(t *testing.T) {
	t.Parallel()
	s, c := ociserver.Start(t, ""), newClient(t)
	encoder, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	zstdLayer := string(encoder.EncodeAll([]byte(ociserver.Tar("app.wasm", wasm)), nil))
	for name, image := range map[string]struct {
		blobs []blob // the configuration and the layers
		more  string
	}{
		"wkg": {blobs: []blob{artifactConfig, {Type: wasmLayerType, Content: wasm}, {Type: "text/plain", Content: "a license"}}},
		"old-wash": {blobs: []blob{
			{Type: "application/vnd.wasmcloud.actor.archive.config", Content: "{}"},
			{Type: "application/vnd.module.wasm.content.layer.v1+wasm", Content: wasm},
		}},
		"spin": {blobs: []blob{container(""), {Type: spinWasm, Content: wasm}, {Type: spinAppType, Content: "{}"}}},
		"settings": {
			[]blob{container(`"Env": ["PATH=/bin", "A=b"], "Entrypoint": ["app"], "Cmd": ["-v"]`), layer("bin/app", wasm, "rc", "text")},
			"{[A] [-v] true}",
		},
		"license":    {blobs: []blob{artifactConfig, layer("a.wasm", wasm, "LICENSE", "text")}},
		"oras":       {blobs: []blob{artifactConfig, {Type: ocispec.MediaTypeImageLayer, Content: wasm}}},
		"compressed": {blobs: []blob{artifactConfig, {Type: wasmLayerType, Content: ociserver.Gzip(wasm)}}},
		"docker":     {blobs: []blob{container(`"Env": ["PATH=/bin"], "Entrypoint": ["/app"]`), layer("app", wasm)}},
		"tar":        {blobs: []blob{container(""), {Type: ocispec.MediaTypeImageLayer, Content: ociserver.Tar("a.wasm", wasm)}}},
		"zstd":       {blobs: []blob{container(""), {Type: ocispec.MediaTypeImageLayerZstd, Content: zstdLayer}}},
		"entrypoint": {
			[]blob{container(`"Cmd": ["wasmtime", "b.wasm", "-v"], "WorkingDir": "/srv"`),
				layer("b.wasm", otherWasm, "./srv/b.wasm", wasm)},
			"{[] [-v] false}",
		},
		"replaced": {blobs: []blob{container(""), layer("a.wasm", otherWasm), layer("a.wasm", wasm)}},
		"removed": {
			blobs: []blob{container(""), layer("a.wasm", otherWasm, "b/c.wasm", otherWasm, "d/e.wasm", otherWasm),
				layer("d/f.wasm", wasm, ".wh.a.wasm", "", ".wh.b", "", "d/.wh..wh..opq", "")},
		},
	} {
		s.Put(name+":1", image.blobs[0], image.blobs[1:]...)
		mustPull(t, c, s.Addr+"/"+name+":1", wasm+image.more)
	}
}

func TestImagesWithoutOneModuleAreExplained(t *testing.T) {
	t.Parallel()
	s, c := ociserver.Start(t, ""), newClient(t)
	large := wasm + strings.Repeat("\x00", testLimit)
	for want, layers := range map[string][]blob{
		"no WebAssembly in its layers (application/wasm)": {{Type: wasmLayerType, Content: "<html>"}},
		"not containers":                     {layer("bin/sh", "\x7fELF", "fake.wasm", "text")},
		"several modules (/a.wasm, /b.wasm)": {layer("a.wasm", wasm, "b.wasm", otherWasm)},
		"a Spin app with several components": {
			{Type: spinWasm, Content: wasm}, {Type: spinWasm, Content: otherWasm}, {Type: spinAppType, Content: "{}"},
		},
		"the module is larger than": {{Type: wasmLayerType, Content: large}},
		"maximum size of a module":  {layer("a.wasm", large)},
		"can't be unpacked":         {{Type: ocispec.MediaTypeImageLayerGzip, Content: layer("a.wasm", large).Content[:200]}},
		"has no layers":             {},
	} {
		name := "wrong:" + digest.FromString(want).Encoded()
		s.Put(name, container(""), layers...)
		mustFail(t, c, s.Addr+"/"+name, rpc.InvalidRequest, want)
	}
}

func TestIndexLeadsToTheManifestForWebAssembly(t *testing.T) {
	t.Parallel()
	s, c := ociserver.Start(t, ""), newClient(t)
	put := func(os, architecture, content string) ocispec.Descriptor {
		d := s.Put("app:"+os+"-"+architecture, container(""), layer("app", content))
		d.Platform = &ocispec.Platform{OS: os, Architecture: architecture}
		return d
	}
	amd, arm := put("linux", "amd64", otherWasm), put("linux", "arm64", "\x7fELF")
	attestation := put("unknown", "unknown", "{}")
	index := s.PutIndex("app:all", amd, attestation, put("wasi", "wasm", wasm))
	mustPull(t, c, s.Addr+"/app:all", wasm)
	if image, err := resolve(t, c, s.Addr+"/app:all"); err != nil || image.Digest != index.Digest {
		t.Errorf("got %v, %v; want the digest of the index, %s", image, err, index.Digest)
	}
	s.PutIndex("app:one", attestation, amd)
	mustPull(t, c, s.Addr+"/app:one", otherWasm)
	s.PutIndex("app:linux", amd, arm, attestation)
	mustFail(t, c, s.Addr+"/app:linux", rpc.InvalidRequest, "not for WebAssembly, but for linux/amd64, linux/arm64;")
	for range maxIndexes {
		index = s.PutIndex("app:deep", index)
	}
	mustFail(t, c, s.Addr+"/app:deep", rpc.InvalidRequest, "indexes inside each other")
}

package oci

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"testing"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/wasmatrix/wasmatrix/internal/ociserver"
	"github.com/wasmatrix/wasmatrix/rpc"
)

type blob = ociserver.Blob

const (
	wasm      = "\x00asm\x01\x00\x00\x00\x00\x02\x01a"
	otherWasm = "\x00asm\x01\x00\x00\x00\x00\x02\x01b"
	testLimit = 1 << 20
	spinWasm  = "application/vnd.wasm.content.layer.v1+wasm"
)

func wantError(t *testing.T, err error, code rpc.Code, words string) {
	t.Helper()
	if err == nil || rpc.CodeOf(err) != code || !strings.Contains(err.Error(), words) {
		t.Errorf("got %v (%s), want %q (%s)", err, rpc.CodeOf(err), words, code)
	}
}

func layer(files ...string) blob {
	return blob{Type: ocispec.MediaTypeImageLayerGzip, Content: ociserver.Gzip(ociserver.Tar(files...))}
}

func TestLayersUnpackToALimit(t *testing.T) {
	half := strings.Repeat("\x00", testLimit/2)
	read := func(_ string, content *bufio.Reader) error {
		_, err := io.Copy(io.Discard, content)
		return err
	}
	for _, raw := range []string{layer("a", half).Content, ociserver.Gzip(half + "0")} {
		u := &unpacker{testLimit}
		if err := u.walk(strings.NewReader(raw), read); err != nil {
			t.Fatal(err)
		}
		if err := u.walk(strings.NewReader(raw), read); !errors.Is(err, errUnpacksTooLarge) {
			t.Errorf("the second layer: %v", err)
		}
	}
	_, err := checkSize([]ocispec.Descriptor{{Size: 1}, {Size: 1<<63 - 1}})
	wantError(t, err, rpc.InvalidRequest, "the image is larger than")
}

func FuzzLayer(f *testing.F) {
	f.Add(wasm)
	f.Add(ociserver.Tar("../a.wasm", wasm, "b/.wh.c", ""))
	f.Add(layer("a.wasm", wasm).Content)
	f.Fuzz(func(t *testing.T, raw string) {
		found := &search{unpacker: unpacker{testLimit}, modules: map[string]place{}}
		if found.add(strings.NewReader(raw), "title") != nil {
			return
		}
		for name, p := range found.modules {
			if m, err := p.extract(testLimit); err == nil {
				if !begins(bufio.NewReader(m), 0, wasmMagic) {
					t.Errorf("%s is not WebAssembly", name)
				}
				_ = m.Close()
			}
		}
	})
}

func FuzzManifest(f *testing.F) {
	f.Add(`{"config": {"digest": "` + someDigest + `"}, "layers": [{"digest": "` + someDigest + `", "size": 1}]}`)
	f.Add(`{"manifests": [{"digest": "` + someDigest + `", "platform": {"os": "wasi"}}]}`)
	f.Add(`{"layers": [{"digest": "sha256:../../file"}]}`)
	f.Fuzz(func(t *testing.T, raw string) {
		m, err := parseManifest([]byte(raw))
		if err != nil {
			return
		}
		chosen, _ := choosePlatform(m.Manifests)
		for _, d := range append(m.Layers, m.Config, chosen) {
			if d.Digest != "" && strings.Trim(d.Digest.Encoded(), "0123456789abcdef") != "" {
				t.Errorf("%q would name a file of the cache", d.Digest)
			}
		}
	})
}

//go:build all

package oci

import (
	"archive/tar"
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/wasmatrix/wasmatrix/internal/ociserver"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// extract returns which of some contents an image has. It checks that nothing else is written.
func extract(t *testing.T, name string, contents ...string) (map[string]bool, error) {
	t.Helper()
	image, err := resolve(t, newClient(t), name)
	if err != nil {
		t.Fatal(err)
	}
	var digests []string
	for _, content := range contents {
		digests = append(digests, digest.FromString(content).String())
	}
	dir, got := t.TempDir(), map[string]bool{}
	paths, err := image.Extract(t.Context(), digests, dir, func(int64, int64) {})
	if err != nil {
		return nil, err
	}
	for sum, path := range paths {
		raw, err := os.ReadFile(path)
		if got[string(raw)] = true; err != nil || digest.FromBytes(raw).String() != sum || filepath.Dir(path) != dir {
			t.Errorf("%s is at %s with %q, %v", sum, path, raw, err)
		}
	}
	if entries, _ := os.ReadDir(dir); len(entries) != len(paths) {
		t.Errorf("the directory has %v, want only %v", entries, paths)
	}
	return got, nil
}

func TestContentOfSpinAppsIsFoundByItsDigest(t *testing.T) {
	t.Parallel()
	registry := ociserver.Start(t, "")
	packed := ociserver.Gzip(ociserver.Tar("inner", "stays packed"))
	registry.Put("app:1", blob{Type: spinAppType, Content: "{}"}, blob{Type: spinWasm, Content: wasm},
		blob{Type: "application/vnd.wasm.content.layer.v1+data", Content: packed},
		blob{Type: spinArchiveType, Content: ociserver.Gzip(ociserver.Tar("./a", "one", "../b", "two", "/c", "unused", "d", "one"))})
	got, err := extract(t, registry.Addr+"/app:1", wasm, packed, "one", "two", "stays packed", "absent")
	if want := map[string]bool{wasm: true, packed: true, "one": true, "two": true}; err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}

	before := registry.Downloads.Load()
	if _, err := extract(t, registry.Addr+"/app:1", wasm); err != nil || registry.Downloads.Load() != before+1 {
		t.Errorf("one module took %d downloads: %v", registry.Downloads.Load()-before, err)
	}
}

func TestArchivesOfSpinAppsAreLimited(t *testing.T) {
	t.Parallel()
	registry := ociserver.Start(t, "")
	var huge bytes.Buffer
	if err := tar.NewWriter(&huge).WriteHeader(&tar.Header{Name: "a", Size: maxImage + 1}); err != nil {
		t.Fatal(err)
	}
	for want, archive := range map[string]string{
		"the app is larger than": ociserver.Gzip(huge.String()),
		"can't be unpacked":      ociserver.Gzip(ociserver.Tar("a", "one")[:514]),
	} {
		registry.Put("app:1", blob{Type: spinAppType, Content: "{}"}, blob{Type: spinArchiveType, Content: archive})
		_, err := extract(t, registry.Addr+"/app:1", "one")
		wantError(t, err, rpc.InvalidRequest, want)
	}
}

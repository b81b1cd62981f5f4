package volume

import (
	"bytes"
	"fmt"
	"os"
	"testing"
	"testing/fstest"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// Next.js served the pages of the last release, which it had cached in the volume.
func TestPagesOfABuildEndWithItsProcess(t *testing.T) {
	for _, writable := range []bool{false, true} {
		t.Run(fmt.Sprint("writable=", writable), func(t *testing.T) { pagesEndWithTheirProcess(newRig(t), writable) })
	}
}

func pagesEndWithTheirProcess(r *rig, writable bool) {
	r.writable = writable
	t := r.T
	const app = "data/.next/standalone/"
	earlier := r.start()
	r.must(earlier.MkdirAll(app+".next/cache"), write(earlier.File, app+".next/cache/old", 0, []byte("old")))
	r.must(earlier.volume.Sync(t.Context()))

	r.mounts = []files.Mount{{Path: "/data", Image: r.pack(
		".next/BUILD_ID", ".next/server/page", ".next/standalone/.next/BUILD_ID", ".next/standalone/.next/server/page",
		"server/a.js", "BUILD_ID", "out/BUILD_ID", "out/routes-manifest.json",
	)}}
	lasts := map[string]bool{
		"data/.next/cache/new": false, app + ".next/server/new": false, app + ".next/cache/new": false,
		app + "upload": true, "data/server/upload": true, "data/out/cache/new": false,
	}
	first := r.start()
	r.must(first.RemoveDirectory("data/.next/cache"), first.MkdirAll("data/.next/cache"))
	r.refuses(first.Rename("data/.next", first.File, "data/old"), files.ErrReadOnly)
	for name := range lasts {
		r.must(write(first.File, name, 0, []byte("new")))
	}
	r.must(write(first.File, app+".next/server/page", 0, []byte("revalidated")), first.volume.Sync(t.Context()))

	second := r.start()
	if page, _ := second.Lookup(app+".next/server/page", false); page.Size > 0 {
		t.Error("a revalidated page has survived a restart")
	}
	lasts[app+".next/cache/old"] = false
	for name, want := range lasts {
		if _, err := second.Lookup(name, false); (err == nil) != want {
			t.Errorf("%s after a restart: %v", name, err)
		}
	}
}

// pack returns an image with empty files.
func (r *rig) pack(names ...string) *files.Image {
	tree := fstest.MapFS{}
	for _, name := range names {
		tree[name] = &fstest.MapFile{}
	}
	return r.packTree(tree)
}

func (r *rig) packTree(tree fstest.MapFS) *files.Image {
	dir := r.TempDir()
	r.must(os.CopyFS(dir, tree))
	var packed bytes.Buffer
	_, err := files.Packing{}.Pack(&packed, dir, 1<<20)
	r.must(err)
	image, err := files.Open(bytes.NewReader(packed.Bytes()), int64(packed.Len()))
	r.must(err)
	return image
}

package volume

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// Next.js served the pages of the last release, which it had cached in the volume. Without them, it
// returned to the data of its build after each restart.
func TestPagesLastAsLongAsTheirBuild(t *testing.T) {
	for _, writable := range []bool{false, true} {
		t.Run(fmt.Sprint("writable=", writable), func(t *testing.T) { pagesLastAsLongAsTheirBuild(newRig(t), writable) })
	}
}

func pagesLastAsLongAsTheirBuild(r *rig, writable bool) {
	r.writable = writable
	var m mounted
	restart := func() {
		r.must(m.volume.Sync(r.Context()))
		m = r.start()
	}
	ship := func(dir, page string) { // all builds have the same id
		r.mounts = []files.Mount{{Path: "/data", Image: r.packTree(fstest.MapFS{
			dir + "/BUILD_ID": {}, dir + "/routes-manifest.json": {}, dir + "/server/page": {Data: []byte(page)},
			dir + "/server/gone": {Data: []byte("g")}, "server/a.js": {}, "BUILD_ID": {},
		})}}
		restart()
	}
	sees := func(want string) {
		r.Helper()
		var all []string
		for _, name := range strings.Fields("server/page server/gone server/new cache/old cache/data cache/images/a upload") {
			if info, err := m.Lookup("data/.next/"+name, false); err == nil {
				all = append(all, fmt.Sprint(name, "=", info.Size))
			}
		}
		r.equal(strings.Join(all, " "), want)
	}
	renew := func() {
		for _, name := range strings.Fields("server/page server/new cache/data cache/images/a upload") {
			r.must(write(m.File, "data/.next/"+name, 0, []byte("new")))
		}
		r.must(m.Remove("data/.next/server/gone"))
		restart()
		sees("server/page=3 server/new=3 cache/data=3 upload=3")
	}
	hasOnlyTheUpload := func() {
		r.Helper()
		restart()
		r.equal(fmt.Sprint(m.volume.Used()), "3")
	}

	m = r.start()
	r.must(m.MkdirAll("data/.next/cache"), write(m.File, "data/.next/cache/old", 0, []byte("old")))
	ship(".next", "1")
	sees("server/page=1 server/gone=1")
	r.must(m.RemoveDirectory("data/.next/cache"), m.MkdirAll("data/.next/cache"))
	r.refuses(m.Rename("data/.next", m.File, "data/old"), files.ErrReadOnly)
	r.refuses(m.Rename("data/.next/server", m.File, "data/old"), files.ErrReadOnly)
	renew()

	r.mounts = nil // a release step
	restart()
	ship(".next", "1")
	sees("server/page=3 server/new=3 cache/data=3 upload=3")

	ship(".next", "2")
	sees("server/page=1 server/gone=1 upload=3")
	hasOnlyTheUpload()
	renew()

	ship("out", "2")
	sees("upload=3")
	hasOnlyTheUpload()
}

func TestDirectoryOfAFormerBuildStaysIfTheReleaseShipsIt(t *testing.T) {
	r := newRig(t)
	r.mounts = []files.Mount{{Path: "/data", Image: r.pack(".next/BUILD_ID", ".next/server/page")}}
	m := r.start()
	r.must(m.volume.Sync(r.Context()))
	r.mounts[0].Image = r.pack("new/.next/BUILD_ID", ".next/server/page")
	_, err := r.start().Lookup("data/.next/server/page", false)
	r.must(err)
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

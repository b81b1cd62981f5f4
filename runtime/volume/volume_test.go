package volume

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"strings"
	"sync"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/store/blob/memory"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// rig has the database and the bucket of a volume at /data.
type rig struct {
	*testing.T

	sql    capability.SQL
	blobs  memory.Blobs
	memory *ram.Budget // may be nil
	mounts []files.Mount
	// writable is the setting writable-files.
	writable  bool
	ownSQLite bool
	disturb   func(*files.Disk) // may be nil
}

func newRig(t *testing.T) *rig {
	t.Helper()
	t.Parallel()
	return &rig{T: t, sql: sqltest.Open(t)}
}

func (r *rig) must(errs ...error) {
	r.Helper()
	if err := errors.Join(errs...); err != nil {
		r.Fatal(err)
	}
}

func (r *rig) refuses(err, want error) {
	r.Helper()
	if !errors.Is(err, want) {
		r.Fatalf("got %v, want %v", err, want)
	}
}

func (r *rig) connect(name string) (Run, func()) {
	c := r.sql.Connect(name, false)
	return c.Run, c.Close
}

func (r *rig) tables() Run {
	run, done := r.connect("shop.web.volume")
	r.Cleanup(done)
	return run
}

// mounted is one run of a process. Nothing stores its changes by itself.
type mounted struct {
	*rig
	*files.File

	volume *Volume
	fs     *files.FS
}

func (r *rig) mount() mounted {
	w := NewWriter()
	r.must(w.Take(r.Context(), r.tables()))
	v, err := Open(r.Context(), Config{
		Read: r.tables(), Write: r.tables(), Blobs: &r.blobs, Bucket: "b", Writer: w, Quota: 100 << 20, Explain: r.Logf,
		Memory: r.memory,
	})
	catalog, unread := OpenCatalog(r.Context(), CatalogConfig{App: "shop", Connect: r.connect, Explain: r.Logf})
	r.must(err, unread)
	fs := files.New(files.Config{
		Mounts: r.mounts, Limit: 1 << 30,
		Disk: files.Disk{Volume: v, Path: "/data", Writable: r.writable, OwnSQLite: r.ownSQLite, Databases: catalog, Explain: r.Logf},
	})
	r.Cleanup(func() { r.must(fs.Close()) })
	return mounted{r, fs.Root(), v, fs}
}

func (r *rig) start() mounted {
	m := r.mount()
	var running sync.WaitGroup
	running.Go(func() { _ = m.volume.Run(r.Context()) }) // syncs return its error
	r.Cleanup(running.Wait)
	return m
}

func write(root *files.File, name string, at int64, content []byte) error {
	f, err := root.Open(name, files.How{Create: true})
	if err != nil {
		return err
	}
	defer f.Close()
	if content == nil {
		return f.SetSize(at)
	}
	_, err = f.Write(content, at)
	return err
}

// tree describes a file, and all files below it.
func (r *rig) tree(root *files.File, name string) map[string]string {
	if target, err := root.ReadLink(name); err == nil {
		return map[string]string{name: target}
	}
	f, err := root.Open(name, files.How{})
	r.must(err)
	defer f.Close()
	all := map[string]string{name: "directory"}
	if f.Info().Kind == files.Directory {
		r.must(f.List(0, func(e files.Entry) bool {
			maps.Copy(all, r.tree(root, path.Join(name, e.Name)))
			return true
		}))
		return all
	}
	content := make([]byte, f.Info().Size)
	_, err = f.Read(content, 0)
	r.must(err)
	all[name] = fmt.Sprintf("%d links, %d bytes, %.6x", f.Info().Links, len(content), sha256.Sum256(content))
	return all
}

func (r *rig) same(got, want map[string]string) {
	r.Helper()
	if !maps.Equal(got, want) {
		r.Fatalf("got  %v\nwant %v", got, want)
	}
}

func randomChange(random *rand.Rand) func(*files.File) error {
	names := []string{"data/a", "data/b", "data/c", "data/a/d", "data/b/d"}
	sizes := []int64{0, 1, pageSize - 1, 3 * pageSize, chunkSize - 1, chunkSize, chunkSize + pageSize}
	name, other, at := names[random.IntN(len(names))], names[random.IntN(len(names))], sizes[random.IntN(len(sizes))]
	content := bytes.Repeat([]byte{byte(1 + random.IntN(255))}, int(sizes[random.IntN(len(sizes))]))
	changes := []func(*files.File) error{
		func(root *files.File) error { return root.Mkdir(name) },
		func(root *files.File) error { return errors.Join(root.Remove(name), root.RemoveDirectory(other)) },
		func(root *files.File) error { return root.Rename(name, root, other) },
		func(root *files.File) error {
			return errors.Join(root.Link(name, root, other), root.Symlink("c", other))
		},
		func(root *files.File) error { return write(root, name, at, nil) },
		func(root *files.File) error { return write(root, name, at, content) },
	}
	return changes[min(random.IntN(len(changes)+2), len(changes)-1)]
}

// The guest goes on during each batch. Batches fail, also after they were stored, and arrive late.
func TestVolumeHasWhatPlainFilesHaveWhateverHappensToItsBatches(t *testing.T) {
	r := newRig(t)
	random, plain := rand.New(rand.NewPCG(1, 2)), files.New(files.Config{Limit: 1 << 30})
	defer plain.Close()
	m, model := r.mount(), plain.Root()
	r.must(model.Mkdir("data"))
	work := func() {
		for range random.IntN(4) {
			change := randomChange(random)
			if got, want := change(m.File), change(model); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("got %v, want %v", got, want)
			}
		}
	}
	var late *batch
	for number := int64(1); number < 300; number++ {
		work()
		b, fate := m.volume.begin(number), random.IntN(6)
		switch {
		case b == nil:
		case fate == 0:
			work()
			m.volume.end(b, number, errors.New("not sent"))
			late = b
		case fate == 1:
			r.must(m.volume.store(t.Context(), b))
			m.volume.end(b, number, errors.New("no answer"))
		case fate == 2:
			r.must(m.volume.store(t.Context(), b), m.volume.Collect(t.Context(), r.tables(), 0))
			if late != nil && m.volume.store(t.Context(), late) == nil {
				t.Fatal("an old batch was stored after a newer one")
			}
			r.same(r.tree(m.File, "data"), r.tree(model, "data"))
			m = r.mount()
			r.same(r.tree(m.File, "data"), r.tree(model, "data"))
			m = r.mount() // with nothing in memory
		default:
			work()
			r.must(m.volume.store(t.Context(), b))
			m.volume.end(b, number, nil)
		}
	}
}

func TestOnlyTheLastWriterWrites(t *testing.T) {
	r := newRig(t)
	ctx, old := t.Context(), r.start()
	r.must(write(old.File, "data/a", 0, []byte("kept")), old.volume.SyncClosed(ctx))
	want, command := r.tree(old.File, "data"), NewWriter()
	if beats, err := command.Reserve(ctx, r.tables()); beats == 0 || err != nil {
		t.Fatalf("the process runs, but the reservation returned %v, %v", beats, err)
	}
	r.refuses(old.volume.cfg.Writer.Check(ctx, r.tables(), 1), ErrReserved)
	r.refuses(NewWriter().Take(ctx, r.tables()), ErrReserved)
	r.must(command.Take(ctx, r.tables()), command.Leave(ctx, r.tables()), old.Remove("data/a"))
	if err := old.volume.Sync(ctx); err == nil || !strings.Contains(err.Error(), ErrTaken.Error()) {
		t.Errorf("the old writer's sync returned %v", err)
	}
	r.refuses(write(old.File, "data/b", 0, []byte("lost")), files.ErrIO)
	r.same(r.tree(r.mount().File, "data"), want)
}

func (r *rig) countBlobs() int {
	all, _, err := r.blobs.List(r.Context(), "b", "", "", capability.MaxList)
	r.must(err)
	return len(all)
}

func TestLargeFileNeedsLittleMemoryAndIsNotRewritten(t *testing.T) {
	r := newRig(t)
	ctx, m := t.Context(), r.start()
	const size = 90 << 20
	r.must(write(m.File, "data/log", 0, make([]byte, size)), m.volume.Sync(ctx))
	for n := range int64(5) {
		r.must(write(m.File, "data/log", size+n, []byte("x")), m.volume.Sync(ctx))
	}
	if c := &m.volume.cache; c.dirty != 0 || c.clean > cleanBytes || r.countBlobs() != size/chunkSize {
		t.Errorf("%d and %d bytes are in memory, and there are %d blobs", c.dirty, c.clean, r.countBlobs())
	}
	r.refuses(write(m.File, "data/more", size, nil), files.ErrNoSpace)
	_, err := r.blobs.Put(ctx, "b", "orphan", strings.NewReader(""), capability.PutOptions{})
	m = r.start()
	r.must(err, write(m.File, "data/log", chunkSize, nil), m.volume.Sync(ctx),
		m.volume.FindOrphans(ctx, r.tables(), 0), m.volume.Collect(ctx, r.tables(), 0))
	if r.countBlobs() != 1 {
		t.Errorf("%d blobs are left for one mebibyte", r.countBlobs())
	}
}

func TestDatabaseIsAFileThatOnlySQLChangesInPlace(t *testing.T) {
	r := newRig(t)
	m := r.start()
	opens := func(file, want string) {
		t.Helper()
		if got, err := m.fs.OpenDatabase(file, true); got != want {
			t.Fatalf("%s is %q, %v; want %q", file, got, err, want)
		}
	}
	r.must(m.Mkdir("data/sub"), write(m.File, "data/touched.db", 0, nil), write(m.File, "data/plain", 0, []byte("x")))
	opens("/data/touched.db", "shop")
	opens("/data/a b.sqlite", "shop.a_b.db")
	opens("/data/sub/a b.db", "shop.a_b.2.db")
	opens("/data/plain", "")
	opens("/missing/a.db", "")
	run, done := r.connect("shop")
	defer done()
	_, err := run.rows(context.Background(), "CREATE TABLE t AS SELECT randomblob(3000000)")
	r.must(err, m.volume.Sync(t.Context()))
	m = r.start()
	if got := r.tree(m.File, "data")["data/touched.db"]; !strings.Contains(got, "3010560 bytes") {
		t.Errorf("the file of the database has %s", got)
	}
	r.refuses(write(m.File, "data/touched.db", 0, []byte("x")), files.ErrBusy)
	r.refuses(m.Link("data/touched.db", m.File, "data/link"), files.ErrBusy)
	r.refuses(m.Rename("data/plain", m.File, "tmp/plain"), files.ErrOtherDevice)
	r.refuses(m.Rename("data/touched.db", m.File, "tmp/plain"), files.ErrOtherDevice)
}

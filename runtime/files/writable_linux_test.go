package files_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path"
	"path/filepath"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
	"github.com/wasmatrix/wasmatrix/store/blob/memory"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// Shipped files behave like those of Linux, also after restarts. A crash at any moment of an
// operation leaves the files as they were before or after it.
//
//test:later
func TestWritableFilesBehaveLikeLinuxAndSurviveCrashes(t *testing.T) {
	sql, runs := sqltest.Open(t), 0
	rapid.Check(t, func(rt *rapid.T) {
		dir := t.TempDir()
		drawTree(rt, dir, 2)
		where := rapid.SampledFrom([]string{"/data", "/data/app", "/data/dist"}).Draw(rt, "mount")
		runs++
		p := &process{T: rt, sql: sql, name: fmt.Sprint("shop", runs), mount: files.Mount{Path: where, Image: files.PackDir(t, dir)}}
		w := files.NewTwins(rt, dir)
		for range 2 {
			p.run(func(f *files.FS, top *files.File) {
				w.Use(top)
				defer w.Finish(f)
				w.Compare()
				for range rapid.IntRange(20, 50).Draw(rt, "steps") {
					p.atomically(top, w.Step)
				}
				w.Compare()
			})
		}
		p.run(func(f *files.FS, top *files.File) {
			w.Use(top)
			defer w.Finish(f)
			w.Compare()
			w.Purge()
		})
		p.run(func(_ *files.FS, top *files.File) {
			if left := p.tree(top, "."); len(left) > 1 || p.Used() > 0 {
				rt.Fatalf("after deleting all files, there are %v in %d bytes", left, p.Used())
			}
		})
	})
}

func drawTree(rt *rapid.T, dir string, depth int) {
	for _, name := range []string{"a", "b", "c", "d"} {
		var err error
		switch name, kind := filepath.Join(dir, name), rapid.IntRange(0, 7).Draw(rt, "kind"); {
		case kind < 3 && depth > 0:
			err = os.Mkdir(name, 0o755)
			drawTree(rt, name, depth-1)
		case kind < 6:
			words := rapid.SampledFrom([]int{1, 0, 700, 10_000}[:2+depth]).Draw(rt, "size")
			err = os.WriteFile(name, bytes.Repeat([]byte("shipped"), words), 0o644)
		case kind == 6:
			err = os.Symlink("b", name)
		}
		if err != nil {
			rt.Fatal(err)
		}
	}
}

// process has a real volume at /data. After each change that the volume may store by itself, it
// notes what a restart would find.
type process struct {
	*rapid.T
	*volume.Volume

	sql   capability.SQL
	blobs memory.Blobs
	name  string
	mount files.Mount

	watching, together bool
	crashes            []map[string]string
	last               map[string]string // the files after the last change
}

func (p *process) must(err error) {
	if err != nil {
		p.Fatal(err)
	}
}

func (p *process) open(ctx context.Context, writer volume.Writer) (_ *volume.Volume, done func()) {
	read, write := p.sql.Connect(p.name, false), p.sql.Connect(p.name, false)
	if writer != 0 {
		p.must(writer.Take(ctx, write.Run))
	}
	v, err := volume.Open(ctx, volume.Config{
		Read: read.Run, Write: write.Run, Blobs: &p.blobs, Bucket: "b", Writer: writer, Quota: 100 << 20, Explain: p.Logf,
	})
	p.must(err)
	return v, func() {
		read.Close()
		write.Close()
	}
}

func (p *process) mounted(v files.Volume) (*files.FS, *files.File) {
	f := files.New(files.Config{
		Limit: 1 << 30, Mounts: []files.Mount{p.mount}, Disk: files.Disk{Volume: v, Path: "/data", Writable: true, Explain: p.Errorf},
	})
	root := f.Root()
	defer root.Close()
	top, err := root.Open(p.mount.Path[1:], files.How{})
	p.must(err)
	return f, top
}

// run starts the process, and stores its changes when it ends.
func (p *process) run(program func(f *files.FS, top *files.File)) {
	ctx, stop := context.WithCancel(p.Context())
	v, done := p.open(ctx, volume.NewWriter())
	var storing sync.WaitGroup
	defer done()
	defer storing.Wait()
	defer stop()
	storing.Go(func() { _ = v.Run(ctx) }) // Sync returns its error
	p.Volume = v
	program(p.mounted(p))
	p.must(v.Sync(ctx))
}

func (p *process) atomically(top *files.File, operation func()) {
	if p.last == nil {
		p.last = p.tree(top, ".")
	}
	p.watching, p.crashes = true, nil
	operation()
	p.watching = false
	if len(p.crashes) == 0 {
		return
	}
	before, after := p.last, p.tree(top, ".")
	p.last = after
	for n, found := range p.crashes {
		if !maps.Equal(found, after) && (n == len(p.crashes)-1 || !maps.Equal(found, before)) {
			p.Fatalf("crash %d of %d leaves\n%v\nbefore:\n%v\nafter:\n%v", n+1, len(p.crashes), found, before, after)
		}
	}
}

func (p *process) crash() {
	if !p.watching || p.together {
		return
	}
	p.must(p.Sync(p.Context()))
	v, done := p.open(p.Context(), 0)
	defer done()
	_, top := p.mounted(v)
	p.crashes = append(p.crashes, p.tree(top, "."))
}

func (p *process) Together() func() {
	end := p.Volume.Together()
	p.together = true
	return func() {
		end()
		p.together = false
		p.crash()
	}
}

func (p *process) Link(dir uint64, name string, file uint64) {
	p.Volume.Link(dir, name, file)
	p.crash()
}

func (p *process) Unlink(dir uint64, name string) {
	p.Volume.Unlink(dir, name)
	p.crash()
}

func (p *process) Write(file uint64, b []byte, at int64) (int, error) {
	defer p.crash()
	return p.Volume.Write(file, b, at)
}

func (p *process) Resize(file uint64, size int64) error {
	defer p.crash()
	return p.Volume.Resize(file, size)
}

// tree describes a file, and all files below it.
func (p *process) tree(top *files.File, name string) map[string]string {
	if target, err := top.ReadLink(name); !errors.Is(err, files.ErrInvalid) {
		return map[string]string{name: fmt.Sprint(target, err)}
	}
	f, err := top.Open(name, files.How{})
	p.must(err)
	defer f.Close()
	if f.Info().Kind == files.Regular {
		content := make([]byte, f.Info().Size)
		_, err = f.Read(content, 0)
		return map[string]string{name: fmt.Sprintf("%d %x %v", len(content), crc32.ChecksumIEEE(content), err)}
	}
	all := map[string]string{name: "directory"}
	p.must(f.List(0, func(e files.Entry) bool {
		maps.Copy(all, p.tree(top, path.Join(name, e.Name)))
		return true
	}))
	return all
}

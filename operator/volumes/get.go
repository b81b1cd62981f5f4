package volumes

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
)

func readDisk(ctx context.Context, c Cluster, name string) (*disk, error) {
	d, err := findDisk(ctx, c, name)
	if err != nil {
		return nil, err
	}
	return d, d.mount(ctx, 0)
}

// retain keeps the process from deleting the contents that the disk shows, until stop is called.
func (d *disk) retain(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var retaining sync.WaitGroup
	retaining.Go(func() {
		for run := d.tables(ctx); retry.Pause(ctx, volume.GarbageFor/6); {
			if err := d.volume.Retain(ctx, run); err != nil && ctx.Err() == nil {
				d.cluster.Remark("can't keep the files that the process changes during the copy; retrying: %s", err)
			}
		}
	})
	return func() {
		cancel()
		retaining.Wait()
	}
}

// List describes the files in a directory of a process, or one file.
func List(ctx context.Context, c Cluster, name, dir string) ([]api.VolumeEntry, error) {
	d, err := readDisk(ctx, c, name)
	if err != nil {
		return nil, err
	}
	dir = d.resolve(dir)
	names, err := d.names(dir)
	if errors.Is(err, files.ErrNotDirectory) {
		names, err = []string{""}, nil
	}
	all := []api.VolumeEntry{}
	for _, name := range names {
		info, failed := d.root.Lookup(path.Join(dir, name), false)
		e := api.VolumeEntry{Path: path.Join("/", dir, name), SizeBytes: info.Size, Modified: time.Unix(0, info.Modified).UTC()}
		e.Type, e.Database = d.typeOf(e.Path, info.Kind)
		all, err = append(all, e), cmp.Or(err, failed)
	}
	d.noteDeleted(dir)
	return all, d.failed(dir, err)
}

// Get copies a file or a directory of a process to a new local path, which appears when it is
// complete. If that is a directory, the copy is put into it. check may refuse the path.
func Get(ctx context.Context, c Cluster, name, from, to string, check func(path string) error) (_ *Copied, err error) {
	d, err := readDisk(ctx, c, name)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, d.fs.Close()) }()
	defer d.retain(ctx)()
	from, to = d.resolve(from), filepath.Clean(to)
	if info, err := os.Stat(to); err == nil && info.IsDir() {
		to = filepath.Join(to, path.Base(from))
	}
	endings := append(d.logsOf(from), "") // the file itself comes last, so it is never seen without its logs
	for _, ending := range endings {
		if _, err := os.Lstat(to + ending); err == nil {
			return nil, rpc.Errorf(rpc.InvalidRequest, "%s exists; choose a new path", to+ending)
		}
	}
	if err := check(to); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(filepath.Dir(to), ".wasmatrix-")
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "create %s: %w", to, err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	local, err := os.OpenRoot(dir) // the guest has chosen the names and the links
	if err != nil {
		return nil, err
	}
	g := getter{d, local, &Copied{progress: c.Progress}}
	defer local.Close()
	for _, ending := range endings {
		if err := g.copy(from+ending, "copy"+ending); err != nil {
			return nil, err
		}
	}
	for _, ending := range endings {
		if ending != "" {
			c.Remark("%s belongs to the database; keep both together until SQLite has opened them", to+ending)
		}
		if err := os.Rename(filepath.Join(dir, "copy"+ending), to+ending); err != nil {
			return nil, err
		}
	}
	return g.copied, nil
}

// logsOf returns the endings of the files that a WASI server's own SQLite needs beside a file.
func (d *disk) logsOf(name string) []string {
	if info, err := d.root.Lookup(name, false); err != nil || info.Kind != files.Regular || !d.spec.GetWasiProcess() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(logs), func(ending string) bool {
		info, err := d.root.Lookup(name+ending, false)
		return err != nil || info.Kind != files.Regular || info.Size == 0
	})
}

// Print writes a file of a process to a writer.
func Print(ctx context.Context, c Cluster, name, from string, to io.Writer) (err error) {
	d, err := readDisk(ctx, c, name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.fs.Close()) }()
	defer d.retain(ctx)()
	if endings := d.logsOf(d.resolve(from)); len(endings) > 0 {
		return rpc.Errorf(rpc.InvalidRequest, "%s is incomplete without %[1]s%s; give a path, to get both", from, endings[0])
	}
	source, err := d.root.Open(d.resolve(from), files.How{Follow: true})
	if err == nil {
		defer source.Close()
		_, err = io.Copy(to, &stream{file: source})
	}
	return d.failed(d.resolve(from), err)
}

type getter struct {
	*disk

	local  *os.Root
	copied *Copied
}

func (g getter) copy(from, to string) error {
	info, err := g.root.Lookup(from, false)
	switch {
	case err != nil:
	case info.Kind == files.Link:
		target, err := g.root.ReadLink(from)
		return cmp.Or(err, g.local.Symlink(target, to))
	case info.Kind == files.Regular:
		err = g.copyFile(from, to)
	default:
		var names []string
		names, err = g.names(from)
		err = cmp.Or(err, g.local.Mkdir(to, 0o700))
		for n := 0; n < len(names) && err == nil; n++ {
			err = g.copy(path.Join(from, names[n]), filepath.Join(to, names[n]))
		}
	}
	if err != nil {
		return g.failed(from, err)
	}
	return g.local.Chtimes(to, time.Time{}, time.Unix(0, info.Modified))
}

func (g getter) copyFile(from, to string) error {
	source, err := g.root.Open(from, files.How{})
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := g.local.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	g.copied.Files++
	_, err = io.Copy(io.MultiWriter(target, g.copied), &stream{file: source})
	return cmp.Or(err, target.Close())
}

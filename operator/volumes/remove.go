package volumes

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
)

// Remove deletes a file or an empty directory of a process, which stops meanwhile. It deletes the
// file of a database only once that database is deleted. Shipped files that the process has changed
// or deleted at and below that path return.
func Remove(ctx context.Context, c Cluster, name, file string) error {
	return remove(ctx, c, name, file, false)
}

// RemoveAll is like [Remove], but also deletes what a directory contains.
func RemoveAll(ctx context.Context, c Cluster, name, file string) error {
	return remove(ctx, c, name, file, true)
}

func remove(ctx context.Context, c Cluster, name, file string, recursive bool) error {
	if file == "" { // a variable that isn't set would mean the whole volume
		return rpc.Errorf(rpc.InvalidRequest, "the path is empty; name a file or a directory")
	}
	d, err := findDisk(ctx, c, name)
	if err != nil {
		return err
	}
	file = d.resolve(file)
	err = d.checkRemoval(ctx, file, recursive)
	if err == nil && len(d.databasesAt(file)) > 0 { // the next mount doesn't show their files
		err = d.alone(ctx, func(context.Context) error { return d.catalog.Forget(d.databasesAt(file)) })
	}
	if kept, ok := errors.AsType[volume.HasRowsError](err); ok {
		return rpc.Errorf(rpc.InvalidRequest, "%s is the database %s; delete that first, with `wasmatrix sql --delete %[2]s`",
			string(kept), d.catalog.Name(string(kept)))
	} else if err != nil {
		return d.failed(file, err)
	}
	return d.alone(ctx, func(ctx context.Context) error {
		removed := 0
		err := d.forgetReplaced(ctx, file) // first, or an interruption would leave a changed file as a deleted one
		if err == nil {
			err = d.remove(ctx, file, recursive, &removed)
		}
		if err := cmp.Or(err, d.volume.Sync(ctx)); err != nil || !d.volume.Short() {
			return err
		}
		return d.volume.Collect(ctx, d.tables(ctx), 0) // the process may be unable to run until there is room
	})
}

// checkRemoval checks a path while the process still runs.
func (d *disk) checkRemoval(ctx context.Context, file string, recursive bool) error {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp() // each mount holds all names in memory
	if err := d.mount(ctx, 0); err != nil {
		return err
	}
	info, err := d.root.Lookup(file, false)
	if err != nil && (!errors.Is(err, files.ErrNotExist) || len(d.replacedAt(file)) == 0) {
		return err
	}
	if info.Kind == files.Directory && !recursive {
		if names, err := d.names(file); err != nil {
			return err
		} else if len(names) > 0 {
			return rpc.Errorf(rpc.InvalidRequest, "/%s is not empty; `wasmatrix volume rm -r` deletes it with its files", file)
		}
	}
	return d.catalog.CheckDeleted(d.databasesAt(file))
}

// databasesAt returns the paths of the databases at and below a path.
func (d *disk) databasesAt(file string) []string { return atOrBelow(file, d.catalog.Paths()) }

// atOrBelow filters absolute paths in place.
func atOrBelow(file string, paths []string) []string {
	top := strings.TrimSuffix(path.Join("/", file), "/") + "/"
	return slices.DeleteFunc(paths, func(at string) bool { return !strings.HasPrefix(at+"/", top) })
}

func (d *disk) forgetReplaced(ctx context.Context, file string) error {
	all := d.replacedAt(file)
	if len(all) > 0 && d.spec.GetWritableFiles() {
		d.cluster.Remark("the process will see what its release ships at %s", path.Join("/", file))
	}
	for some := range slices.Chunk(all, removalsAtOnce) {
		for _, at := range some {
			d.fs.ForgetReplaced(at)
		}
		if err := d.volume.Sync(ctx); err != nil {
			return err
		}
	}
	return nil
}

// remove keeps the volume's own directory, and those above it.
func (d *disk) remove(ctx context.Context, file string, recursive bool, removed *int) error {
	if *removed++; *removed%removalsAtOnce == 0 {
		if err := d.volume.Sync(ctx); err != nil {
			return err
		}
	}
	info, err := d.root.Lookup(file, false)
	switch {
	case errors.Is(err, files.ErrNotExist): // it existed only for a database, or as a deleted shipped file
		return nil
	case err != nil:
		return d.failed(file, err)
	case d.catalog.Name("/"+file) != "":
		return rpc.Errorf(rpc.InvalidRequest, "/%s has just become a database, so it stays; stop the app first", file)
	case info.Kind != files.Directory:
		return d.failed(file, d.root.Remove(file))
	case !recursive:
		return d.failed(file, d.root.RemoveDirectory(file))
	}
	names, err := d.names(file)
	for n := 0; n < len(names) && err == nil; n++ {
		err = d.remove(ctx, path.Join(file, names[n]), true, removed)
	}
	if err == nil && file != "." && !strings.HasPrefix(d.spec.GetVolume()+"/", "/"+file+"/") {
		err = d.root.RemoveDirectory(file)
	}
	return d.failed(file, err)
}

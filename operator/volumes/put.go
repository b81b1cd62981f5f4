package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
)

const (
	// stopsWithin is longer than a process that stops is silent. One that has died stays silent.
	stopsWithin = 25*time.Second + volume.StoreWithin
	// reserveEvery is how often the reservation is renewed.
	reserveEvery = 500 * time.Millisecond
	// filesAtOnce limits a transaction to about 2 MiB. The reservation can't be renewed during one,
	// and the command may have a thin link.
	filesAtOnce = 64
	// removalsAtOnce does the same for deleted files.
	removalsAtOnce = 1024
)

// Put copies a local file, or the content of a directory, to a path of a process. The process stops
// meanwhile.
func Put(ctx context.Context, c Cluster, name, from, to string, databases Databases) (*Copied, error) {
	d, err := findDisk(ctx, c, name)
	if err != nil {
		return nil, err
	}
	items, err := d.plan(ctx, from, to)
	if err == nil {
		err = d.confirm(ctx, items, databases.MayReplace)
	}
	if err != nil {
		return nil, err
	}
	copied := &Copied{progress: c.Progress}
	return copied, d.alone(ctx, func(ctx context.Context) error {
		for n, it := range items {
			err := d.failed(it.to, d.put(ctx, it, databases, copied))
			if err == nil {
				err = d.failed(it.to, d.recordReplaced(it))
			}
			if err == nil && (n+1)%filesAtOnce == 0 {
				err = d.volume.Sync(ctx)
			}
			if err = cmp.Or(context.Cause(ctx), err); err != nil {
				return fmt.Errorf("copy %s: %w; the volume may have a part of the files, so copy them again", it.from, err)
			}
		}
		return nil
	})
}

func (d *disk) confirm(ctx context.Context, items []item, mayReplace func(*pb.Database, uint64) error) error {
	all, err := rpc.Ask(ctx, d.cluster.Timeout, d.cluster.data().ListDatabases, &pb.ListDatabasesRequest{})
	if err == nil {
		err = checkQuota(items, all.GetDatabases())
	}
	first := len(d.catalog.Paths()) == 0
	if own := d.spec.GetDatabaseFile(); own != "" {
		first = !slices.ContainsFunc(d.catalog.Paths(), func(file string) bool { return file == own || d.catalog.Name(file) == d.app })
	}
	for _, it := range items {
		if !it.isDatabase || err != nil {
			continue
		}
		name := d.catalog.Name("/" + it.to)
		if own := d.spec.GetDatabaseFile(); first && (own == "" || own == "/"+it.to) {
			name, first = d.app, false
		}
		for _, old := range all.GetDatabases() {
			if old.GetProviderId() == capability.TypeSQL && old.GetName() == name {
				err = mayReplace(old, uint64(it.Size()))
				d.replaceable = append(d.replaceable, name)
			}
		}
	}
	return err
}

// alone has the process stop, and lets a function change its volume.
func (d *disk) alone(ctx context.Context, change func(context.Context) error) (err error) {
	writer, run := volume.NewWriter(), d.tables(ctx)
	d.cluster.Remark("%s stops until this is done", d.spec.GetName())
	beats, err := reserve(ctx, writer, run)
	for heard := time.Now(); err == nil && beats > 0 && time.Since(heard) < stopsWithin; {
		<-time.After(reserveEvery)
		before := beats
		if beats, err = reserve(ctx, writer, run); beats != before {
			heard = time.Now()
		}
	}
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, writer.Leave(ctx, run)) }()
	if err := writer.Take(ctx, run); err != nil {
		return err
	}
	var parts sync.WaitGroup
	defer parts.Wait()
	held, lost := context.WithCancelCause(ctx)
	defer lost(nil)
	parts.Go(func() {
		for ; held.Err() == nil; <-time.After(reserveEvery) {
			if _, err := reserve(held, writer, run); err != nil {
				lost(err)
			}
		}
	})
	if err := d.mount(held, writer); err != nil {
		return err
	}
	parts.Go(func() { lost(d.volume.Run(held)) })
	if err := d.catalog.Tidy(held); err != nil {
		return err
	}
	return cmp.Or(change(held), d.volume.Sync(held))
}

// reserve is like [volume.Writer.Reserve], but outwaits the long transactions of a busy writer.
func reserve(ctx context.Context, writer volume.Writer, run volume.Run) (beats int64, err error) {
	for began := time.Now(); ; {
		beats, err = writer.Reserve(ctx, run)
		if err == nil || rpc.CodeOf(err) != rpc.Code(capability.Conflict.String()) || time.Since(began) > stopsWithin ||
			!retry.Pause(ctx, reserveEvery) {
			return beats, err
		}
	}
}

func (d *disk) put(ctx context.Context, it item, databases Databases, copied *Copied) (err error) {
	if it.IsDir() {
		return d.root.MkdirAll(it.to)
	}
	if err := d.root.MkdirAll(path.Dir(it.to)); err != nil {
		return err
	}
	copied.Files++
	partial := partialOf(it)
	_ = d.root.Remove(partial) // an interrupted command may have left it
	switch target, _ := os.Readlink(it.from); {
	case it.isDatabase:
		return d.putDatabase(ctx, it, databases, copied)
	case target != "":
		err = d.root.Symlink(filepath.ToSlash(target), partial)
	default:
		err = d.putFile(it, partial, copied)
	}
	if err == nil && it.isSQLite {
		err = d.makeWayFor(it)
	}
	if err == nil {
		err = d.root.Rename(partial, d.root, it.to)
	}
	_ = d.root.Remove(partial) // it is there only after a failure
	return err
}

// partialOf returns the path that a file has until it is complete.
func partialOf(it item) string { return path.Join(path.Dir(it.to), ".wasmatrix-partial") }

// makeWayFor checks the copy of a plain SQLite file, and removes the journals of its predecessor.
// SQLite would apply them to the new file.
func (d *disk) makeWayFor(it item) error {
	now, err := os.Stat(it.from)
	if err != nil {
		return err
	}
	if !now.ModTime().Equal(it.ModTime()) || now.Size() != it.Size() {
		return rpc.Errorf(rpc.InvalidRequest, "it has changed during the copy; stop the program that writes to it")
	}
	for _, ending := range journals {
		err := d.root.Remove(it.to + ending)
		if err != nil && !errors.Is(err, files.ErrNotExist) && !errors.Is(err, files.ErrNameTooLong) {
			return err
		}
	}
	return nil
}

func (d *disk) putFile(it item, to string, copied *Copied) error {
	source, err := os.Open(it.from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := d.root.Open(to, files.How{Create: true})
	if err != nil {
		return err
	}
	defer target.Close()
	_, err = io.Copy(io.MultiWriter(&stream{file: target}, copied), source)
	return cmp.Or(err, target.SetTimes(files.Unchanged, it.ModTime().UnixNano()))
}

func (d *disk) putDatabase(ctx context.Context, it item, databases Databases, copied *Copied) error {
	source, err := os.Open(it.from)
	if err != nil {
		return err
	}
	defer source.Close()
	var name string
	resp, err := databases.Load(ctx, source, func(size int64) (_ *pb.LoadDatabaseRequest, err error) {
		copied.SizeBytes += size
		name, err = d.catalog.Open("/"+it.to, true)
		return &pb.LoadDatabaseRequest{
			ProviderId: capability.TypeSQL, Database: name, SizeBytes: uint64(size), Replace: slices.Contains(d.replaceable, name),
		}, cmp.Or(err, d.volume.Sync(ctx))
	})
	if resp.GetKept() {
		err = rpc.Errorf(rpc.InvalidRequest, "the database %s exists already", name)
	}
	if err != nil {
		return err
	}
	if _, err = d.fs.OpenDatabase(it.to, false); errors.Is(err, files.ErrPlainFile) {
		return d.root.Remove(it.to)
	}
	return err
}

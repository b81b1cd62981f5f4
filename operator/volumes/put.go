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
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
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
			if err == nil && (n+1)%filesAtOnce == 0 {
				err = d.volume.Sync(ctx)
			}
			if err = cmp.Or(context.Cause(ctx), err); err != nil {
				return fmt.Errorf("copy %s: %w; the volume may have a part of the files, so copy them again", it.from, err)
			}
		}
		if err := d.volume.Sync(ctx); err != nil {
			return err
		}
		return d.setUps(ctx).Keep(ctx, func(file, _ string) bool {
			return slices.ContainsFunc(items, func(it item) bool { return strings.HasPrefix("/"+it.to+"/", file+"/") })
		})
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
	for heard := time.Now(); err == nil && beats > 0 && time.Since(heard) < stopsWithin+fact.Overtime(d.spec); {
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
		if err := d.root.MkdirAll(it.to); err != nil {
			return err
		}
		return d.recordReplaced(it.to)
	}
	if err := d.root.MkdirAll(path.Dir(it.to)); err != nil {
		return err
	}
	members, partials := it.members(), partialsOf(it)
	copied.Files += len(members)
	removePartials := func() {
		for _, partial := range partials {
			_ = d.root.Remove(partial) // it is there only after a failure, also one of an earlier command
		}
	}
	removePartials()
	defer removePartials()
	if it.isDatabase {
		return d.putDatabase(ctx, it, databases, copied)
	}
	for n, one := range members {
		if target, _ := os.Readlink(one.from); target != "" && !one.Mode().IsRegular() {
			err = d.root.Symlink(filepath.ToSlash(target), partials[n])
		} else {
			err = d.putFile(one, partials[n], copied)
		}
		if err != nil {
			return err
		}
	}
	if it.isSQLite || len(it.journals) > 0 {
		if err := checkUnchanged(members); err != nil {
			return err
		}
	}
	return d.replace(it, func() error {
		for n, one := range members {
			if err := d.root.Rename(partials[n], d.root, one.to); err != nil {
				return err
			}
		}
		return nil
	})
}

// partialsOf returns the paths that a file and its journals have until all of them are complete.
func partialsOf(it item) []string {
	first := path.Join(path.Dir(it.to), ".wasmatrix-partial")
	all := []string{first}
	for n := range journals {
		all = append(all, fmt.Sprint(first, ".", n+1))
	}
	return all
}

// checkUnchanged returns an error if the copies of some local files may not fit together.
func checkUnchanged(items []item) error {
	for _, it := range items {
		now, err := os.Stat(it.from)
		if err != nil {
			return err
		}
		if !now.ModTime().Equal(it.ModTime()) || now.Size() != it.Size() {
			return rpc.Errorf(rpc.InvalidRequest, "%s has changed during the copy; stop the program that writes to it",
				filepath.Base(it.from))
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
	_, err = d.fs.OpenDatabase(it.to, false)
	if errors.Is(err, files.ErrPlainFile) {
		return d.replace(it, func() error { return d.root.Remove(it.to) })
	}
	if err != nil {
		return err
	}
	return d.replace(it, func() error { return nil })
}

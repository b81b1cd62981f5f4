package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"net/url"
	"os"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/s3client"
)

// directory is a store in the file system. It is an absolute path.
type directory string

func (d directory) In(dir string) Store { return directory(d.path(dir)) }

func (d directory) URL() string { return (&url.URL{Scheme: "file", Path: string(d)}).String() }

func (d directory) path(name string) string { return filepath.Join(string(d), name) }

func (d directory) Put(ctx context.Context, name string, content []byte) error {
	_, err := abandonable(ctx, timeFor(len(content)), func() (none struct{}, _ error) {
		dir := filepath.Dir(d.path(name))
		if err := atomicfile.MkdirAll(dir); err != nil {
			return none, err
		}
		if err := checkSpace(dir); err != nil {
			return none, err
		}
		return none, atomicfile.Write(d.path(name), content)
	})
	return d.explain("write", name, err)
}

func (d directory) Get(ctx context.Context, name string) ([]byte, error) {
	content, err := abandonable(ctx, timeFor(MaxObject), func() ([]byte, error) {
		f, err := os.Open(d.path(name))
		if errors.Is(err, fs.ErrNotExist) {
			return nil, ErrMissing
		} else if err != nil {
			return nil, err
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil {
			return nil, err
		}
		return readObject(f, info.Size())
	})
	return content, d.explain("read", name, err)
}

func (d directory) List(ctx context.Context, dir, after string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		all, err := abandonable(ctx, s3client.Attempts*callTime, func() ([]Object, error) { return readDir(d.path(dir), after) })
		if err != nil {
			yield(Object{}, d.explain("list", dir, err))
		}
		for _, o := range all {
			if !yield(o, nil) {
				return
			}
		}
	}
}

func readDir(dir, after string) (all []Object, _ error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if e.Name() <= after {
			continue
		}
		switch info, err := e.Info(); {
		case err == nil:
			all = append(all, Object{Name: e.Name(), Size: info.Size(), Dir: e.IsDir()})
		case !errors.Is(err, fs.ErrNotExist):
			return nil, err
		}
	}
	return all, nil
}

func (d directory) Delete(ctx context.Context, names ...string) error {
	for _, name := range names {
		_, err := abandonable(ctx, callTime, func() (struct{}, error) { return struct{}{}, os.Remove(d.path(name)) })
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return d.explain("delete", name, err)
		}
	}
	return nil
}

func (d directory) explain(verb, name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %s: %w", verb, d.In(name).URL(), err)
}

// Within reports whether a store is in a directory of this host.
func Within(s Store, dir string) bool {
	d, ok := s.(directory)
	dir, err := filepath.Abs(dir)
	if !ok || err != nil {
		return false
	}
	rest, err := filepath.Rel(dir, string(d))
	return err == nil && filepath.IsLocal(rest)
}

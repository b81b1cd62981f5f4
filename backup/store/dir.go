package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net/url"
	"os"
	"path/filepath"
	"slices"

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
		for after, more := after, true; more; {
			p, err := abandonable(ctx, s3client.Attempts*callTime, func() (dirPage, error) {
				return readDir(d.path(dir), after, pageNames)
			})
			if err != nil {
				yield(Object{}, d.explain("list", dir, err))
				return
			}
			for _, o := range p.objects {
				if !yield(o, nil) {
					return
				}
			}
			after, more = p.last, p.last != ""
		}
	}
}

// pageNames is how many names a list keeps in memory. A directory has no order, so it is read
// whole for each page.
const pageNames = 100_000

// dirPage is a part of a list.
type dirPage struct {
	objects []Object
	last    string // the name after which the next page begins; empty if there is none
}

func readDir(dir, after string, most int) (p dirPage, _ error) {
	f, err := os.Open(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	} else if err != nil {
		return p, err
	}
	defer f.Close()
	var names []string
	outside := func(name string) bool { return name <= after || p.last != "" && name > p.last }
	for ended := false; !ended; {
		some, err := f.Readdirnames(min(most, 1024))
		if ended = errors.Is(err, io.EOF); err != nil && !ended {
			return p, err
		}
		names = append(names, slices.DeleteFunc(some, outside)...)
		if ended || len(names) > most+most/2 {
			if slices.Sort(names); len(names) > most {
				names, p.last = names[:most], names[most-1]
			}
		}
	}
	for _, name := range names {
		switch info, err := os.Lstat(filepath.Join(dir, name)); {
		case err == nil:
			p.objects = append(p.objects, Object{Name: name, Size: info.Size(), Dir: info.IsDir()})
		case !errors.Is(err, fs.ErrNotExist):
			return p, err
		}
	}
	return p, nil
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

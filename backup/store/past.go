package store

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// past is a bucket with versions, as it was at a time.
type past struct {
	now bucket
	at  time.Time
}

// At returns a store as it was at a time, by the clock of its service. It can only be read.
func At(s Store, at time.Time) (Store, error) {
	b, ok := s.(bucket)
	if !ok {
		return nil, fmt.Errorf("%s has no earlier versions of its files; only a bucket with versioning has those", s.URL())
	}
	return past{b, at}, nil
}

var errPast = errors.New("an earlier state of a bucket can't be changed")

func (past) Put(context.Context, string, []byte) error { return errPast }

func (past) Delete(context.Context, ...string) error { return errPast }

func (p past) In(dir string) Store { return past{p.now.in(dir), p.at} }

func (p past) URL() string { return p.now.URL() }

func (p past) Get(ctx context.Context, name string) ([]byte, error) {
	key := p.now.key(name)
	found, _, err := p.list(ctx, key, "", false)
	if err != nil {
		return nil, p.explain(name, err)
	}
	if !found[key].exists {
		return nil, fmt.Errorf("read %s as of %s: %w", p.In(name).URL(), p.at.UTC().Format(time.RFC3339), ErrMissing)
	}
	return p.now.get(ctx, name, found[key].id)
}

func (p past) List(ctx context.Context, dir, after string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		all, err := p.children(ctx, strings.TrimPrefix(p.now.key(dir)+"/", "/"), after)
		if err != nil {
			yield(Object{}, p.explain(dir, err))
			return
		}
		for _, o := range all {
			if o.Name > after && !yield(o, nil) {
				return
			}
		}
	}
}

// children returns what a directory had, sorted.
func (p past) children(ctx context.Context, prefix, after string) (all []Object, _ error) {
	if after != "" {
		after = prefix + after
	}
	found, dirs, err := p.list(ctx, prefix, after, false)
	if err != nil {
		return nil, err
	}
	for key, v := range found {
		if v.exists {
			all = append(all, Object{Name: strings.TrimPrefix(key, prefix), Size: v.size})
		}
	}
	for dir := range dirs {
		if existed, err := p.existed(ctx, dir); err != nil {
			return nil, err
		} else if existed {
			all = append(all, Object{Name: strings.TrimSuffix(strings.TrimPrefix(dir, prefix), "/"), Dir: true})
		}
	}
	slices.SortFunc(all, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// existed reports whether a directory had an object, at any depth.
func (p past) existed(ctx context.Context, prefix string) (bool, error) {
	found, dirs, err := p.list(ctx, prefix, "", true)
	if err != nil {
		return false, err
	}
	for _, v := range found {
		if v.exists {
			return true, nil
		}
	}
	for dir := range dirs {
		if existed, err := p.existed(ctx, dir); existed || err != nil {
			return existed, err
		}
	}
	return false, nil
}

// version is a state of an object.
type version struct {
	id      string
	size    int64
	written time.Time
	exists  bool
}

// list returns the states of the objects with a prefix and no further slash, and the prefixes of
// all directories that have ever been there. With one, it ends after the first object that
// existed.
func (p past) list(
	ctx context.Context, prefix, after string, one bool,
) (found map[string]version, dirs map[string]bool, _ error) {
	err := p.now.call(ctx, 0, func(ctx context.Context) error {
		found, dirs = map[string]version{}, map[string]bool{}
		last, options := "", minio.ListObjectsOptions{Prefix: prefix, StartAfter: after, WithVersions: true}
		for o := range p.now.client.ListObjectsIter(ctx, p.now.name, options) {
			switch {
			case o.Err != nil:
				return o.Err
			case one && o.Key != last && found[last].exists:
				return nil
			case strings.HasSuffix(o.Key, "/"):
				if len(o.Key) > len(prefix) {
					dirs[o.Key] = true
				}
			case !o.LastModified.After(p.at) && o.LastModified.After(found[o.Key].written): // the newest of a second comes first
				found[o.Key] = version{o.VersionID, o.Size, o.LastModified, !o.IsDeleteMarker}
			}
			last = o.Key
		}
		return ctx.Err() // which ends the list without a word
	})
	return found, dirs, err
}

func (p past) explain(name string, err error) error {
	if minio.ToErrorResponse(err).Code == minio.AccessDenied {
		return fmt.Errorf("list the versions of %s: access is denied; that needs s3:ListBucketVersions and s3:GetObjectVersion",
			p.In(name).URL())
	}
	return p.now.explain("list the versions of", name, err)
}

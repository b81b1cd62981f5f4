package store

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"path"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// MaxObject is the size of the largest object, in bytes.
const MaxObject = 16 << 20

// ErrMissing is wrapped by the error for an object that doesn't exist.
var ErrMissing = errors.New("it does not exist")

// Store holds objects. Their names are paths with slashes. Its methods are safe for concurrent use.
type Store interface {
	// Put stores an object. It is either complete or absent, also after an error.
	Put(ctx context.Context, name string, content []byte) error
	// Get returns an object.
	Get(ctx context.Context, name string) ([]byte, error)
	// List returns the objects and directories in a directory whose names sort after a given one,
	// in that order. The directory "" is the top. An error is the last element.
	List(ctx context.Context, dir, after string) iter.Seq2[Object, error]
	// Delete deletes objects, if they exist.
	Delete(ctx context.Context, names ...string) error
	// In returns the store for a directory of this one.
	In(dir string) Store
	// URL returns the address of the store, which contains no credentials.
	URL() string
}

// Object is an element of a list.
type Object struct {
	Name string // without its directory
	Size int64
	Dir  bool
}

// IsURL reports whether an argument is meant as the URL of a store, and not as the name of a file.
func IsURL(arg string) bool {
	scheme, _, found := strings.Cut(arg, "://")
	return found && !strings.ContainsAny(scheme, `/\.`)
}

// Open returns the store at an address. It doesn't contact it.
func Open(at *pb.BackupStorage) (Store, error) {
	const want = "want s3://BUCKET/PREFIX or file:///DIR"
	raw := strings.TrimSpace(at.GetUrl())
	u, err := url.Parse(raw)
	switch {
	case strings.HasPrefix(strings.ToLower(raw), "s3:") && strings.Contains(raw, "@"): // don't repeat the password
		return nil, errors.New("the URL of the backup contains credentials; give them separately")
	case err != nil:
		return nil, fmt.Errorf("the URL of the backup is invalid: %w; %s", errors.Unwrap(err), want)
	case strings.ContainsAny(raw, "?#"):
		return nil, fmt.Errorf("the URL of the backup contains ? or #; %s, and the endpoint and region separately", want)
	case u.Scheme == "s3" && u.Host != "":
		return openS3(u.Host, strings.Trim(path.Clean("/"+u.Path), "/"), at)
	case u.Scheme == "file" && u.Host == "" && path.IsAbs(u.Path):
		return directory(path.Clean(u.Path)), nil
	case u.Scheme == "file":
		return nil, fmt.Errorf("%q is not an absolute path: want three slashes, as in file:///mnt/backups", u.Redacted())
	}
	return nil, fmt.Errorf("%q is not the URL of a backup: %s", u.Redacted(), want)
}

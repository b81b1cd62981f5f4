package wasmatrix

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

var (
	_ fs.StatFS     = Bucket{}
	_ fs.ReadFileFS = Bucket{}
)

// Open implements [fs.FS]. A name is a file if it is the key of a blob, and else a directory if
// keys begin with it and a slash. Keys that [fs.ValidPath] rejects are hidden. Files can seek.
func (b Bucket) Open(name string) (fs.File, error) {
	info, err := b.stat("open", name)
	if err != nil {
		return nil, err
	}
	if info.dir {
		return &blobDirectory{bucket: b, info: info}, nil
	}
	return &blobFile{BlobReader{Info: info.blob, bucket: b, end: info.blob.Size}}, nil
}

// Stat implements [fs.StatFS]. For a file, the result's method Sys returns a [BlobInfo].
func (b Bucket) Stat(name string) (fs.FileInfo, error) {
	info, err := b.stat("stat", name)
	if err != nil {
		return nil, err
	}
	return info, nil
}

// ReadFile implements [fs.ReadFileFS]. It returns a whole blob, which must fit into the guest's
// memory.
func (b Bucket) ReadFile(name string) ([]byte, error) {
	if !fs.ValidPath(name) {
		return nil, pathError("open", name, fs.ErrInvalid)
	}
	r, err := b.Get(name)
	if err != nil {
		return nil, pathError("open", name, err)
	}
	defer r.Close()
	content := make([]byte, r.Info.Size)
	if _, err := io.ReadFull(r, content); err != nil {
		return nil, pathError("read", name, err)
	}
	return content, nil
}

func (b Bucket) stat(op, name string) (fileInfo, error) {
	directory := fileInfo{blob: BlobInfo{Key: name}, dir: true}
	if !fs.ValidPath(name) {
		return fileInfo{}, pathError(op, name, fs.ErrInvalid)
	}
	if name == "." {
		return directory, nil
	}
	blob, err := b.Head(name)
	if err == nil {
		return fileInfo{blob: blob}, nil
	}
	if errors.Is(err, ErrNotFound) {
		below, _, listErr := b.List(name+"/", "", 1)
		if len(below) > 0 {
			return directory, nil
		}
		if listErr != nil && !errors.Is(listErr, ErrInvalidRequest) { // the slash may exceed the limit of keys
			err = listErr
		}
	}
	return fileInfo{}, pathError(op, name, err)
}

// entries returns the entries of a directory, sorted by name.
func (b Bucket) entries(dir string) ([]fs.DirEntry, error) {
	prefix := dir + "/"
	if dir == "." {
		prefix = ""
	}
	byName := map[string]fs.DirEntry{}
	for after, more := "", true; more; {
		var blobs []BlobInfo
		var err error
		if blobs, more, err = b.List(prefix, after, 0); err != nil {
			return nil, pathError("readdir", dir, err)
		}
		for _, blob := range blobs {
			after = blob.Key
			info := fileInfo{blob: blob}
			name, rest, below := strings.Cut(blob.Key[len(prefix):], "/")
			if below {
				info = fileInfo{blob: BlobInfo{Key: prefix + name}, dir: true}
			}
			if len(rest) >= utf8.UTFMax { // the next page skips the subdirectory, and the key gets no longer
				after = max(after, prefix+name+"/"+string(utf8.MaxRune))
			}
			if byName[name] == nil && name != "." && fs.ValidPath(name) { // a file comes before its namesake
				byName[name] = fs.FileInfoToDirEntry(info)
			}
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) }), nil
}

// pathError returns an error that matches both the errors of this package and those of package fs.
func pathError(op, name string, err error) error {
	switch {
	case errors.Is(err, ErrNotFound), errors.Is(err, ErrInvalidRequest): // no blob has an invalid key
		err = fileError{err, fs.ErrNotExist}
	case errors.Is(err, ErrPermissionDenied), errors.Is(err, ErrUnknownGrant):
		err = fileError{err, fs.ErrPermission}
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}

type fileError struct{ own, standard error }

func (e fileError) Error() string   { return e.own.Error() }
func (e fileError) Unwrap() []error { return []error{e.own, e.standard} }

// fileInfo is the [fs.FileInfo] of a blob, or of a directory, which has only a key.
type fileInfo struct {
	blob BlobInfo
	dir  bool
}

func (f fileInfo) Name() string       { return path.Base(f.blob.Key) }
func (f fileInfo) Size() int64        { return f.blob.Size }
func (f fileInfo) ModTime() time.Time { return f.blob.Modified }
func (f fileInfo) IsDir() bool        { return f.dir }

func (f fileInfo) Mode() fs.FileMode {
	if f.dir {
		return fs.ModeDir | 0o555
	}
	return 0o444
}

func (f fileInfo) Sys() any {
	if f.dir {
		return nil
	}
	return f.blob
}

// blobFile is an open file. The host opens a reader at the first Read.
type blobFile struct{ BlobReader }

func (f *blobFile) Stat() (fs.FileInfo, error) { return fileInfo{blob: f.Info}, nil }

// blobDirectory is an open directory.
type blobDirectory struct {
	bucket Bucket
	info   fileInfo
	listed bool
	unread []fs.DirEntry
}

func (d *blobDirectory) Stat() (fs.FileInfo, error) { return d.info, nil }
func (d *blobDirectory) Close() error               { return nil }

func (d *blobDirectory) Read([]byte) (int, error) {
	return 0, pathError("read", d.info.blob.Key, errors.New("is a directory"))
}

// ReadDir implements [fs.ReadDirFile].
func (d *blobDirectory) ReadDir(n int) (entries []fs.DirEntry, err error) {
	if !d.listed {
		if d.unread, err = d.bucket.entries(d.info.blob.Key); err != nil {
			return nil, err
		}
		d.listed = true
	}
	if n > 0 && len(d.unread) == 0 {
		return nil, io.EOF
	}
	if n <= 0 || n > len(d.unread) {
		n = len(d.unread)
	}
	entries, d.unread = d.unread[:n:n], d.unread[n:]
	return entries, nil
}

package files

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"path"
	"sort"
	"strings"
)

// Image is a packed directory that guests can mount. It is read-only and safe for concurrent use.
type Image struct {
	root *entry
}

const (
	// MaxEntries is the maximum number of files in an image. Each takes about 150 bytes of a node's
	// memory.
	MaxEntries = 1 << 18
	// MaxDepth is the maximum number of directories in a path of an image.
	MaxDepth = 255
)

// IsImage reports whether a file that starts with these bytes may be an image. 512 bytes suffice.
// The image of an empty directory has only the two blocks of zeros that end an archive.
func IsImage(start []byte) bool {
	const block = 512
	return len(start) >= block &&
		(string(start[257:262]) == "ustar" || len(start) <= 2*block && bytes.Count(start, []byte{0}) == len(start))
}

// Open reads the index of an image. It accepts what [Pack] writes: a tar archive without anything
// unusual, in which each directory is followed by its files in the order of their names.
func Open(data io.ReaderAt, size int64) (*Image, error) {
	section := io.NewSectionReader(data, 0, size)
	archive := tar.NewReader(section)
	image := &Image{root: &entry{kind: Directory}}
	parents, paths := []*entry{image.root}, []string{""} // the directories that contain the last file
	for count := 0; ; count++ {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return image, nil
		}
		if err != nil {
			return nil, fmt.Errorf("read packed files: %w", err)
		}
		if count == MaxEntries {
			return nil, fmt.Errorf("read packed files: more than %d files", MaxEntries)
		}
		at, err := section.Seek(0, io.SeekCurrent)
		if err != nil {
			return nil, fmt.Errorf("read packed files: %w", err)
		}
		one, err := newEntry(header, data, at, size)
		if err != nil {
			return nil, fmt.Errorf("read packed files: %q: %w", header.Name, err)
		}
		path := strings.TrimSuffix(header.Name, "/")
		for len(paths) > 1 && !strings.HasPrefix(path, paths[len(paths)-1]) {
			parents, paths = parents[:len(parents)-1], paths[:len(paths)-1]
		}
		parent := parents[len(parents)-1]
		one.name = strings.Clone(strings.TrimPrefix(path, paths[len(paths)-1]))
		if checkName(one.name) != nil || len(parent.children) > 0 && parent.children[len(parent.children)-1].name >= one.name {
			return nil, fmt.Errorf("read packed files: %q has an invalid name, or is out of order", header.Name)
		}
		parent.children = append(parent.children, one)
		if one.kind == Directory {
			if len(parents) > MaxDepth {
				return nil, fmt.Errorf("read packed files: %q is in more than %d directories", header.Name, MaxDepth)
			}
			parents, paths = append(parents, one), append(paths, path+"/")
		}
	}
}

// at returns the root of a tree that contains the image at a path.
func (i *Image) at(where string) *entry {
	top := i.root
	names := strings.Split(strings.Trim(path.Clean("/"+where), "/"), "/")
	for n := len(names) - 1; n >= 0 && names[n] != ""; n-- {
		named := *top
		named.name = names[n]
		top = &entry{kind: Directory, modified: named.modified, children: []*entry{&named}}
	}
	return top
}

// Find returns what a path names, starting at the root of the image. It follows symbolic links that
// stay in the image.
func (i *Image) Find(path string) (Found, bool) {
	parents := append(make([]*entry, 0, 8), i.root)
	for links := 0; path != ""; {
		var name string
		name, path, _ = strings.Cut(path, "/")
		if name == "" || name == "." {
			continue
		}
		if name == ".." && len(parents) > 1 {
			parents = parents[:len(parents)-1]
			continue
		}
		switch next := parents[len(parents)-1].child(name); {
		case next == nil:
			return Found{}, false
		case next.kind != Link:
			parents = append(parents, next)
		case links == maxLinks || strings.HasPrefix(next.target, "/"):
			return Found{}, false
		default:
			path, links = next.target+"/"+path, links+1
		}
	}
	return Found{parents[len(parents)-1]}, true
}

// Names returns the paths of the regular files in the image.
func (i *Image) Names() iter.Seq[string] {
	return func(yield func(string) bool) { i.root.walk("", yield) }
}

// Found is a file or a directory in an image. Values for the same file are equal.
type Found struct{ entry *entry }

// IsDir reports whether it is a directory.
func (f Found) IsDir() bool { return f.entry.kind == Directory }

// Size returns the size of a file in bytes.
func (f Found) Size() int64 { return f.entry.size }

// Content returns a new reader of a file.
func (f Found) Content() *io.SectionReader {
	return io.NewSectionReader(f.entry.data, f.entry.at, f.entry.size)
}

// entry is a file in an image.
type entry struct {
	name     string
	target   string // of a link
	children []*entry
	data     io.ReaderAt // content of a regular file
	at, size int64       // where the content is
	modified int64       // nanoseconds since 1970
	kind     Kind
}

func newEntry(h *tar.Header, data io.ReaderAt, at, size int64) (*entry, error) {
	e := &entry{modified: h.ModTime.UnixNano()}
	switch h.Typeflag {
	case tar.TypeDir:
		e.kind = Directory
	case tar.TypeSymlink:
		e.kind, e.target, e.size = Link, strings.Clone(h.Linkname), int64(len(h.Linkname))
		if checkTarget(e.target) != nil {
			return nil, errors.New("invalid symbolic link")
		}
	case tar.TypeReg:
		for key := range h.PAXRecords {
			if strings.HasPrefix(key, "GNU.sparse") {
				return nil, errors.New("sparse files are not supported")
			}
		}
		if h.Size < 0 || h.Size > size-at {
			return nil, errors.New("truncated")
		}
		e.data, e.at, e.size = data, at, h.Size
	default:
		return nil, fmt.Errorf("unknown type %q", h.Typeflag)
	}
	return e, nil
}

// child returns the entry with a name, or nil.
func (e *entry) child(name string) *entry {
	n := sort.Search(len(e.children), func(n int) bool { return e.children[n].name >= name })
	if n < len(e.children) && e.children[n].name == name {
		return e.children[n]
	}
	return nil
}

func (e *entry) walk(prefix string, yield func(string) bool) bool {
	for _, c := range e.children {
		if c.kind == Directory && !c.walk(prefix+c.name+"/", yield) || c.data != nil && !yield(prefix+c.name) {
			return false
		}
	}
	return true
}

// read reads from a regular file's content. What lies beyond its end becomes zeros.
func (e *entry) read(b []byte, at, end int64) error {
	n := int(max(0, min(int64(len(b)), end-at)))
	if n > 0 {
		if _, err := e.data.ReadAt(b[:n], e.at+at); err != nil {
			return ErrIO
		}
	}
	clear(b[n:])
	return nil
}

package files

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"slices"
	"strings"
)

// Shipped describes a file, a directory or a symbolic link of a guest's mounts.
type Shipped struct {
	Kind Kind
	// Digest changes with the content of a file, the target of a link, or the names in a directory.
	// Volumes store it, so its computation must never change.
	Digest string
	// InBuild says that a change applies only while the digest stays the same.
	InBuild bool
	// Temporary marks a directory that never enters a volume.
	Temporary bool
}

// Describe returns a function that describes what mounts have at an absolute path, or returns
// [ErrNotExist]. It follows no symbolic links. volume is the path of the guest's volume.
func Describe(mounts []Mount, volume string) func(path string) (Shipped, error) {
	f := New(Config{Mounts: mounts, Disk: Disk{Path: volume}})
	f.prepareMounts()
	return func(path string) (Shipped, error) {
		n := f.root.below(path)
		if n == nil || n == f.root {
			return Shipped{}, ErrNotExist
		}
		digest, err := f.digest(n)
		return Shipped{Kind: n.kind, Digest: digest, InBuild: n.inBuild(), Temporary: f.isTmp(n)}, err
	}
}

// below returns the node at a path below a directory, or nil. It follows no symbolic links.
func (n *node) below(path string) *node {
	for name := range strings.FieldsFuncSeq(path, func(c rune) bool { return c == '/' }) {
		if n = n.child(name); n == nil {
			return nil
		}
	}
	return n
}

// digest returns [Shipped.Digest] for a packed node, whatever the guest has done to it.
func (f *FS) digest(n *node) (string, error) {
	sum := sha256.New()
	sum.Write([]byte{byte(n.kind)})
	switch n.kind {
	case Link:
		sum.Write([]byte(n.target))
	case Directory:
		var names []string
		for _, layer := range n.packed {
			for _, e := range layer.children {
				names = append(names, e.name)
			}
		}
		slices.Sort(names)
		sum.Write([]byte(strings.Join(slices.Compact(names), "/")))
	case Regular:
		if err := f.copyPacked(sum, n.packed[0], n.packed[0].size); err != nil {
			return "", err
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:16]), nil
}

// copyPacked writes the first bytes of a packed file.
func (f *FS) copyPacked(to io.Writer, from *entry, size int64) error {
	buffer := make([]byte, min(size, piece))
	for at := int64(0); at < size; at += piece {
		part := buffer[:min(piece, size-at)]
		if err := from.read(part, at, size); err != nil {
			return err
		}
		if _, err := to.Write(part); err != nil {
			return err
		}
		f.yield()
	}
	return nil
}

package files

import (
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"io"
	"slices"
	"strings"
)

// Shipped describes a file, a directory or a symbolic link of a guest's mounts.
type Shipped struct {
	Kind Kind
	Size int64 // of a regular file
	// Digest changes with the content of a file, the target of a link, or the names in a directory.
	// Volumes store it, so its computation must never change.
	Digest string
	// InBuild says that a change applies only while the digest stays the same.
	InBuild bool
	// Temporary marks a directory whose files last at most as long as the build.
	Temporary bool
}

// Describe returns a function that describes what mounts have at an absolute path, or returns
// [ErrNotExist]. It follows no symbolic links. volume is the path of the guest's volume.
func Describe(mounts []Mount, volume string) func(path string) (Shipped, error) {
	f := New(Config{Mounts: mounts})
	f.overlay.prepareMounts(volume)
	return func(path string) (Shipped, error) {
		n := f.tree.root.below(path)
		if n == nil || n == f.tree.root {
			return Shipped{}, ErrNotExist
		}
		digest, err := f.tree.digest(n)
		return Shipped{
			Kind: n.kind, Size: n.data.size, Digest: digest, InBuild: f.overlay.inBuild(n, path), Temporary: f.tree.isTmp(n) || n.ofBuild,
		}, err
	}
}

// IsBuildName reports whether compilers or package managers write directories with this name.
func IsBuildName(name string) bool {
	return slices.Contains([]string{"build", "dist", "node_modules", "out", ".next", ".nuxt", ".output", ".svelte-kit"}, name)
}

// Digest returns the [Shipped.Digest] that a regular file with some content has.
func Digest(content io.Reader) (string, error) {
	sum := newDigest(Regular)
	_, err := io.Copy(sum, content)
	return textOf(sum), err
}

func newDigest(kind Kind) hash.Hash {
	sum := sha256.New()
	sum.Write([]byte{byte(kind)})
	return sum
}

func textOf(digest hash.Hash) string { return hex.EncodeToString(digest.Sum(nil)[:16]) }

// digest returns [Shipped.Digest] for a packed node, whatever the guest has done to it.
func (t *tree) digest(n *node) (string, error) {
	sum := newDigest(n.kind)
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
		if err := t.copyPacked(sum, n.packed[0], n.packed[0].size); err != nil {
			return "", err
		}
	}
	return textOf(sum), nil
}

// copyPacked writes the first bytes of a packed file.
func (t *tree) copyPacked(to io.Writer, from *entry, size int64) error {
	buffer := make([]byte, min(size, piece))
	for at := int64(0); at < size; at += piece {
		part := buffer[:min(piece, size-at)]
		if err := from.read(part, at, size); err != nil {
			return err
		}
		if _, err := to.Write(part); err != nil {
			return err
		}
		t.hooks.yield()
	}
	return nil
}

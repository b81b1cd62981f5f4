package spin

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
)

// Limits of the files of a locked app.
const (
	maxEntries  = 100_000 // files and directories of all components
	maxFilePath = 512     // bytes; with a temporary directory in front, every system still accepts it
	maxFileName = 255     // bytes
)

// LockedFile is a file that a guest gets from an image.
type LockedFile struct {
	Path   string // below the guest's root, with slashes. It never leads out of a directory.
	Digest string // of the content, as sha256:HEX
	Inline []byte // the content, or nil if it is in a layer
}

// lockedContent is the JSON of a module or a file.
type lockedContent struct {
	Path   string  `json:"path"`
	Source string  `json:"source"` // a URL on the machine of the author
	Inline *string `json:"inline"` // base64 without padding
	Digest string  `json:"digest"`
}

// checkDigest rejects content that is not a part of the image.
func (r *lockedReader) checkDigest(c lockedContent, what string, at appfile.Place) {
	switch {
	case c.Source != "":
		r.Reject(at, "%s is at %.80q, but an image may only name its own content; %s", what, c.Source, pushAgain)
	case !appfile.DigestPattern.MatchString(c.Digest):
		r.Reject(at, "%s has the digest %.80q, not sha256: and 64 hex digits; %s", what, c.Digest, pushAgain)
	}
}

// files returns the files of a component.
func (r *lockedReader) files(all []lockedContent, at appfile.Place) (files []LockedFile) {
	isDir := map[string]bool{} // has the paths of files, too
	for _, from := range all {
		f, what := LockedFile{Path: from.Path}, fmt.Sprintf("the file %.80q", from.Path)
		switch {
		case !fs.ValidPath(f.Path) || !filepath.IsLocal(f.Path) || f.Path == "." || strings.Contains(f.Path, "\x00"):
			r.Reject(at, "%s must have a relative path without . and ..; %s", what, pushAgain)
		case len(f.Path) > maxFilePath ||
			slices.ContainsFunc(strings.Split(f.Path, "/"), func(name string) bool { return len(name) > maxFileName }):
			r.Reject(at, "%s has a path of more than %d bytes, or a name of more than %d; shorten it", what, maxFilePath, maxFileName)
		case !claim(isDir, f.Path):
			r.Reject(at, "%s has the path of another file or directory; %s", what, pushAgain)
		case r.entries+len(isDir) > maxEntries:
			r.Reject(at, "the app has more than %d files and directories; leave some out with exclude_files", maxEntries)
			return nil
		}
		if from.Inline != nil {
			content, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(*from.Inline, "="))
			sum := fmt.Sprintf("sha256:%x", sha256.Sum256(content))
			if err != nil || from.Digest != "" && from.Digest != sum {
				r.Reject(at, "the content of %s is damaged; %s", what, pushAgain)
			}
			f.Inline, from.Digest = append([]byte{}, content...), sum
		}
		r.checkDigest(from, what, at)
		f.Digest = from.Digest
		files = append(files, f)
	}
	r.entries += len(isDir)
	return files
}

// claim adds a file and its directories to a tree, and reports whether their paths were free.
func claim(isDir map[string]bool, file string) bool {
	if _, taken := isDir[file]; taken {
		return false
	}
	isDir[file] = false
	for dir := path.Dir(file); dir != "."; dir = path.Dir(dir) {
		if fits, known := isDir[dir]; known {
			return fits
		}
		isDir[dir] = true
	}
	return true
}

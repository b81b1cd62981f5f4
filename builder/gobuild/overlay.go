package gobuild

import (
	"encoding/json"
	"fmt"
	"go/build/constraint"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
)

// overlay has the files that Go sees in place of those on the disk, by their absolute paths. Empty
// content hides a file.
type overlay map[string]string

// sameAs begins content that is only the path of another file.
const sameAs = "\x00"

func (o overlay) clone() overlay { return maps.Clone(o) }

// write stores the files in a new directory below scratch, and returns the value for -overlay.
func (o overlay) write(scratch string) (index string, err error) {
	dir, err := os.MkdirTemp(scratch, "overlay-")
	if err != nil {
		return "", fmt.Errorf("write the overlay: %w", err)
	}
	replace := map[string]string{}
	for name, content := range o {
		if other, ok := strings.CutPrefix(content, sameAs); ok || content == "" {
			replace[name] = other
			continue
		}
		replace[name] = filepath.Join(dir, strconv.Itoa(len(replace))+"-"+filepath.Base(name))
		if err := os.WriteFile(replace[name], []byte(content), 0o600); err != nil {
			return "", fmt.Errorf("write the overlay: %w", err)
		}
	}
	index = filepath.Join(dir, "overlay.json")
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err == nil {
		err = os.WriteFile(index, text, 0o600)
	}
	if err != nil {
		return "", fmt.Errorf("write the overlay: %w", err)
	}
	return index, nil
}

// addTree adds the Go files below a directory of ours to dir, and renames their imports.
func (o overlay) addTree(dir string, from fs.FS, root string, imports *strings.Replacer) error {
	return fs.WalkDir(from, root, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(from, name)
		below := filepath.FromSlash(strings.TrimPrefix(name, root+"/"))
		o[filepath.Join(dir, below)] = inOurGo(imports.Replace(string(source)))
		return err
	})
}

// inOurGo gives a file our version of the language, whichever one the go.mod above it names.
func inOurGo(source string) string {
	if first, rest, _ := strings.Cut(source, "\n"); constraint.IsGoBuild(first) {
		return fmt.Sprintf("//go:build %s && (%s)\n%s", oldestGo, strings.TrimSpace(strings.TrimPrefix(first, "//go:build")), rest)
	}
	return "//go:build " + oldestGo + "\n\n" + source
}

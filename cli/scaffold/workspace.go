package scaffold

import (
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// outsidePackage returns a dependency that is installed outside of the project, or "".
func (n *nodeProject) outsidePackage() string {
	top, err := filepath.EvalSymlinks(n.dir)
	if err != nil {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(n.manifest.Dependencies)) {
		for dir, below := top, ""; dir != below; dir, below = filepath.Dir(dir), dir {
			installed, err := filepath.EvalSymlinks(filepath.Join(dir, "node_modules", name))
			if err != nil {
				continue
			}
			if !strings.HasPrefix(installed, top+string(filepath.Separator)) {
				return name
			}
			break
		}
	}
	return ""
}

// useBundle suits a member of a workspace, whose own directory lacks the packages that it needs.
func (n *nodeProject) useBundle(outside string) {
	n.notef("%s is installed outside of this directory, so the app is deployed as a bundle: "+
		"list the files that the app reads in `files`", outside)
	if n.env["NODE_OPTIONS"] != "" {
		n.notef("a bundle ignores NODE_OPTIONS: import the modules that it preloads in %s", n.Module)
	}
	n.guestDir, n.ignored = "", nil
	for i, dir := range n.mkdir {
		if below, ok := strings.CutPrefix(dir, projectDir+"/"); ok {
			n.mkdir[i] = "/" + below
		}
	}
	for _, parent := range slices.Compact([]string{".", path.Dir(n.Module)}) {
		for _, name := range readDirectories {
			if info, err := os.Stat(n.local(path.Join(parent, name))); err == nil && info.IsDir() {
				n.files = append(n.files, path.Join(parent, name)+":"+path.Join("/", parent, name))
			}
		}
	}
}

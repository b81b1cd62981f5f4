package files

import (
	"iter"
	"path"
)

// Next.js writes rendered pages into its build, and prefers them to those of a later build. So they
// must end with the process, as they do with a container. The rest of the build stays in the
// volume: a standalone build is the app's working directory, and may get uploads.

// The search for builds has these limits.
const deepestBuild, mostCaches = 10, 32

// addCaches creates the directories that belong to the mounted builds, and returns their paths. It
// must precede all lookups.
func (f *FS) addCaches() (paths []string) {
	empty := Image{root: &entry{kind: Directory}}
	for _, layer := range f.root.packed {
		for build := range layer.builds("/", deepestBuild) {
			if len(paths) >= mostCaches {
				break
			}
			paths = append(paths, path.Join(build, "server"), path.Join(build, "cache"))
		}
	}
	for _, where := range paths {
		f.root.packed = append(f.root.packed, empty.at(where))
	}
	return paths
}

// keepOutOfVolume makes a directory temporary, like /tmp. A packed file may cover it.
func (f *FS) keepOutOfVolume(dir string) {
	if at, err := f.existing(f.root, dir[1:], false); err == nil && at.node.kind == Directory {
		at.node.cache, at.node.changed = true, true
		at.node.attach()
		f.caches = append(f.caches, at.node)
	}
}

// isBuild reports whether a directory is a build of Next.js, which may have another name.
func (e *entry) isBuild() bool {
	return e.child("BUILD_ID") != nil && (e.name == ".next" || e.child("routes-manifest.json") != nil)
}

// builds returns the paths of the builds at and below a directory.
func (e *entry) builds(where string, depth int) iter.Seq[string] {
	return func(yield func(string) bool) {
		if e.isBuild() && !yield(where) {
			return
		}
		for _, c := range e.children {
			if c.kind != Directory || c.name == "node_modules" || depth == 0 {
				continue
			}
			for build := range c.builds(path.Join(where, c.name), depth-1) {
				if !yield(build) {
					return
				}
			}
		}
	}
}

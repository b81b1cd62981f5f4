package files

import (
	"fmt"
	"hash"
	"iter"
	"path"
	"slices"
	"strings"
)

// Next.js writes rendered pages and fetched data into the directories server and cache of its
// build, and would prefer them to those of a later build. So the volume keeps these directories for
// one build: each has a record with the build's digest, and another build deletes their content.
// Their shipped files are writable without [Disk.Writable]. The rest of the build is like any
// other directory: a standalone build is the app's working directory, and may get uploads.

// The search for builds has these limits.
const deepestBuild, mostCaches = 10, 48

// imageCache never enters the volume. Visitors could fill it, and its content can be made again.
const imageCache = "images"

// buildPrefix begins the digest in the record of a build's directory.
const buildPrefix = "build:"

// addCaches creates the directories that belong to the mounted builds, and returns their paths. It
// must precede all lookups.
func (o *overlay) addCaches() (paths []string) {
	empty := Image{root: &entry{kind: Directory}}
	for _, layer := range o.tree.root.packed {
		for build := range layer.builds("/", deepestBuild) {
			if len(paths) >= mostCaches {
				break
			}
			paths = append(paths, path.Join(build, "server"), path.Join(build, "cache"), path.Join(build, "cache", imageCache))
		}
	}
	for _, where := range paths {
		o.tree.root.packed = append(o.tree.root.packed, empty.at(where))
	}
	return paths
}

// markCache ties a directory of the volume to its build, and makes any other one temporary, like
// /tmp. A packed file may cover it.
func (o *overlay) markCache(dir string) {
	n := o.tree.root.below(dir)
	if n == nil || n.kind != Directory || slices.Contains(o.caches, n) {
		return
	}
	n.ofBuild = n.name != imageCache && o.tree.place(n.parent).stored != 0
	n.cache, n.changed = !n.ofBuild, true
	n.attach()
	o.caches = append(o.caches, n)
}

// isEmptyCache reports whether a directory is a cache that contains only empty caches.
func (o *overlay) isEmptyCache(dir *node) bool {
	empty := dir.cache || dir.ofBuild
	if empty {
		o.tree.list(dir, 0, func(e Entry) bool {
			empty = o.isEmptyCache(dir.child(e.Name))
			return empty
		})
	}
	return empty
}

// inCacheOfBuild reports whether the volume keeps the files of a directory for one build.
func (o *overlay) inCacheOfBuild(dir *node) bool {
	return slices.ContainsFunc(o.caches, func(c *node) bool { return c.ofBuild && o.tree.contains(c, dir) })
}

// buildDigests returns the field digests.
func (o *overlay) buildDigests() map[*node]string {
	all, ofBuilds := map[*node]string{}, map[*node]string{}
	for _, c := range o.caches {
		if !c.ofBuild {
			continue
		}
		if ofBuilds[c.parent] == "" {
			ofBuilds[c.parent] = o.buildDigest(c.parent)
		}
		all[c] = ofBuilds[c.parent]
	}
	return all
}

func (o *overlay) keyOfCache(dir *node) string {
	name, _ := o.tree.pathOf(dir.parent, dir.name) // the path of a cache is short
	return o.records.keyOf(name)
}

// buildDigest covers the build's code and pages, because a project can give all builds the same id.
func (o *overlay) buildDigest(build *node) string {
	sum := newDigest(Directory)
	for _, layer := range build.packed {
		for _, name := range []string{"BUILD_ID", "server"} {
			if err := o.sumTree(sum, layer.child(name)); err != nil {
				o.hooks.explain("can't read the build, so the pages that it has cached are deleted: %s", err)
			}
		}
	}
	return buildPrefix + textOf(sum)
}

func (o *overlay) sumTree(sum hash.Hash, e *entry) error {
	if e == nil {
		return nil
	}
	fmt.Fprintf(sum, "%q %q %d %d\n", e.name, e.target, e.size, len(e.children))
	for _, c := range e.children {
		if err := o.sumTree(sum, c); err != nil {
			return err
		}
	}
	if e.kind != Regular {
		return nil
	}
	return o.tree.copyPacked(sum, e, e.size)
}

// claimCaches deletes what other builds have cached, and gives the directories to the mounted ones.
// A directory has no valid record meanwhile, so no build sees a part of it after a crash.
func (o *overlay) claimCaches() {
	wanted := map[string]string{}
	for key, r := range o.records.byKey {
		if strings.HasPrefix(r.digest, buildPrefix) {
			wanted[key] = ""
		}
	}
	for dir, digest := range o.digests {
		wanted[o.keyOfCache(dir)] = digest
	}
	for key, digest := range wanted {
		if o.records.byKey[key].digest == digest {
			continue
		}
		end := o.storage.together()
		o.records.set(key, record{digest: buildPrefix})
		end()
		for below := range o.records.byKey {
			if strings.HasPrefix(below, key+"/") {
				o.records.drop(below)
			}
		}
		o.discardCache(key, digest != "")
		if digest == "" {
			o.records.drop(key)
		} else {
			o.records.set(key, record{digest: digest})
		}
	}
}

// discardCache deletes the cache of another build. If no mounted build has that path, the release
// may use it for something else.
func (o *overlay) discardCache(key string, isMounted bool) {
	index := o.storage.index
	dir, shipped := index.dirs[VolumeRoot].below(path.Dir(key)), o.tree.dirs[VolumeRoot].below(key)
	if path.Dir(key) == "." {
		dir = index.dirs[VolumeRoot]
	}
	if dir == nil {
		return
	}
	n := index.find(dir.stored, path.Base(key))
	if n != nil && (isMounted || n.kind == Directory && (shipped == nil || len(shipped.packed) == 0)) {
		index.discard(dir.stored, path.Base(key))
	}
}

func (o *overlay) ownsCache(dir *node) bool {
	return o.records.byKey[o.keyOfCache(dir)].digest == o.digests[dir]
}

// followCaches makes the caches temporary while a newer build on the same disk has them. Otherwise
// each build would serve the pages of the other.
func (o *overlay) followCaches() {
	for dir := range o.digests {
		if dir.cache == o.ownsCache(dir) {
			o.unmount(dir)
			dir.cache = !dir.cache
			o.refresh(dir.parent, dir.name)
		}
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

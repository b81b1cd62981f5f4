package volumes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// pathBytesAtOnce limits a request for shipped files.
const pathBytesAtOnce = 1 << 20

// shipped holds what a release has at some absolute paths.
type shipped map[string]*pb.ShippedFile

// isTemporary reports whether an absolute path is at or below a temporary directory.
func (s shipped) isTemporary(at string) bool {
	return at != "/" && (s[at].GetTemporary() || s.isTemporary(path.Dir(at)))
}

// describe asks a node for the shipped files at some paths, and adds them to known.
func (d *disk) describe(ctx context.Context, known shipped, paths []string) error {
	for len(paths) > 0 && len(d.spec.GetFiles()) > 0 {
		n := 0
		for size := 0; n < len(paths) && size < pathBytesAtOnce; n++ {
			size += len(paths[n])
		}
		req := &pb.DescribeFilesRequest{Files: d.spec.GetFiles(), Volume: d.spec.GetVolume(), Paths: paths[:n]}
		resp, err := rpc.Ask(ctx, d.cluster.Timeout, pb.NewModuleServiceClient(d.cluster.Conn).DescribeFiles, req)
		if err != nil {
			return err
		}
		maps.Copy(known, resp.GetFiles())
		paths = paths[n:]
	}
	return nil
}

// isDirectory reports whether a process sees a directory at a path.
func (d *disk) isDirectory(ctx context.Context, name string) bool {
	if info, err := d.root.Lookup(name, true); err == nil {
		return info.Kind == files.Directory
	}
	known := shipped{}
	_ = d.describe(ctx, known, []string{"/" + name}) // meetShipped reports a failure
	return known["/"+name].GetDirectory()
}

// meetShipped finds the shipped files that a copy replaces, and asks if others hide a part of it.
func (d *disk) meetShipped(ctx context.Context, items []item) error {
	isDirectory := map[string]bool{}
	for _, it := range items {
		at := path.Join("/", it.to)
		isDirectory[at] = it.IsDir()
		if it.isSQLite && d.spec.GetWritableFiles() {
			for _, ending := range journals { // a shipped one belongs to the shipped file
				isDirectory[at+ending] = false
			}
		}
		for dir := path.Dir(at); !isDirectory[dir]; dir = path.Dir(dir) {
			isDirectory[dir] = true
		}
	}
	known, paths := shipped{}, slices.Sorted(maps.Keys(isDirectory))
	switch err := d.describe(ctx, known, paths); {
	case err == nil:
	case d.spec.GetWritableFiles():
		return err
	default:
		d.cluster.Remark("can't tell whether shipped files hide some of the copies from the app: %s", err)
	}
	d.replaces = map[string]string{}
	advise := false
	var hidden []string
	for _, at := range paths {
		switch file := known[at]; {
		case file == nil, file.GetDirectory() && isDirectory[at] && !file.GetTemporary(), files.IsTemporary(at + "/"):
		case file.GetTemporary():
			d.cluster.Remark("the app can't rely on the copy at %s, because that directory belongs to the build", at)
			hidden = append(hidden, at)
		case d.spec.GetWritableFiles() && d.contains(at):
			d.replaces[at] = file.GetDigest()
		default:
			d.cluster.Remark("the app won't see the copy at %s, because a shipped file hides it", at)
			advise, hidden = advise || d.contains(at), append(hidden, at)
		}
	}
	if advise {
		d.cluster.Remark("with `writable-files: true`, the files of the volume win over shipped ones")
	}
	if len(d.replaces) > 0 {
		d.cluster.Remark("these copies take the place of shipped files: %.300s",
			strings.Join(slices.Sorted(maps.Keys(d.replaces)), ", "))
	}
	if len(hidden) == 0 {
		return nil
	}
	what := fmt.Sprintf("copy files that the app may not see (%.300s)", strings.Join(hidden, ", "))
	if d.cluster.Confirm == nil {
		return rpc.Errorf(rpc.InvalidRequest, "this would %s; choose another name, or use `wasmatrix volume put`", what)
	}
	return d.cluster.Confirm(what)
}

// recordReplaced records the shipped files that a copied item and its directories have replaced.
func (d *disk) recordReplaced(name string) error {
	for at := path.Join("/", name); at != "/"; at = path.Dir(at) {
		if digest, ok := d.replaces[at]; ok {
			delete(d.replaces, at)
			if err := d.fs.SetReplaced(at, digest); err != nil {
				return err
			}
		}
	}
	return nil
}

// replacedAt returns the sorted paths of the changed and deleted shipped files at and below a path.
func (d *disk) replacedAt(file string) []string {
	return atOrBelow(file, slices.Sorted(maps.Keys(d.fs.Replaced())))
}

// noteDeleted names the shipped files in a directory that the process has deleted.
func (d *disk) noteDeleted(dir string) {
	deleted := slices.DeleteFunc(d.replacedAt(dir), func(at string) bool {
		if path.Dir(at) != path.Join("/", dir) {
			return true
		}
		_, err := d.root.Lookup(at[1:], false)
		return !errors.Is(err, files.ErrNotExist)
	})
	if len(deleted) > 0 && d.spec.GetWritableFiles() {
		d.cluster.Remark("the process has deleted these shipped files, and `wasmatrix volume rm` brings one back: %.300s",
			strings.Join(deleted, ", "))
	}
}

// Conflict is a path at which a volume and a release disagree.
type Conflict struct {
	Path string
	// Type is what the volume has there: a "file", a "directory", a "link" or a "database". It is
	// empty if the process has deleted the shipped file.
	Type     string
	Database string
	// Outdated says that the release wins, because the volume's file belongs to an earlier build.
	// Dropped says that such a file stays visible, because the build no longer has its path.
	// Without either, the volume hides shipped content that it has not replaced.
	Outdated, Dropped bool
	// New says that the hidden content differs from what the running release ships.
	New bool
}

// Conflicts compares the volume of a process with the shipped files of a spec, which the cluster
// must have. running is the spec that it replaces, or nil. The result is sorted by path.
func Conflicts(ctx context.Context, c Cluster, app string, spec, running *pb.InstanceSpec) ([]Conflict, error) {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	d := &disk{cluster: c, spec: spec, app: app}
	if err := d.mount(ctx, 0); err != nil {
		return nil, err
	}
	known, replaced := shipped{}, d.fs.Replaced()
	kinds, err := d.walkShipped(ctx, known, slices.Collect(maps.Keys(replaced)))
	if err != nil {
		return nil, fmt.Errorf("compare the volume with the shipped files: %w", err)
	}
	found, before := map[string]Conflict{}, shipped{}
	if running.GetWritableFiles() {
		if err := (&disk{cluster: c, spec: running}).describe(ctx, before, slices.Collect(maps.Keys(known))); err != nil {
			return nil, fmt.Errorf("find the files of the running release: %w", err)
		}
	}
	for at, file := range known {
		kind, exists := kinds[at]
		switch {
		case replaced[at] == file.GetDigest(), known.isTemporary(at), file.GetDirectory() && (!exists || kind == files.Directory):
		case exists && d.hasContentOf(at, file), !file.GetDirectory() && d.fs.IsUnchanged(at):
		case file.GetInBuild() && d.catalog.Name(at) == "":
			if exists {
				found[at] = Conflict{Path: at, Outdated: true}
			}
		default:
			one := d.conflictAt(coverOf(at, kinds), kinds)
			one.New = found[one.Path].New || before[at].GetDigest() != file.GetDigest()
			found[one.Path] = one
		}
	}
	for at := range replaced {
		inBuild := slices.ContainsFunc(strings.Split(strings.TrimPrefix(path.Dir(at), spec.GetVolume()), "/"), files.IsBuildName)
		if kind, exists := kinds[at]; exists && kind == files.Regular && inBuild && known[at] == nil && !known.isTemporary(at) {
			found[at] = Conflict{Path: at, Dropped: true}
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b Conflict) int { return strings.Compare(a.Path, b.Path) }), nil
}

// walkShipped adds the shipped files at some paths and at those of the volume to known. It returns
// the kinds of the volume's files. Each request has many paths, because a node opens all mounts for
// it. Between requests, it drops the directories that aren't shipped.
func (d *disk) walkShipped(ctx context.Context, known shipped, paths []string) (map[string]files.Kind, error) {
	kinds := map[string]files.Kind{}
	for dirs := []string{d.spec.GetVolume()}; len(dirs) > 0; paths = nil {
		for size := 0; len(dirs) > 0 && size < pathBytesAtOnce; dirs = dirs[1:] {
			entries, err := d.entries(d.resolve(dirs[0]))
			if err != nil {
				return nil, err
			}
			for _, e := range entries {
				at := path.Join(dirs[0], e.Name)
				paths, kinds[at], size = append(paths, at), e.Kind, size+len(at)
				if e.Kind == files.Directory {
					dirs = append(dirs, at)
				}
			}
		}
		if err := d.describe(ctx, known, paths); err != nil {
			return nil, err
		}
		dirs = slices.DeleteFunc(dirs, func(dir string) bool { return !known[dir].GetDirectory() })
	}
	return kinds, nil
}

// hasContentOf reports whether the volume's file at an absolute path equals a shipped one, as it
// does after the user has copied a change into the project. A file that can't be read differs.
func (d *disk) hasContentOf(at string, file *pb.ShippedFile) bool {
	if d.catalog.Name(at) != "" {
		return false
	}
	own, err := d.root.Open(at[1:], files.How{})
	if err != nil {
		return false
	}
	defer own.Close()
	if uint64(own.Info().Size) != file.GetSizeBytes() {
		return false
	}
	digest, err := files.Digest(&stream{file: own})
	return err == nil && digest == file.GetDigest()
}

// coverOf returns the file or link of the volume that takes the place of a directory above a path,
// or else that path.
func coverOf(name string, kinds map[string]files.Kind) string {
	for dir := path.Dir(name); dir != "/"; dir = path.Dir(dir) {
		if kind, ok := kinds[dir]; ok && kind != files.Directory {
			return dir
		}
	}
	return name
}

func (d *disk) conflictAt(at string, kinds map[string]files.Kind) Conflict {
	one := Conflict{Path: at}
	if kind, ok := kinds[at]; ok {
		one.Type, one.Database = d.typeOf(at, kind)
	}
	return one
}

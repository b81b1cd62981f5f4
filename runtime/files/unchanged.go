package files

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// updater replaces the unchanged copies of shipped files.
//
// A guest copies a shipped file into its volume when it saves the same content again, and when it
// opens a database. Such a copy is not a change. If a release ships other content at its path, the
// updater deletes the copy and its record together, before the guest starts.
type updater struct {
	hooks   *hooks
	tree    *tree
	storage *storage
	records *records
	overlay *overlay
	sqlite  *sqliteFiles

	uncompared map[*node]string // files whose update has failed, with their paths
}

// sideEndings are those of the files that belong to a SQLite file.
var sideEndings = []string{walEnding, shmEnding, journalName}

// dropUnchanged deletes the unchanged copies of files for which the release ships other content.
// It marks the records of the changed ones as kept.
func (u *updater) dropUnchanged() {
	defer u.hooks.waiting()()
	u.uncompared = map[*node]string{}
	for _, key := range slices.Sorted(maps.Keys(u.records.byKey)) {
		_ = u.updateFromRelease(u.records.pathOf(key)) // opening the file tries again
	}
}

// findUpdated returns the result of find, after it has repeated a failed update of that file.
func (u *updater) findUpdated(find func() (location, error)) (location, error) {
	at, err := find()
	name, failed := u.uncompared[at.node]
	if err != nil || !failed {
		return at, err
	}
	delete(u.uncompared, at.node)
	if err := u.hooks.wait(func() error { return u.updateFromRelease(name) }); err != nil {
		return at, err
	}
	return find()
}

// updateFromRelease remembers a file that it can't compare, because that may have old content.
func (u *updater) updateFromRelease(name string) error {
	err := u.compareWithRelease(name)
	if err == nil {
		return nil
	}
	u.hooks.explain("can't update %s from the release: %s", name, err)
	if n := u.tree.placeOf(name).node; n != nil {
		u.uncompared[n] = name
	}
	return ErrIO
}

func (u *updater) compareWithRelease(name string) error {
	at, key := u.tree.placeOf(name), u.records.keyOf(name)
	r, exists := u.records.byKey[key]
	if !exists || at.dir == nil {
		return nil
	}
	isDatabase := at.node != nil && at.node.database != nil
	shipped := at.dir.shippedChild(at.name)
	if shipped == nil || shipped.kind == Directory || !isDatabase && u.overlay.inBuild(shipped, name) {
		return nil
	}
	differs, err := u.differs(shipped, key)
	if log := at.dir.shippedChild(at.name + walEnding); err == nil && !differs && (isDatabase || r.pages != "") {
		differs, err = u.differs(log, key+walEnding)
	}
	if err != nil {
		return err
	}
	if differs {
		if replaced, err := u.replaceIfUnchanged(at, name, r); replaced || err != nil {
			return err
		}
	}
	if differs && !r.kept {
		u.hooks.explain("%s was changed in the volume, so the process doesn't see what its release ships there", name)
	}
	defer u.storage.together()()
	r.kept = differs || r.kept && u.tree.shared.isShared() // a running release may ship other content
	u.records.set(key, r)
	return nil
}

// differs reports whether a shipped file, which may be nil, is not the one that a record names.
func (u *updater) differs(shipped *node, key string) (bool, error) {
	r, exists := u.records.byKey[key]
	if shipped == nil {
		return exists, nil
	}
	digest, err := u.tree.digest(shipped)
	return digest != r.digest, err
}

// replaceIfUnchanged deletes a copy that still has the content of its record, and reports whether
// it has done so. Other components may write to a database meanwhile.
func (u *updater) replaceIfUnchanged(at location, name string, r record) (bool, error) {
	if at.node != nil && at.node.database != nil {
		d := at.node.database
		_, version, err := u.sqlite.catalog.Stat(d.path)
		if err != nil {
			return false, err
		}
		d.unchangedAt = &version
		defer func() { d.unchangedAt = nil }()
	}
	if unchanged, err := u.isUnchanged(at, r); err != nil || !unchanged {
		return false, err
	}
	return true, u.dropCopy(at, name)
}

// IsUnchanged reports whether the file at an absolute path is a copy that gives way to new shipped
// content. The journals of a SQLite file count as that file. A file that can't be read is changed.
func (f *FS) IsUnchanged(name string) bool {
	for _, ending := range sideEndings {
		main, ok := strings.CutSuffix(name, ending)
		if !ok {
			continue
		}
		if isDatabase, err := f.storage.plain(f.tree.placeOf(main).node).isDatabase(); err != nil {
			return false
		} else if isDatabase {
			name = main
			break
		}
	}
	r, exists := f.records.byKey[f.records.keyOf(name)]
	if !exists {
		return false
	}
	unchanged, err := f.updater.isUnchanged(f.tree.placeOf(name), r)
	return err == nil && unchanged
}

func (u *updater) isUnchanged(at location, r record) (bool, error) {
	n := at.node
	switch {
	case r.kept, r.digest == noDigest, n == nil, n.kind == Directory, len(n.packed) > 0:
		return false, nil
	case n.kind == Link:
		digest, err := u.tree.digest(n)
		return digest == r.digest, err
	case n.database != nil:
		sums := newPageSums()
		err := u.sqlite.catalog.Copy(n.database.path, sums)
		return err == nil && sums.match(r), err
	}
	switch isSQLite, err := u.storage.plain(n).isDatabase(); {
	case err != nil:
		return false, err
	case isSQLite:
		sums, err := u.storage.plain(n).sumPages(at.dir.child(at.name + walEnding))
		return err == nil && sums.match(r), err
	}
	digest, err := Digest(io.NewSectionReader(u.storage.plain(n), 0, n.data.size))
	return digest == r.digest, err
}

// dropCopy lets the shipped file show at an absolute path, with its shipped journals.
func (u *updater) dropCopy(at location, name string) error {
	if at.node.open > 0 && at.node.database == nil { // its next write would be lost
		return fmt.Errorf("%w: the running version has it open; deploy once with `count: 1`", ErrBusy)
	}
	endings := []string{""}
	switch isDatabase, err := u.storage.plain(at.node).isDatabase(); {
	case err != nil:
		return err
	case isDatabase:
		endings = append(endings, sideEndings...)
	}
	drop := func() error {
		for _, ending := range endings {
			n := at.dir.child(at.name + ending)
			if n != nil && n.kind != Directory && len(n.packed) == 0 {
				if err := u.overlay.remove(at.dir, at.name+ending, n); err != nil {
					return err
				}
			}
			if at.dir.child(at.name+ending) == nil {
				delete(at.dir.dir.removed, at.name+ending)
				u.records.drop(u.records.keyOf(name + ending))
			}
		}
		return nil
	}
	if at.node.database == nil {
		defer u.storage.together()()
		return drop()
	}
	if err := u.sqlite.move(at.node, nil, drop); err != nil {
		return err
	}
	u.sqlite.occupy(name)
	if !u.storage.plain(at.dir.child(at.name)).isSQLite() {
		return nil
	}
	_, err := u.sqlite.open(name, false) // commands and other components know the database by its name
	return err
}

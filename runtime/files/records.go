package files

import (
	"path"
	"strings"
)

// records holds the records of a volume, and stores each change of them.
type records struct {
	shared *Shared
	volume Volume
	top    string            // the volume's path
	byKey  map[string]record // the same for all file systems with the volume
}

// RecordsDirectory is the number of a directory of a volume to which no path leads. Each record is
// a symbolic link there: its name is the path in the volume, and its target is [record.String].
const RecordsDirectory = 1 << 62

// keyOf returns the name of the record for an absolute path in the volume.
func (rs *records) keyOf(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(name, rs.top), "/")
}

func (rs *records) pathOf(key string) string { return path.Join(rs.top, key) }

func (rs *records) set(key string, r record) {
	if rs.byKey[key].String() == r.String() {
		return
	}
	rs.drop(key)
	r.file = rs.volume.Create(Link, r.String())
	rs.volume.Link(RecordsDirectory, key, r.file)
	rs.byKey[key] = r
	rs.noteChange(key)
}

func (rs *records) drop(key string) {
	if r, ok := rs.byKey[key]; ok {
		rs.volume.Unlink(RecordsDirectory, key)
		rs.volume.Release(r.file)
		delete(rs.byKey, key)
		rs.noteChange(key)
	}
}

func (rs *records) noteChange(key string) {
	if s := rs.shared; s.isShared() {
		s.changes.records = append(s.changes.records, key)
	}
}

// Replaced returns the digests of the shipped files that were changed or deleted, by their
// absolute paths.
func (f *FS) Replaced() map[string]string {
	all := map[string]string{}
	for key, r := range f.records.byKey {
		if !strings.HasPrefix(r.digest, buildPrefix) {
			all[f.records.pathOf(key)] = r.digest
		}
	}
	return all
}

// SetReplaced records which shipped content the volume's file at an absolute path replaces.
func (f *FS) SetReplaced(name, digest string) error {
	if err := f.storage.volume.Room(); err != nil {
		return err
	}
	defer f.storage.together()()
	f.records.set(f.records.keyOf(name), record{digest: digest})
	return nil
}

// ForgetReplaced deletes the record of an absolute path, if there is one.
func (f *FS) ForgetReplaced(name string) { f.records.drop(f.records.keyOf(name)) }

type record struct {
	file   uint64
	digest string
	// pages is the digest of a shipped SQLite file's data, with the commits in its shipped log.
	// It is empty for other files, in builds, and in the records of version 0.7 and of commands.
	pages string
	// kept says that the guest has run with its own file while the release had other content. If the
	// guest then writes the content that the digest names, that is a change, too.
	kept bool
}

// noDigest is in the record of a shipped file that the guest has never seen, because the volume
// had that path first.
const noDigest = "-"

const keptEnding = " kept"

func parseRecord(file uint64, text string) record {
	r := record{file: file}
	text, r.kept = strings.CutSuffix(text, keptEnding)
	r.digest, r.pages, _ = strings.Cut(text, " ")
	return r
}

// String returns the stored form. Version 0.7 takes all of it for the digest. Outside of builds,
// that only makes its deploys print a note.
func (r record) String() string {
	text := strings.TrimSpace(r.digest + " " + r.pages)
	if r.kept {
		text += keptEnding
	}
	return text
}

package volume

import (
	"errors"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// due returns the kinds of changes that include the last one.
func (m mounted) due() string {
	var kinds []string
	unstored := m.volume.Unstored()
	for n, last := range []uint64{unstored.Any, unstored.Finished, unstored.SQLite} {
		if last == m.volume.changed {
			kinds = append(kinds, []string{"any", "finished", "SQLite"}[n])
		}
	}
	return strings.Join(kinds, ", ")
}

func TestEachChangeIsDueForTheRightResponses(t *testing.T) {
	r := newRig(t)
	r.ownSQLite = true
	var m mounted
	var f *files.File
	put := func(text string, at int64) error { _, err := f.Write([]byte(text), at); return err }
	get := func(at int64) error { _, err := f.Read(make([]byte, 100), at); return err }
	add := func() error { _, _, err := f.Append([]byte("entry")); return err }
	closeFile := func() error { f.Close(); return nil }
	for _, c := range []struct {
		name, content string // of the file, which an earlier process has written
		change        func() error
		want          string
	}{
		{"written", "text", func() error { return put("order", 2) }, "any"},
		{"appended", "text", add, "any"},
		{"cut", "text", func() error { return f.SetSize(1) }, "any"},
		{"dated", "text", func() error { return f.SetTimes(1, 1) }, "any"},
		{"protected", "text", func() error { return m.SetMode("data/protected", 0o400) }, "any"},
		{"log", "text", func() error { return errors.Join(add(), closeFile()) }, "any"},
		{"upload", "text", func() error { return errors.Join(put("new", 0), closeFile()) }, "any, finished"},
		{"removed", "text", func() error { return m.Remove("data/removed") }, "any, finished"},
		{"archive", "text" + sqliteStart, func() error { return errors.Join(get(4), put(sqliteStart, 4)) }, "any"},
		{"new", "", func() error { return put(sqliteStart, 0) }, "any, SQLite"},
		{"opened", sqliteStart, func() error { return errors.Join(get(0), put("page", 4096)) }, "any, SQLite"},
		{"encrypted.db", "noise", func() error { return errors.Join(m.Mkdir("data/encrypted.db.lock"), put("x", 9)) }, "any, SQLite"},
		{"a-wal", "frames", func() error { return put("frame", 6) }, "any, SQLite"},
		{"b-journal", "pages", func() error { return f.SetSize(0) }, "any, SQLite"},
		{"c-journal", "pages", func() error { return m.Remove("data/c-journal") }, "any, finished, SQLite"},
	} {
		m = r.mount()
		r.must(write(m.File, "data/"+c.name, 0, []byte(c.content)))
		m.storeBatch()
		m = r.mount()
		var err error
		f, err = m.Open("data/"+c.name, files.How{})
		r.must(err, c.change())
		if got := m.due(); got != c.want {
			t.Errorf("%s: the change is due as %q, want %q", c.name, got, c.want)
		}
		m.storeBatch()
		if got := m.volume.Unstored(); got != (capability.Unstored{}) {
			t.Errorf("%s: responses wait for stored changes: %+v", c.name, got)
		}
	}
}

func TestChangeDuringABatchStaysDue(t *testing.T) {
	r := newRig(t)
	r.ownSQLite = true
	m := r.mount()
	r.must(write(m.File, "data/a-wal", 0, []byte("first")))
	b := m.volume.begin(1)
	r.must(write(m.File, "data/b-wal", 0, []byte("second")))
	m.volume.end(b, 1, m.volume.store(t.Context(), b))
	if got := m.due(); got != "any, finished, SQLite" {
		t.Errorf("the change is due as %q", got)
	}
}

package volume

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// An app's operator can edit the tables. The end of this page overflowed, and the read panicked.
func TestPageAtTheLargestOffsetFailsTheRead(t *testing.T) {
	r := newRig(t)
	run := r.tables()
	r.exec(run, "CREATE TABLE contents (file INTEGER, at TEXT, is_page INTEGER, data BLOB)")
	r.exec(run, "INSERT INTO contents VALUES (2, '09223372036854775807', 1, x'01')")
	if _, err := new(Volume).load(t.Context(), run, &file{number: 2}, 0); err == nil || err.Error() != "file 2 has an invalid page" {
		t.Error(err)
	}
}

func TestLongTargetsAreCharged(t *testing.T) {
	r := newRig(t)
	m := r.start()
	r.must(m.Symlink("a", "data/link"), m.volume.Sync(t.Context()))
	r.exec(r.tables(), "UPDATE files SET target = hex(zeroblob(50000))")
	r.memory = ram.New(16 << 20)
	v := r.mount().volume
	v.Link(files.VolumeRoot, "other", v.Create(files.Regular, ""))
	if held := r.memory.Usage()[""][ram.Volumes]; held < 100_000 {
		t.Errorf("only %d bytes are charged", held)
	}
}

func TestInvalidNamesAreLeftOut(t *testing.T) {
	r := newRig(t)
	m := r.start()
	r.must(write(m.File, "data/bad", 0, nil), write(m.File, "data/good", 0, nil), m.volume.Sync(t.Context()))
	r.exec(r.tables(), "UPDATE names SET name = '../etc' WHERE name = 'bad'")
	r.equal(fmt.Sprint(slices.Sorted(maps.Keys(r.tree(r.mount().File, "data")))), "[data data/good]")
}

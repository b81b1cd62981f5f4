package volume

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

func TestModesLastAndKeepTheTimes(t *testing.T) {
	r := newRig(t)
	m := r.start()
	r.must(m.Mkdir("data/dir"), write(m.File, "data/key", 0, []byte("k")), write(m.File, "data/plain", 0, nil),
		m.Symlink("key", "data/link"), m.Symlink("644", "data/number"), m.SetTimesAt("data/key", true, 7, 7),
		m.volume.Sync(t.Context()))
	r.must(m.SetMode("data/link", files.ModeOf(0)), m.SetMode("data/dir", files.ModeOf(0o1777)), m.volume.Sync(t.Context()))
	m = r.start()
	r.must(m.Mkdir("data/dir/below"), m.volume.Sync(t.Context())) // stores the directory's row again
	m = r.mount()
	for name, want := range map[string]files.Mode{"key": files.ModeOf(0), "dir": files.ModeOf(0o1777), "plain": 0, "number": 0} {
		if info, err := m.Lookup("data/"+name, false); err != nil || info.Mode != want || name == "key" && info.Modified != 7 {
			t.Errorf("%s is %+v with the error %v, want the mode %d", name, info, err, want)
		}
	}
}

func TestSpaceIsThatOfTheQuota(t *testing.T) {
	m := newRig(t).start()
	m.must(write(m.File, "data/file", 3<<20, nil))
	for path, want := range map[string][2]int64{
		"data": {100 << 20, 97 << 20}, "data/file": {100 << 20, 97 << 20}, "tmp": {1 << 30, 1<<30 - m.fs.Used()},
	} {
		if s, err := m.Space(path); err != nil || [2]int64{s.Bytes, s.FreeBytes} != want {
			t.Errorf("%s has %+v with the error %v, want %d", path, s, err, want)
		}
	}
}

// The times differed by a microsecond, which changed the ETags of files.
func TestRestartKeepsTheExactTimes(t *testing.T) {
	r := newRig(t)
	m := r.start()
	r.must(m.MkdirAll("data/a/b"), m.MkdirAll("data/c/d"), m.RemoveDirectory("data/c/d"),
		write(m.File, "data/written", 0, []byte("x")), write(m.File, "data/resized", 9, nil), m.volume.Sync(t.Context()))
	restarted := r.mount()
	for _, name := range []string{"a", "a/b", "c", "written", "resized"} {
		before, err := m.Lookup("data/"+name, false)
		after, missing := restarted.Lookup("data/"+name, false)
		if r.must(err, missing); after.Modified != before.Modified {
			t.Errorf("%s has the time %d, want %d", name, after.Modified, before.Modified)
		}
	}
}

// Apps sort notes and uploads by birthtime, which once was the time of the last change.
func TestTimeOfCreationLastsThroughWritesAndRestarts(t *testing.T) {
	r := newRig(t)
	m := r.start()
	r.must(m.Mkdir("data/dir"), write(m.File, "data/new", 0, []byte("a")), write(m.File, "data/copied", 0, nil),
		m.SetTimesAt("data/copied", true, 7, 7), m.Symlink("@5", "data/link"), m.volume.Sync(t.Context()))
	created := map[string]int64{"copied": 7}
	for _, name := range []string{"new", "dir"} {
		info, err := m.Lookup("data/"+name, false)
		r.must(err)
		created[name] = info.Created
	}
	m = r.start()
	r.must(m.Mkdir("data/dir/a"), write(m.File, "data/new", 1, []byte("b")), write(m.File, "data/copied", 0, []byte("b")),
		m.volume.Sync(t.Context()))
	m = r.mount()
	for name, want := range created {
		if info, err := m.Lookup("data/"+name, false); err != nil || info.Created != want || info.Modified <= want {
			t.Errorf("%s is %+v with the error %v, want it created at %d", name, info, err, want)
		}
	}
	if target, err := m.ReadLink("data/link"); target != "@5" {
		t.Errorf("the link leads to %q, with the error %v", target, err)
	}
}

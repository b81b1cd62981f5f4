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

package replica

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

type fataler interface {
	Helper()
	Fatal(...any)
}

func must(t fataler, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// store writes a record past the log. nil removes it.
func store(t fataler, w *working, path string, r *record) {
	t.Helper()
	s, err := w.find([]byte(path))
	must(t, err)
	var encoded []byte
	if r != nil {
		encoded = appendEntry(nil, []byte(path), *r)
	}
	must(t, w.put(s, encoded))
}

func contentOf(t fataler, f *frozen) (all []byte) {
	t.Helper()
	must(t, f.read(func(content []byte) error {
		all = append(all, content...)
		return nil
	}))
	return all
}

func TestWorkingStoreIsASortedMap(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		w, err := openWorking(dir)
		must(t, err)
		defer func() { must(t, w.file.remove()) }()
		model, views := map[string]record{}, map[*frozen][]byte{}
		paths := rapid.Map(rapid.IntRange(0, 40), func(n int) string { return fmt.Sprint("k", n) })
		sorted := func() []string { return slices.Sorted(maps.Keys(model)) }
		freeze := func(*rapid.T) {
			var want []byte
			for _, p := range sorted() {
				want = appendEntry(want, []byte(p), model[p])
			}
			views[w.freeze()] = want
		}
		put := func(t *rapid.T) {
			for _, p := range rapid.SliceOfN(paths, 1, 8).Draw(t, "paths") {
				size := rapid.SampledFrom([]int{0, 300, 900, pageSize - 23, 3 * pageSize}).Draw(t, "size")
				r := record{Expires: rapid.Int64Range(0, 5).Draw(t, "expires"), Value: bytes.Repeat([]byte{byte(len(model))}, size)}
				store(t, w, p, &r)
				model[p] = r
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"put": put, "freeze": freeze,
			"delete": func(t *rapid.T) {
				for _, p := range rapid.SliceOfN(paths, 1, 8).Draw(t, "paths") {
					store(t, w, p, nil)
					delete(model, p)
				}
			},
			"read": func(t *rapid.T) {
				from := paths.Draw(t, "from")
				s, err := w.get([]byte(from))
				must(t, err)
				if want, stored := model[from]; s.stored != stored || !bytes.Equal(s.Value, want.Value) {
					t.Fatalf("%s: stored %t, with %d bytes", from, s.stored, len(s.Value))
				}
				var got []string
				must(t, w.scan([]byte(from), func(path []byte, expires int64) bool {
					got = append(got, string(path))
					return expires == model[string(path)].Expires
				}))
				if want := slices.DeleteFunc(sorted(), func(p string) bool { return p < from }); !slices.Equal(got, want) {
					t.Fatalf("the paths are %q, want %q", got, want)
				}
			},
			"expire": func(t *rapid.T) {
				now, most := rapid.Int64Range(0, 5).Draw(t, "now"), rapid.IntRange(0, 6).Draw(t, "most")
				want := slices.DeleteFunc(sorted(), func(p string) bool { return !model[p].expired(now) })
				slices.SortStableFunc(want, func(a, b string) int { return cmp.Compare(model[a].Expires, model[b].Expires) })
				got, err := w.expired(now, most)
				must(t, err)
				if fmt.Sprintf("%s", got) != fmt.Sprint(want[:min(most, len(want))]) || w.hasExpired(now) != (len(want) > 0) {
					t.Fatalf("%s have expired, want the first %d of %s", got, most, want)
				}
			},
		})
		freeze(t)
		for view, want := range views {
			if !bytes.Equal(contentOf(t, view), want) {
				t.Fatal("a view differs from the model at its time")
			}
			view.release()
		}
		used := len(w.file.free)
		for _, b := range w.blocks {
			used += len(b.pages)
		}
		if used != int(w.file.pages) {
			t.Fatalf("%d of %d pages are used or free", used, w.file.pages)
		}
	})
}

func TestDeletesFreePages(t *testing.T) {
	f := emptyFSM(t, t.TempDir())
	defer shut(f)
	w := f.store.Load()
	const keys, every = 3000, 30
	for n := range keys {
		store(t, w, fmt.Sprintf("%04d", n), &record{Value: make([]byte, 100)})
	}
	for n := range keys {
		if n%every != 0 {
			store(t, w, fmt.Sprintf("%04d", n), nil)
		}
	}
	if len(w.blocks) > keys/every/8 {
		t.Errorf("%d small keys take %d pages", keys/every, len(w.blocks))
	}
}

// Nodes of all versions send each other snapshots, and compare their digests.
func TestSnapshotsKeepTheirFormat(t *testing.T) {
	const (
		head = "wmkv\x01" + "\x00\x00\x00\x00\x00\x00\x00\x09" + "\x00"
		a    = "\x01\x05\x01p\x01ba" + "\x11\x00\x00\x00\x00\x00\x00\x00\x03" + "\x00\x00\x00\x00\x00\x00\x00\x00" + "x"
		b    = "\x01\x05\x01p\x01bb" + "\x10\x00\x00\x00\x00\x00\x00\x00\x04" + "\x00\x00\x00\x00\x00\x00\x00\x0b"
		end  = "\x00" + "\x00\x00\x00\x00\x00\x00\x00"
	)
	f := emptyFSM(t, t.TempDir())
	defer shut(f)
	for name, given := range map[string]string{
		"sorted": head + a + b + end + "\x02", "unsorted": head + b + a + end + "\x02", "twice": head + a + a + b + end + "\x03",
	} {
		must(t, f.Restore(io.NopCloser(bytes.NewReader([]byte(given)))))
		if got := snapshotOf(t, f); string(got) != head+a+b+end+"\x02"+string(make([]byte, 8)) {
			t.Errorf("%s: the snapshot is %q", name, got)
		}
		if size, digest := f.usage().all(), f.store.Load().digest; size != 259 || digest != 0x33fd2a27156c163c {
			t.Errorf("%s: the store has %d bytes and the digest %#x", name, size, digest)
		}
	}
}

package volume

import (
	"context"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

func TestLateLoadBringsBackNoOldContent(t *testing.T) {
	m := newRig(t).start()
	f, err := m.Open("data/a", files.How{Create: true})
	m.must(err)
	v, tables := m.volume, m.tables()
	v.cfg.Loaders = []Run{tables}
	evict := func() {
		m.must(v.Sync(t.Context()))
		v.mu.Lock()
		defer v.mu.Unlock()
		v.cache.shrink(0)
	}
	for want, change := range map[string]func(){
		"new":          func() { m.must(write(m.File, "data/a", 0, []byte("new"))) },
		"\x00\x00\x00": func() { m.must(f.SetSize(0), f.SetSize(3)) },
	} {
		m.must(write(m.File, "data/a", 0, []byte("old")))
		evict()
		done := make(chan error, 1)
		if !f.Load(0, 3, func(err error) { done <- err }) {
			t.Fatal("the file is cached")
		}
		v.bring(t.Context(), func(ctx context.Context, s capability.Statement) (capability.Result, error) {
			defer evict()
			defer change()
			return tables(ctx, s)
		}, <-v.loads.queue)
		got := make([]byte, 3)
		_, err := f.Read(got, 0)
		if m.must(<-done, err); string(got) != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestLaggingCopyServesOnlyTheFilesThatItHas(t *testing.T) {
	m := newRig(t).start()
	v, current, asked := m.volume, m.tables(), 0
	m.must(write(m.File, "data/same", 0, []byte("old")), write(m.File, "data/changed", 0, []byte("old")), v.Sync(t.Context()))
	lagging := Snapshot(t.Context(), m.tables())
	m.must(v.cfg.Writer.Check(t.Context(), lagging, 0)) // the first query fixes the moment
	m.must(write(m.File, "data/changed", 0, []byte("new")), v.Sync(t.Context()))
	v.mu.Lock()
	v.cache.shrink(0)
	v.mu.Unlock()
	follower := func(ctx context.Context, s capability.Statement) (capability.Result, error) {
		if s.MayLag {
			return lagging(ctx, s)
		}
		asked++
		return current(ctx, s)
	}
	v.cfg.Loaders = []Run{follower}
	for wantAsked, file := range []struct{ name, want string }{{"data/same", "old"}, {"data/changed", "new"}} {
		f, err := m.Open(file.name, files.How{})
		if m.must(err); !f.Load(0, 3, func(error) {}) {
			t.Fatal("the file is cached")
		}
		v.bring(t.Context(), follower, <-v.loads.queue)
		got := make([]byte, 3)
		_, err = f.Read(got, 0)
		if m.must(err); string(got) != file.want || asked != wantAsked {
			t.Errorf("%s has %q after %d questions to the leader", file.name, got, asked)
		}
	}
}

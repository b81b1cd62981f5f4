package pages

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestViewsOfABranchKeepTheirMoment(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		type moment struct {
			view    *BranchView
			content []byte
		}
		check := func(r Reader, want []byte) {
			got, err := io.ReadAll(io.NewSectionReader(NewChanges(r, ""), 0, r.Size()))
			if err != nil || !bytes.Equal(got, want) {
				t.Fatalf("read other %d bytes than the %d that were committed: %v", len(got), len(want), err)
			}
		}
		original := bytes.Repeat([]byte("base"), rapid.IntRange(0, 5000).Draw(t, "size"))
		base, now := NewChanges(nil, dir), slices.Clone(original)
		_, _ = base.WriteAt(original, 0) // it stays in memory
		b := NewBranch(base, dir)
		defer b.Close()
		var open []moment
		t.Repeat(map[string]func(*rapid.T){
			"commit": func(t *rapid.T) {
				view := b.View()
				c := NewChanges(view, dir)
				defer c.Close()
				at := rapid.IntRange(0, len(now)).Draw(t, "at")
				part := bytes.Repeat([]byte{rapid.Byte().Draw(t, "byte")}, rapid.IntRange(0, 3*BlockSize).Draw(t, "length"))
				_, _ = c.WriteAt(part, int64(at))
				now = slices.Concat(now[:at], part, now[min(len(now), at+len(part)):])
				if rapid.Bool().Draw(t, "cut") {
					now = now[:rapid.IntRange(0, len(now)).Draw(t, "size")]
					c.Truncate(int64(len(now)))
				}
				view.Close()
				if err := b.Apply(c, false, func(int64) error { return nil }); err != nil {
					t.Fatal(err)
				}
			},
			"open": func(*rapid.T) { open = append(open, moment{b.View(), now}) },
			"close": func(t *rapid.T) {
				if len(open) > 0 {
					n := rapid.IntRange(0, len(open)-1).Draw(t, "view")
					open[n].view.Close()
					open = slices.Delete(open, n, n+1)
				}
			},
			"": func(*rapid.T) {
				check(base, original)
				for _, m := range open {
					check(m.view, m.content)
				}
			},
		})
	})
}

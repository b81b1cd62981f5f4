package backup

import (
	"context"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/backup/store"
)

// listing is a store that only lists, with the paths in a text.
type listing struct {
	store.Store

	paths string
}

func (l listing) List(_ context.Context, dir, after string) iter.Seq2[store.Object, error] {
	return func(yield func(store.Object, error) bool) {
		for _, path := range slices.Sorted(strings.FieldsSeq(l.paths)) {
			if name, ok := strings.CutPrefix(path, dir+"/"); ok && name > after && !yield(store.Object{Name: name}, nil) {
				return
			}
		}
	}
}

func FuzzChainsHaveNoHoles(f *testing.F) {
	f.Add(`base/000000000001-1.000001.end-2-0-1-0-0-0-0-1 log/000000000002-3.000001 log/000000000002-3.000002.end-4-1-1-0-0-0-0-3
		log/000000000003-5.000001.end-6-3-1-0-0-0-0-5 base/000000000003-5.000002.end-7-3-1-0-0-0-0-5 log/notes.txt`, int64(8))
	f.Fuzz(func(t *testing.T, paths string, at int64) {
		c, err := openCatalog(t.Context(), listing{paths: paths})
		if err != nil {
			t.Fatal(err)
		}
		found, _ := c.find(t.Context(), at)
		for n, e := range found {
			if !e.sound || (n == 0) != (e.dir == baseDir) || n > 0 && e.parentID() != found[n-1].id {
				t.Fatalf("entry %d of the chain is %s", n, e.path())
			}
		}
	})
}

//go:build !portable

//test:norace

package runtime

import (
	"slices"
	"testing"
)

// The kernel has two ways to find written pages, and older ones have only the second.
//
//test:native
func TestWrittenPagesAreFound(t *testing.T) {
	const pages = 1000
	memory, err := reserve(pages * uint64(osPage))
	if err != nil {
		t.Fatal(err)
	}
	defer release(memory)
	for n := range 500 { // the rest stays zero
		memory[n*osPage] = byte(n)
	}
	i, err := newImage(memory)
	if err != nil {
		t.Fatal(err)
	}
	defer i.close()
	if err := i.load(memory); err != nil {
		t.Fatal(err)
	}
	changed := []int{0, 7, 8, 499, 500, 700, pages - 1}
	for _, n := range changed {
		memory[n*osPage+1] = 1
	}
	_ = memory[20*osPage] // reading changes nothing
	pagemap, err := openPagemap()
	if err != nil {
		t.Fatal(err)
	}
	for name, find := range map[string]func(int, []byte, func(from, to int) (bool, error)) error{"scan": scan, "read": readPagemap} {
		var found []int
		err := find(pagemap, memory, func(from, to int) (bool, error) {
			for ; from < to; from += osPage {
				found = append(found, from/osPage)
			}
			return true, nil
		})
		if err != nil || !slices.Equal(found, changed) {
			t.Errorf("%s: found %v, %v, want %v", name, found, err, changed)
		}
	}
	if kept, err := i.restore(memory); err != nil || kept != uint64(len(changed)*osPage) {
		t.Errorf("restored %d bytes, %v", kept, err)
	}
	for n := range pages {
		want := byte(n)
		if n >= 500 {
			want = 0
		}
		if memory[n*osPage] != want || memory[n*osPage+1] != 0 {
			t.Fatalf("page %d is not restored", n)
		}
	}
}

package files

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// A loop that rewrote each file with a rename met it again at the end of the directory, forever.
func TestListingEndsAndMeetsEachLastingNameOnce(t *testing.T) {
	const count = 40
	shipped := map[string]string{}
	for n := range count / 2 {
		shipped[fmt.Sprint("d/", n)] = ""
	}
	image := pack(t, shipped)
	rapid.Check(t, func(rt *rapid.T) {
		g := newGuest(t, 16*mib, Mount{Path: "/", Image: image})
		lasting := map[string]bool{}
		for n := range count {
			lasting[fmt.Sprint(n)] = true
			if n >= count/2 {
				g.write(fmt.Sprint("d/", n), "")
			}
		}
		dir := g.open("d", How{Directory: true})
		defer dir.Close()
		listing, visits := dir.Listing(), map[string]int{}
		for step, from := 0, uint64(0); ; step++ {
			var met Entry
			g.want(listing.List(from, func(e Entry) bool { met = e; return false }), nil)
			if met.Name == "" {
				break
			}
			from = met.Next
			visits[met.Name]++
			if info, err := dir.Lookup(met.Name, false); err != nil || info.Inode != met.Inode || visits[met.Name] > 1 {
				rt.Fatalf("visit %d of %+v finds %+v and %v", visits[met.Name], met, info, err)
			}
			g.write(fmt.Sprint("d/new", step), "")
			for _, n := range rapid.SliceOfN(rapid.IntRange(0, count-1), 0, 4).Draw(rt, "changed") {
				name := fmt.Sprint(n)
				if rapid.Bool().Draw(rt, "is replaced") {
					g.write("d/next", "")
					g.want(dir.Rename("next", dir, name), nil)
				} else if dir.Remove(name) == nil {
					delete(lasting, name)
				}
			}
		}
		for name := range lasting {
			if visits[name] == 0 {
				rt.Fatalf("the listing has missed %s", name)
			}
		}
	})
}

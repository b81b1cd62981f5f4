package output

import (
	"fmt"
	"io"
	"slices"
)

// ShortestID is the minimum length of a shortened id. It covers the timestamp of a UUIDv7.
const ShortestID = len("01930000-0000")

// ShortestHash is the minimum length of a shortened hash, enough to be unique in practice.
const ShortestHash = len("sha256:") + 12

// IDs prints the ids of all items, one per line. On a terminal they have at least shortest
// characters.
func IDs[T any](w io.Writer, items []T, id func(T) string, shortest int) error {
	ids := make([]string, 0, len(items))
	for _, item := range items {
		ids = append(ids, id(item))
	}
	for _, id := range ShortIDs(w, ids, shortest) {
		if _, err := fmt.Fprintln(w, Clean(id)); err != nil {
			return err
		}
	}
	return nil
}

// ShortIDs shortens ids for a terminal, as far as they remain distinct. In a pipe they stay
// complete: a script may use them later, when more instances exist.
func ShortIDs(w io.Writer, ids []string, shortest int) []string {
	if ScreenOf(w).Width == 0 {
		return ids
	}
	width := PrefixWidth(ids, shortest)
	short := make([]string, 0, len(ids))
	for _, id := range ids {
		short = append(short, id[:min(width, len(id))])
	}
	return short
}

// PrefixWidth returns how many leading characters distinguish the ids, but at least shortest. Ids
// created together share their timestamp, so it may take more.
func PrefixWidth(ids []string, shortest int) int {
	width := shortest
	ids = slices.Clone(ids)
	slices.Sort(ids)
	for n := 1; n < len(ids); n++ {
		a, b := ids[n-1], ids[n]
		if a == b {
			continue
		}
		same := 0
		for same < len(a) && a[same] == b[same] { // ids are sorted, so b is longer or differs
			same++
		}
		width = max(width, same+1)
	}
	if slices.ContainsFunc(ids, func(id string) bool { return len(id) > width && id[width-1] == '-' }) {
		width++ // don't end with a dash
	}
	return width
}

package overlay

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestListsMergeChangesAcrossPages(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		key, short := rapid.StringMatching("[ab]{1,4}"), rapid.StringMatching("[ab]{0,1}")
		prefix, after, limit := short.Draw(t, "prefix"), short.Draw(t, "after"), rapid.IntRange(1, 3).Draw(t, "limit")
		page := func(exist map[string]bool, after string) ([]string, bool, error) {
			all := slices.DeleteFunc(slices.Sorted(maps.Keys(exist)), func(key string) bool {
				return !exist[key] || key <= after || !strings.HasPrefix(key, prefix)
			})
			return all[:min(len(all), limit)], len(all) > limit, nil
		}
		below := rapid.MapOfN(key, rapid.Just(true), 8, 20).Draw(t, "real keys")
		own, merged := &changes[bool]{}, maps.Clone(below)
		for key, exists := range rapid.MapOfN(key, rapid.SampledFrom([]bool{false, false, true}), 8, 25).Draw(t, "changes") {
			merged[key] = exists
			for _, bucket := range []string{"bucket", "other"} {
				own.treeLocked().Set(change[bool]{name{"kv", bucket, key}, exists || bucket == "other"})
			}
		}
		got, more, err := list(own, listing[bool, string]{
			after: name{"kv", "bucket", after}, prefix: prefix, limit: limit,
			below:  func(after string) ([]string, bool, error) { return page(below, after) },
			keyOf:  func(key string) string { return key },
			itemOf: func(key string, exists bool) (string, bool) { return key, exists },
		})
		if want, wantMore, _ := page(merged, after); !slices.Equal(got, want) || more != wantMore || err != nil {
			t.Fatalf("got %q and %t, want %q and %t: %v", got, more, want, wantMore, err)
		}
	})
}

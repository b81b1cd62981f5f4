package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// turns is how often each version gets the same load. The speed of a shared machine changes within
// seconds, so the turns are short, and only neighbors are compared.
const turns = 9

// sqlAgainst compares the time of statements with that of another version of wasmatrix.
func sqlAgainst(b *bench) {
	if b.against == "" {
		b.Logf("  skipped: name the binary of another version with -against")
		return
	}
	ours, own := withTable(b), b.product
	b.product = rig.NewProduct(b.against)
	defer func() { b.product = own }()
	theirs := withTable(b)
	keys := fmt.Sprint(itemRows)
	near := func(c *rig.Cluster) []string { leader, _ := databaseLeader(b, c); return on(leader) }
	far := func(c *rig.Cluster) []string { _, other := databaseLeader(b, c); return on(other) }
	p50 := func(where func(*rig.Cluster) []string, args ...string) func(*rig.Cluster) time.Duration {
		return func(c *rig.Cluster) time.Duration { return query(b, c, "sql", where(c), args...)[0].p50 }
	}
	for _, load := range []struct {
		what string
		took func(*rig.Cluster) time.Duration
	}{
		{"100,000 rows in one transaction, 500 per statement", p50(far, "bulk", keys, "500")},
		{"select by key, guest on the leader's node", p50(near, "select", "1", keys)},
		{"select by key, guest on another node", p50(far, "select", "1", keys)},
		{"insert, guest on the leader's node", p50(near, "insert", "1")},
		{"insert, guest on another node", p50(far, "insert", "1")},
		{"insert, 64 guests", func(c *rig.Cluster) time.Duration {
			calls := 0
			for _, one := range query(b, c, "sql", []string{"--count", fmt.Sprint(manyWriters)}, "insert", "2") {
				calls += one.calls
			}
			return 2 * time.Second / time.Duration(calls)
		}},
	} {
		var ratios []float64
		for turn := range turns {
			took := map[*rig.Cluster]time.Duration{}
			order := []*rig.Cluster{ours, theirs}
			if turn%2 == 1 {
				slices.Reverse(order)
			}
			for _, c := range order {
				took[c] = load.took(c)
			}
			ratios = append(ratios, float64(took[ours])/float64(took[theirs]))
		}
		slices.Sort(ratios)
		b.Logf("  %s: from %.2f to %.2f times", load.what, ratios[0], ratios[turns-1])
		report(b, load.what+": time compared to the other version, median", ratios[turns/2], 1.1, "times")
	}
}

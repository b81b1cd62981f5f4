package controlplane

import (
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

// TestNothingRunsTwiceWhateverHappensToTheLeader simulates a node that renews its lease and runs an
// instance while it believes that the lease is valid. Leaders come and go, and start the instance
// elsewhere as soon as they may. Every step can take any time.
func TestNothingRunsTwiceWhateverHappensToTheLeader(t *testing.T) {
	const node = "n1"
	rapid.Check(t, func(r *rapid.T) {
		synctest.Test(t, func(*testing.T) {
			pass := func(what string) {
				time.Sleep(time.Duration(rapid.IntRange(0, 6000).Draw(r, what)) * time.Millisecond)
			}
			elect := func() *leases {
				heard := &recovery{answered: map[string]struct{}{node: {}}}
				return &leases{term: &term{began: time.Now()}, recovery: heard, granted: map[grant]time.Time{}}
			}
			leader, lost := elect(), false
			var until time.Time // until when the node believes that its lease is valid
			happens := func(what string) {
				switch rapid.SampledFrom([]string{"nothing", "another leader", "the node is declared lost"}).Draw(r, what) {
				case "another leader":
					leader = elect()
				case "the node is declared lost":
					lost = true
				}
				ended := leader.endsBy(func(grant) bool { return lost })
				if now := time.Now(); lost && !now.Before(ended) && now.Before(until.Add(contactMargin)) {
					r.Fatalf("it is started elsewhere %s before it has certainly ended here", until.Add(contactMargin).Sub(now))
				}
			}
			for range rapid.IntRange(1, 12).Draw(r, "asks") {
				sent := time.Now()
				pass("duration of the request")
				asked := leader
				if asked.grant(grant{nodeID: node}, func() bool { return !lost }) &&
					asked == leader { // this check proves that it is still the leader
					happens("while the answer is on its way")
					pass("duration of the answer")
					if rapid.Bool().Draw(r, "the answer arrives") && sent.Add(contactFor).After(until) {
						until = sent.Add(contactFor)
					}
				}
				happens("before the next request")
				pass("until the next request")
				happens("after a while")
			}
		})
	})
}

//go:build all

package e2e

import "testing"

// TestOnQuietMachine runs tests that a busy machine would disturb, because they assert timing or
// that there is no election. They mostly wait, so they can run in parallel.
//
//test:alone
func TestOnQuietMachine(t *testing.T) {
	for name, test := range map[string]func(*testing.T){
		"LeaderWhoseDiskHangsIsReplaced":                      leaderWhoseDiskHangsIsReplaced,
		"SlowLinksAndOneWayCutsCauseNoElectionAndNoDuplicate": slowLinksAndOneWayCutsCauseNoElectionAndNoDuplicate,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

package placement

import (
	"slices"
	"testing"
	"time"
)

func TestInstanceWaitsAfterLossesInARow(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		down, alive int
		ago         time.Duration
		waits       bool
	}{
		{down: 1, alive: 1},
		{down: 2, alive: 100, ago: 59 * time.Second, waits: true},
		{down: 2, alive: 3, ago: time.Minute},
		{down: 2, alive: 2, ago: time.Hour, waits: true},
		{down: 3, alive: 100, ago: time.Hour, waits: true},
	} {
		if err := CheckLosses(slices.Repeat([]Loss{{"n", now.Add(-c.ago)}}, c.down), c.alive, now); (err != nil) != c.waits {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

package placement

import (
	"slices"
	"testing"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestInstanceWaitsAfterLossesInARow(t *testing.T) {
	now, b := time.Now(), []string{"b"}
	for _, c := range []struct {
		down, alive int
		spare       []string
		ago         time.Duration
		to          string // empty if it waits
	}{
		{down: 1, alive: 1, to: "a"},
		{down: 1, alive: 3, spare: b, to: "a"},
		{down: 2, alive: 100, ago: 59 * time.Second},
		{down: 2, alive: 3, spare: b, to: "b"},
		{down: 2, alive: 3, ago: time.Minute, to: "a"},
		{down: 2, alive: 3, spare: b, ago: time.Minute, to: "a"},
		{down: 2, alive: 2, spare: b, ago: time.Hour},
		{down: 3, alive: 100, spare: b, ago: time.Hour},
	} {
		only, err := CheckLosses(slices.Repeat([]Loss{{"n", now.Add(-c.ago)}}, c.down), c.alive, c.spare, now)
		if (err != nil) != (c.to == "") {
			t.Errorf("%+v: %v", c, err)
		}
		if err != nil {
			continue
		}
		chosen, err := Place(OnlySpare([]Candidate{{NodeID: "a"}, {NodeID: "b"}}, only), &pb.InstanceSpec{}, 1)
		if err != nil || chosen[0].ID != c.to {
			t.Errorf("%+v: it moves to %v, %v", c, chosen, err)
		}
	}
}

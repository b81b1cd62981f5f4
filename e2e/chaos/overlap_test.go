package chaos

import (
	"reflect"
	"testing"
	"time"
)

func TestOverlappingFaultsNeverDestroyTwoCopiesOfAGroup(t *testing.T) {
	shape := Shape{Nodes: 3, Rounds: 100, Strike: 8 * time.Second, Faults: Outages, Harms: DiskHarms}
	for seed := range uint64(20) {
		plan, seen := Plan(seed, shape), map[Harm]bool{}
		if !reflect.DeepEqual(plan, Plan(seed, shape)) {
			t.Fatalf("seed %d has two plans", seed)
		}
		for _, r := range plan {
			a, b := r.Faults[0], r.Faults[1]
			if len(r.Faults) != 2 || b.At < a.At || b.At >= a.At+a.Lasts {
				t.Errorf("seed %d: %v don't overlap", seed, r.Faults)
			}
			for _, group := range []string{"metadata", "keys", "databases"} {
				destroys := func(f Fault) bool { return f.Kind == Wipe || f.Target.group() == group }
				if destroys(a) && destroys(b) {
					t.Errorf("seed %d: %v both destroy the %s", seed, r.Faults, group)
				}
			}
			seen[Harm{a.Kind, a.Target, a.Running}], seen[Harm{b.Kind, b.Target, b.Running}] = true, true
		}
		for _, h := range DiskHarms {
			if !seen[h] {
				t.Errorf("seed %d has no round with %v", seed, h)
			}
		}
	}
}

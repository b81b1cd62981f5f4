package raftcopy

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

// Damage that was found twice was healed by a snapshot. The second report then made the node
// give up its good copy.
func TestSnapshotSettlesAllEarlierReportsOfDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := leading(t)
		s.Read = func(context.Context, damage.Pace) error { return nil }
		s.Suspect(damage.Errorf("log", "it has no intact entry 47"))
		if !s.rewrite(t.Context()) {
			t.Fatal("the snapshot has not removed the damage")
		}
		if len(s.suspected) > 0 {
			t.Errorf("the seat still suspects that %v", <-s.suspected)
		}
	})
}

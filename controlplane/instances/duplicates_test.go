package instances

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
)

// During a drain, the old copy of a worker was sometimes stopped as a duplicate before its move
// could stop it. That interrupted its job after five seconds.
func TestCopyThatAMoveWillStopIsNoDuplicate(t *testing.T) {
	r, old := servesShop(t), rig.Instance("i", "n1", 1, 1, rig.Running)
	r.s.Ledger.Heard(old, rig.Instance("i", "n2", 2, 1, rig.Running))
	ripe, _, _ := r.s.Ledger.Duplicates()
	if sure := r.Mover.SureDuplicates(ripe); len(sure) != 1 {
		t.Fatalf("without a move, %v would be stopped", sure)
	}
	r.Mover.leaving.Store(copyIDOf(old), nil)
	if sure := r.Mover.SureDuplicates(ripe); len(ripe) != 1 || len(sure) > 0 {
		t.Fatalf("of %d duplicates, %v would be stopped", len(ripe), sure)
	}
}

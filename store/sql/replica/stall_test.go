package replica

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// A write that fails is repeated until it works. The node once took itself for the leader for as
// long as that lasted, and its guests waited.
func TestLeaderWithABadDiskSendsItsGuestsToTheNextOne(t *testing.T) {
	c := founded(t, 3)
	c.do("app", "CREATE TABLE t (v)")
	old := c.leader()
	term := old.LeadsIn()
	var repaired atomic.Bool
	before := atomicfile.Simulator.Swap(new(func(f *os.File) (bool, error) {
		return strings.HasPrefix(f.Name(), old.dir) && !repaired.Load(), syscall.EROFS
	}))
	defer atomicfile.Simulator.Store(before)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, name := range []string{"app", "other"} {
		if _, err := old.connect(t, name).try(ctx, "CREATE TABLE IF NOT EXISTS u (v)"); !errors.Is(err, ErrAgain) {
			t.Fatalf("a write to %s on the bad disk returns %v", name, err)
		}
	}
	if _, self := old.Leader(); self || old.Ready(ctx) == nil {
		t.Errorf("the node leads: %t; its readiness: %v", self, old.Ready(ctx))
	}

	repaired.Store(true) // before the others have elected a leader
	c.do("app", "INSERT INTO t VALUES (1)")
	c.converged("app")
	if old.LeadsIn() == term {
		t.Error("the node continues a leadership whose end it has announced")
	}
}

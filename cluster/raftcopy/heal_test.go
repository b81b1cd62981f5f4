package raftcopy

import (
	"context"
	"errors"
	"os"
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

func TestVerifyWritesALostMarkAgainOrFails(t *testing.T) {
	g := guardIn(t, t.TempDir())
	s := g.newSeat(Parts{Read: func(context.Context, damage.Pace) error { return nil }})
	must(t, errors.Join(g.Founded(s.Founding, "log", nil), os.Remove(g.cfg.MarkPath), os.Mkdir(g.cfg.MarkPath, 0o700)))
	if s.Verify(t.Context(), damage.Now) == nil {
		t.Error("a copy whose mark can't be read is verified")
	}
	must(t, errors.Join(os.Remove(g.cfg.MarkPath), s.Verify(t.Context(), damage.Now)))
	if m, err := readMark(g.cfg.MarkPath); err != nil || m.Index != 1 {
		t.Errorf("the mark is %+v, %v", m, err)
	}
}

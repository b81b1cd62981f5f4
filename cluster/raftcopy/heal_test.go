package raftcopy

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

// A founder's disk failed again while it got a new copy. Its log had only the first configuration,
// so the node told its operator that there is no other voter, and advised a recovery.
func TestDamageIsLostOnlyWithoutOtherVoters(t *testing.T) {
	for voters, want := range map[string]damage.State{"n1": damage.Lost, "n1 n2 n3": damage.Found} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := leading(t)
			s.guard.cfg.AskTimeout = time.Second
			must(t, s.guard.change(s.Founding, func(m *Mark) { m.Abstains, m.Voters = true, strings.Fields(voters) }))
			cause := damage.Errorf("log", "it has no intact entry 1")
			s.Suspect(cause)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			s.mend(ctx, cause)
			if got := s.guard.Damage.Open(); len(got) != 1 || got[0].State != want {
				t.Errorf("with the voters %s, the damage is %+v", voters, got)
			}
		})
	}
}

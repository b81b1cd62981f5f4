package raftcopy

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// wait lets time pass, in which the owners of the seats look after them.
func (g *hosts) wait(d time.Duration) {
	for began := time.Now(); time.Since(began) < d; time.Sleep(100 * time.Millisecond) {
		for _, h := range g.all {
			h.seat.KeepPace()
			if h.seat.Leads() {
				h.led.Store(h.seat.Raft.CurrentTerm())
			}
		}
	}
}

// wantNoWinOf holds some elections, which a host must not win.
func (g *hosts) wantNoWinOf(sick *host) {
	g.t.Helper()
	term := g.leader().seat.Raft.CurrentTerm()
	for range 10 {
		leader := g.leader()
		leader.seat.transport.Abandon(leader.seat.Raft.CurrentTerm())
		g.wait(15 * time.Second)
	}
	if sick.led.Load() > term {
		g.t.Error("the sick node has led again")
	}
}

func TestVotersReplaceASickLeaderWithoutItsHelp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startHosts(t, 3)
		defer g.stop()
		sick := g.leader()
		for _, h := range g.all {
			if h != sick {
				h.bars.Store(&sick.id)
			}
		}
		g.wait(10 * time.Second)
		if sick.seat.Leads() {
			t.Fatal("its heartbeats keep it in office")
		}
		next := g.leader()
		term := next.seat.Raft.CurrentTerm()
		g.wait(time.Minute)
		must(t, next.seat.Raft.Barrier(0).Error())
		g.wait(time.Second)
		if next == sick || next.seat.Raft.CurrentTerm() != term || !sick.has(next.seat.Raft.LastIndex()) {
			t.Fatalf("%s leads since term %d, and the sick %s is at entry %d", next.id, term, sick.id, sick.seat.Raft.LastIndex())
		}
		g.wantNoWinOf(sick)
	})
}

func TestSickLeaderGetsTimeToHandOverAndThenStepsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startHosts(t, 3)
		defer g.stop()
		sick := g.leader()
		sick.bars.Store(&sick.id)
		g.wait(handOverWithin - 200*time.Millisecond)
		if !sick.seat.Leads() {
			t.Error("it has stepped down at once")
		}
		g.wait(10 * time.Second)
		if g.leader() == sick {
			t.Fatal("it still leads")
		}
		g.wantNoWinOf(sick)
	})
}

func TestSickLeaderIsBetterThanNone(t *testing.T) {
	for _, count := range []int{2, 3} {
		synctest.Test(t, func(t *testing.T) {
			g := startHosts(t, count)
			defer g.stop()
			sick := g.leader()
			term := sick.seat.Raft.CurrentTerm()
			if count == 3 { // the other voter can't be elected, because it lacks an entry
				gone := g.all[slices.IndexFunc(g.all, func(h *host) bool { return h != sick })]
				gone.stop()
				g.all = slices.DeleteFunc(g.all, func(h *host) bool { return h == gone })
			}
			for _, h := range g.all {
				h.bars.Store(&sick.id)
			}
			sick.seat.Raft.Barrier(0)
			time.Sleep(electWithin + 15*time.Second)
			if leader := g.leader(); count == 2 && leader.seat.Raft.CurrentTerm() != term {
				t.Errorf("of %d voters, %s leads in a new term", count, leader.id)
			}
		})
	}
}

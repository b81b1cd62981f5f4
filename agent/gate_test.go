package agent

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Four instances of a script that looped while it loaded delayed other apps by 30 seconds.
func TestOneAppCannotTakeAllTurnsOfAGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGate(2, 1, time.Minute, nil)
		ctx, stop := context.WithCancel(t.Context())
		var entered atomic.Int32
		finish := make(chan struct{})
		start := func(name string) {
			if leave, err := g.enter(ctx, name); err == nil {
				entered.Add(1)
				<-finish
				leave()
			}
		}
		want := func(count int32, when string) {
			t.Helper()
			if synctest.Wait(); entered.Load() != count {
				t.Errorf("%d guests have entered %s; want %d", entered.Load(), when, count)
			}
		}
		for range 4 {
			go start("slow")
		}
		want(1, "of one app")
		go start("other")
		want(2, "with another app")
		go start("third")
		want(2, "while the gate is full")
		finish <- struct{}{}
		want(3, "after one has left")

		stop()
		close(finish)
		if synctest.Wait(); len(g.owners) != 0 || len(g.turns) != 0 {
			t.Errorf("the gate keeps %d owners and %d turns", len(g.owners), len(g.turns))
		}
	})
}

package runtime

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// computeTogether lets guests compute for four seconds, and returns the sum of their CPU time for
// each group.
func computeTogether(t *testing.T, s *turns, groups ...[]*work) (sums []time.Duration) {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), 4*time.Second)
	defer stop()
	var run sync.WaitGroup
	for _, group := range groups {
		for _, w := range group {
			run.Go(func() {
				defer w.end()
				for err := w.begin(ctx); err == nil && ctx.Err() == nil; err = w.giveWay(ctx, w.turn.cpu.read()) {
					time.Sleep(quantum)
				}
			})
		}
	}
	run.Wait()
	allSlotsFree(t, s, s.slots)
	for _, group := range groups {
		var sum time.Duration
		for _, w := range group {
			sum += w.turn.cpu.read()
		}
		sums = append(sums, sum)
	}
	return sums
}

func newFamilyOf(s *turns, guests int, spec Spec) (all []*work) {
	f, e := &family{pace: sharedPace{origin: time.Now()}}, &Engine{turns: s}
	for n := range guests {
		i := &Instance{work: e.newWork(&Module{}, spec), memory: &allocator{}}
		if n == 0 {
			f.admit(i, nil)
		} else {
			f.admit(i, &child{})
		}
		all = append(all, i.work)
	}
	return all
}

func TestChildrenDivideTheShareOfTheirProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTurns(1)
		sums := computeTogether(t, s, newFamilyOf(s, 5, Spec{}), newFamilyOf(s, 1, Spec{}))
		if (sums[0] - sums[1]).Abs() > 100*time.Millisecond {
			t.Errorf("a process with four children got %s, and another one %s", sums[0], sums[1])
		}
	})
}

func TestChildrenStayWithinTheHardLimitOfTheirProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTurns(2)
		got := computeTogether(t, s, newFamilyOf(s, 5, Spec{Share: 250, Cap: true}))[0]
		if (got - time.Second).Abs() > 50*time.Millisecond {
			t.Errorf("with a quarter of a core, they computed for %s of four seconds", got)
		}
	})
}

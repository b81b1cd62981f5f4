package sqlite

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// compute runs a statement that calls pass after each step, until ctx ends. It counts the steps.
func compute(ctx context.Context, app string, b *Budget, step time.Duration, steps *atomic.Int64) {
	c := computing{budget: b}
	if err := c.begin(ctx, app, time.Hour); err != nil {
		return
	}
	defer c.end()
	for ; ctx.Err() == nil; c.pass() {
		time.Sleep(step)
		steps.Add(1)
	}
}

func TestSlowStatementsOfDatabasesShareTheCores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cores := NewCores(2)
		crowded, single := NewBudget(cores), NewBudget(cores)
		ctx, stop := context.WithCancel(t.Context())
		var (
			work            sync.WaitGroup
			ofCrowd, ofLone atomic.Int64
		)
		for range 100 {
			work.Go(func() { compute(ctx, "a", crowded, time.Millisecond, &ofCrowd) })
		}
		work.Go(func() { compute(ctx, "a", single, time.Millisecond, &ofLone) })
		time.Sleep(time.Second) // all have had their first slice
		ofCrowd.Store(0)
		ofLone.Store(0)
		time.Sleep(time.Second)
		if crowd, lone := ofCrowd.Load(), ofLone.Load(); crowd+lone < 1990 || crowd+lone > 2010 || lone < 450 {
			t.Errorf("in a second on two cores, 100 statements computed for %d ms, and one of another database for %d ms", crowd, lone)
		}
		quick := computing{budget: crowded}
		if err := quick.begin(ctx, "a", 0); err != nil {
			t.Errorf("a new statement had to wait: %v", err)
		}
		quick.end()
		stop()
		work.Wait()
		if held := cores.turns.Held() + cores.appPlaces.Held() + len(crowded.places) + len(crowded.next); held > 0 {
			t.Errorf("%d slots weren't given back", held)
		}
	})
}

func TestStatementsThatCannotBePausedLoseTheirCores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cores := NewCores(1)
		stuck := computing{budget: NewBudget(cores)}
		if err := stuck.begin(t.Context(), "a", 0); err != nil {
			t.Fatal(err)
		}
		defer stuck.end()
		time.Sleep(slice)
		stuck.pass()
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		var steps atomic.Int64
		if compute(ctx, "a", stuck.budget, time.Millisecond, &steps); steps.Load() < 980 {
			t.Errorf("another statement computed for %d ms of a second", steps.Load())
		}
	})
}

// Each database had a turn of its own, so an app with thirty objects got thirty turns.
func TestManyDatabasesOfAnAppGetOneShare(t *testing.T) {
	for step, most := range map[time.Duration]int{time.Millisecond: 2, time.Minute: leastPlaces + 2*placesPerCore} {
		synctest.Test(t, func(t *testing.T) {
			cores := NewCores(2)
			var (
				work           sync.WaitGroup
				ofMany, ofLone atomic.Int64
			)
			defer work.Wait()
			ctx, stop := context.WithTimeout(t.Context(), 2*time.Second)
			defer stop()
			for range 30 {
				work.Go(func() { compute(ctx, "many", NewBudget(cores), step, &ofMany) })
			}
			time.Sleep(time.Second)
			if synctest.Wait(); cores.appPlaces.Held() != most {
				t.Errorf("with steps of %s, %d statements compute at once, want %d", step, cores.appPlaces.Held(), most)
			}
			if compute(ctx, "lone", NewBudget(cores), time.Millisecond, &ofLone); ofLone.Load() < 450 {
				t.Errorf("beside steps of %s, another app computed for %d ms of a second", step, ofLone.Load())
			}
		})
	}
}

package runtime

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// spinInSQL runs a statement that yields after each step, until ctx ends.
func spinInSQL(ctx context.Context, t *turn, step time.Duration) {
	s := statementTurn{&work{turn: t}}
	if s.begin(ctx) != nil {
		return
	}
	defer t.leave()
	for t.beginCall(); ctx.Err() == nil; s.Yield(ctx) {
		s.Start()
		time.Sleep(step)
		s.Stop()
	}
}

func TestStatementsOfObjectsComputeWithinTheShareOfTheirApp(t *testing.T) {
	for step, want := range map[time.Duration]time.Duration{
		4 * quantum: time.Second / 2,
		time.Minute: time.Second, // they can't be paused, and lose their slots
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newTurns(1)
			s.yield = func() {}
			ctx, stop := context.WithTimeout(t.Context(), 2*time.Second)
			defer stop()
			var objects sync.WaitGroup
			for range 30 {
				object := s.turn(0)
				object.owner = "tree"
				objects.Go(func() { spinInSQL(ctx, object, step) })
			}
			time.Sleep(time.Second)
			other := s.turn(0)
			if spinInSQL(ctx, other, quantum); (other.cpu.read() - want).Abs() > want/5 {
				t.Errorf("beside steps of %s, another app computed for %s of a second, want %s", step, other.cpu.read(), want)
			}
			objects.Wait()
			s.watch.Wait()
			allSlotsFree(t, s, 1)
		})
	}
}

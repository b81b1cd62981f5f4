package runtime

import (
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
)

func TestCrowdOfOneAppDoesNotHoldUpAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTurns(2)
		ctx, stop := context.WithCancel(t.Context())
		request := func(owner string, d time.Duration) {
			turn := s.turn(0)
			if turn.owner = owner; turn.enter(ctx) == nil {
				_ = compute(ctx, turn, d) // it fails at the end of the test
				turn.leave()
			}
		}
		var clients sync.WaitGroup
		for range 200 {
			clients.Go(func() {
				for ctx.Err() == nil {
					request("busy", time.Millisecond)
				}
			})
		}
		for _, needs := range []time.Duration{time.Millisecond, 50 * time.Millisecond} {
			time.Sleep(300 * time.Millisecond)
			began := time.Now()
			if request("calm", needs); time.Since(began) > 3*needs {
				t.Errorf("a request of %s has taken %s", needs, time.Since(began))
			}
		}
		stop()
		clients.Wait()
		if s.watch.Wait(); len(s.crowds) > 0 {
			t.Errorf("these crowds are left: %v", s.crowds)
		}
	})
}

// On a busy host, a script of 3 kB ran out of time, and its app stayed down.
func TestLoadLimitCountsWhatAScriptComputesOrSleeps(t *testing.T) {
	const limit = 3 * time.Second
	for pause, want := range map[time.Duration]time.Duration{longSlice: limit, 4 * longSlice: 4 * limit, time.Hour: limit} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := WithLoadLimit(t.Context(), limit, io.EOF)
			defer cancel()
			w, began := &work{}, time.Now()
			for w.countLoading(ctx); retry.Pause(ctx, pause); {
				w.preempt(pause)
			}
			if took := time.Since(began); (took-want).Abs() > limit/10 || !errors.Is(context.Cause(ctx), io.EOF) {
				t.Errorf("with a slice every %s, it ends after %s: %v", pause, took, context.Cause(ctx))
			}
		})
	}
}

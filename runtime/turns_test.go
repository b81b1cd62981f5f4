package runtime

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// compute simulates a metered guest that computes for some time and yields after each quantum.
func compute(ctx context.Context, turn *turn, d time.Duration) error {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(quantum)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := turn.pass(ctx); err != nil {
			return err
		}
	}
	return nil
}

// allSlotsFree fails the test unless all slots are free and no guest is waiting.
func allSlotsFree(t *testing.T, s *turns, slots int) {
	t.Helper()
	s.watch.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.free != slots || len(s.holders) != 0 || len(s.waiting) != 0 || s.waits.Load() != 0 {
		t.Errorf("%d of %d slots are free, %d are held, %d guests wait", s.free, slots, len(s.holders), len(s.waiting))
	}
}

func TestBusyGuestsGetEqualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slots, guests = 3, 10
		s := newTurns(slots)
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		var all []*turn
		var run sync.WaitGroup
		for range guests {
			turn := s.turn(0)
			all = append(all, turn)
			run.Go(func() {
				if turn.enter(ctx) == nil {
					_ = compute(ctx, turn, time.Hour) // until ctx is canceled
				}
				turn.leave()
			})
		}
		run.Wait()
		for _, turn := range all {
			if even := time.Second * slots / guests; turn.used < even-3*lead || turn.used > even+3*lead {
				t.Errorf("a guest has computed for %s, want about %s", turn.used, even)
			}
		}
		allSlotsFree(t, s, slots)
	})
}

// A guest that has rested goes first, but gets no extra time for its rest.
func TestRestedGuestGoesFirstWithoutExtraTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTurns(1)
		ctx, stop := context.WithCancel(t.Context())
		var run sync.WaitGroup
		for range 5 {
			turn := s.turn(0)
			run.Go(func() {
				if turn.enter(ctx) == nil {
					_ = compute(ctx, turn, time.Hour)
				}
				turn.leave()
			})
		}
		time.Sleep(time.Second)
		late := s.turn(0)
		for range 10 {
			asked := time.Now()
			if err := late.enter(ctx); err != nil {
				t.Fatal(err)
			}
			if waited := time.Since(asked); waited > lead+quantum {
				t.Errorf("it waited %s for a slot", waited)
			}
			time.Sleep(quantum) // computes
			late.leave()
			time.Sleep(100 * time.Millisecond) // rests
		}
		if err := late.enter(ctx); err != nil {
			t.Fatal(err)
		}
		for alone := time.Duration(0); ; alone += quantum {
			time.Sleep(quantum)
			asked := time.Now()
			if err := late.pass(ctx); err != nil {
				t.Fatal(err)
			}
			if time.Since(asked) > 0 {
				break // it had to wait
			}
			if alone > 4*lead {
				t.Fatalf("it has computed for %s without a break, while five others wait", alone)
			}
		}
		late.leave()
		stop()
		run.Wait()
		allSlotsFree(t, s, 1)
	})
}

// Each HTTP request is a new guest. However many arrive, those that have begun continue.
func TestNewGuestsDontStarveOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const others, work = 7, 300 * time.Microsecond
		s := newTurns(1)
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		part := func(turn *turn) {
			if turn.enter(ctx) == nil {
				time.Sleep(work) // computes
				turn.leave()
			}
		}
		var run sync.WaitGroup
		for range others {
			run.Go(func() {
				for ctx.Err() == nil {
					part(s.turn(0))
				}
			})
		}
		long := s.turn(0)
		for ctx.Err() == nil {
			part(long)
		}
		run.Wait()
		if even := time.Second / (others + 1); long.cpu.read() < even*3/4 {
			t.Errorf("it has computed for %s, want about %s", long.cpu.read(), even)
		}
		allSlotsFree(t, s, 1)
	})
}

// The operating system may suspend a guest's thread. The guest doesn't pay for that with its turn.
func TestSuspendedGuestContinuesSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTurns(1)
		ctx, stop := context.WithCancel(t.Context())
		var run sync.WaitGroup
		for range 5 {
			run.Go(func() {
				for turn := s.turn(0); ctx.Err() == nil; turn = s.turn(0) {
					if turn.enter(ctx) == nil {
						_ = compute(ctx, turn, lead)
						turn.leave()
					}
				}
			})
		}
		suspended := s.turn(0)
		if err := suspended.enter(ctx); err != nil {
			t.Fatal(err)
		}
		time.Sleep(mostSuspended)
		asked := time.Now()
		for range 2 {
			if err := suspended.pass(ctx); err != nil {
				t.Fatal(err)
			}
			time.Sleep(quantum)
		}
		if waited := time.Since(asked); waited > 5*lead {
			t.Errorf("it continued after %s", waited)
		}
		suspended.leave()
		stop()
		run.Wait()
		allSlotsFree(t, s, 1)
	})
}

// A hostile guest can compute for long without a call of pass. It must not pass for suspended.
func TestLongSlicesGainLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const others, total = 3, 20 * time.Second
		s := newTurns(1)
		ctx, stop := context.WithTimeout(t.Context(), total)
		defer stop()
		var run sync.WaitGroup
		for range others {
			turn := s.turn(0)
			run.Go(func() {
				if turn.enter(ctx) == nil {
					_ = compute(ctx, turn, time.Hour)
				}
				turn.leave()
			})
		}
		hostile := s.turn(0)
		for err := hostile.enter(ctx); err == nil && ctx.Err() == nil; err = hostile.pass(ctx) {
			time.Sleep(20 * time.Millisecond) // computes
		}
		hostile.leave()
		run.Wait()
		if got, even := hostile.cpu.read(), total/(others+1); got > even+mostSuspended {
			t.Errorf("it has computed for %s, want about %s", got, even)
		}
		allSlotsFree(t, s, 1)
	})
}

func TestSlotOfBlockedGuestGoesToAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTurns(1)
		ctx := t.Context()
		caller, other := s.turn(0), s.turn(0)
		if err := caller.enter(ctx); err != nil {
			t.Fatal(err)
		}
		caller.beginCall()
		if err := caller.endCall(ctx); err != nil { // no other guest is waiting
			t.Fatal(err)
		}
		caller.beginCall()
		asked := time.Now()
		if err := other.enter(ctx); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(asked); waited == 0 || waited > 3*retakeEvery {
			t.Errorf("the other guest got the slot after %s", waited)
		}
		back := make(chan error)
		go func() { back <- caller.endCall(ctx) }()
		synctest.Wait()
		select {
		case err := <-back:
			t.Errorf("both guests have the only slot (%v)", err)
		default:
		}
		other.leave()
		if err := <-back; err != nil {
			t.Error(err)
		}
		caller.leave()
		allSlotsFree(t, s, 1)
	})
}

func TestGuestKeepsSlotDuringQuickCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTurns(1)
		caller, other := s.turn(0), s.turn(0)
		if err := caller.enter(t.Context()); err != nil {
			t.Fatal(err)
		}
		ctx, give := context.WithCancel(t.Context())
		gave := make(chan error)
		go func() { gave <- other.enter(ctx) }()
		for range 1000 {
			caller.beginCall()
			time.Sleep(retakeEvery / 10)
			if err := caller.endCall(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if caller.calls.Load() != 2000 {
			t.Errorf("%d starts and ends of calls, want 2000", caller.calls.Load())
		}
		give()
		if err := <-gave; err == nil {
			t.Error("the other guest got the slot")
		}
		caller.leave()
		allSlotsFree(t, s, 1)
	})
}

// Whatever guests do, no slot is lost or used twice.
func TestNoSlotIsLostOrUsedTwice(t *testing.T) {
	for seed := range uint64(100) {
		synctest.Test(t, func(t *testing.T) {
			const slots, guests = 2, 7
			s := newTurns(slots)
			var run sync.WaitGroup
			for n := range uint64(guests) {
				run.Go(func() {
					random := rand.New(rand.NewPCG(seed, n))
					for range 5 {
						ctx, stop := context.WithTimeout(t.Context(), time.Duration(random.IntN(20))*time.Millisecond)
						playLife(ctx, s, random)
						stop()
					}
				})
			}
			watched := make(chan struct{})
			go func() {
				defer close(watched)
				for range 2000 {
					s.mu.Lock()
					if held := len(s.holders); held+s.free != slots {
						t.Errorf("seed %d: %d slots are held and %d are free", seed, held, s.free)
					}
					s.mu.Unlock()
					time.Sleep(50 * time.Microsecond)
				}
			}()
			run.Wait()
			<-watched
			allSlotsFree(t, s, slots)
		})
	}
}

// playLife simulates a guest that computes, makes calls and rests at random until ctx is canceled.
func playLife(ctx context.Context, s *turns, random *rand.Rand) {
	turn := s.turn(0)
	if turn.enter(ctx) != nil {
		return
	}
	defer turn.leave()
	for {
		d := time.Duration(random.IntN(3000)) * time.Microsecond
		switch random.IntN(3) {
		case 0:
			if compute(ctx, turn, d) != nil {
				return
			}
		case 1:
			turn.beginCall()
			time.Sleep(d)
			if turn.endCall(ctx) != nil {
				return
			}
		case 2:
			turn.leave()
			time.Sleep(d)
			if turn.enter(ctx) != nil {
				return
			}
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// A guest that is stopped while it sleeps has no slot to give up, and its sleep is not CPU time.
// Otherwise other guests would have to wait as long as it slept.
func TestSleepOfAStoppedGuestIsNotCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTurns(1)
		sleeper := s.turn(0)
		if err := sleeper.enter(t.Context()); err != nil {
			t.Fatal(err)
		}
		sleeper.leave()
		time.Sleep(time.Hour)
		sleeper.leave() // its run has ended
		if sleeper.used > time.Second || s.floor > time.Second {
			t.Errorf("it has used %s, and others start at %s", sleeper.used, s.floor)
		}
		allSlotsFree(t, s, 1)
	})
}

// A guest that has computed alone doesn't have to wait for that when others arrive.
func TestComputingAloneHasNoCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTurns(1)
		ctx, stop := context.WithCancel(t.Context())
		var run sync.WaitGroup
		first := s.turn(0)
		start := func(turn *turn) {
			run.Go(func() {
				if turn.enter(ctx) == nil {
					_ = compute(ctx, turn, time.Hour)
				}
				turn.leave()
			})
		}
		start(first)
		time.Sleep(time.Second)
		before := first.cpu.read()
		for range 3 {
			start(s.turn(0))
		}
		time.Sleep(time.Second)
		if got := first.cpu.read() - before; got < 250*time.Millisecond-3*lead || got > 250*time.Millisecond+3*lead {
			t.Errorf("with three other guests, it got %s of a second", got)
		}
		stop()
		run.Wait()
		allSlotsFree(t, s, 1)
	})
}

func TestGuestsGetTheirShares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTurns(2)
		ctx, stop := context.WithTimeout(t.Context(), 4*time.Second)
		defer stop()
		var run sync.WaitGroup
		var all []*turn
		for _, share := range []int{100, 100, 300, 300, 0, 50, 50} { // 1000 in total, for 8 s of CPU time
			turn := s.turn(share)
			all = append(all, turn)
			run.Go(func() {
				if turn.enter(ctx) == nil {
					_ = compute(ctx, turn, time.Hour)
				}
				turn.leave()
			})
		}
		run.Wait()
		for _, turn := range all {
			if want := time.Duration(turn.share) * 8 * time.Millisecond; turn.cpu.read() < want-3*lead || turn.cpu.read() > want+3*lead {
				t.Errorf("share %d got %s, want %s", turn.share, turn.cpu.read(), want)
			}
		}
		allSlotsFree(t, s, 2)
	})
}

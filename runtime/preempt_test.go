package runtime

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tetratelabs/wazero/experimental/wazerotest"
)

func TestOnlyGoroutinesThatKeepComputingArePreempted(t *testing.T) {
	const current, due, goroutine, guard, refills = 8, 16, 64, 64 + 16, 205
	for _, c := range []struct {
		name               string
		between            time.Duration // two refills
		waitsEvery         int           // refills
		polls, preemptions int
	}{
		{"it often waits", quantum, 5, 10, 0},
		{"it never waits", quantum, refills + 1, 10, 10},
		{"refills are rare", time.Second, refills + 1, refills / 2, refills / 2},
	} {
		memory := wazerotest.NewFixedMemory(wazerotest.PageSize)
		memory.WriteUint32Le(current, goroutine)
		preempt, polls, preemptions := preemptGo(memory, current, due), 0, 0
		for n := 1; n <= refills; n++ {
			preempt(time.Duration(n) * c.between)
			limit, _ := memory.ReadUint64Le(guard)
			if limit != 0 {
				preemptions++
			}
			if limit != 0 || n%c.waitsEvery == 0 { // the scheduler runs
				polls += int(memory.Bytes[due])
				clear(memory.Bytes[due:])
			}
		}
		if polls != c.polls || preemptions != c.preemptions {
			t.Errorf("%s: %d polls and %d preemptions, want %d and %d", c.name, polls, preemptions, c.polls, c.preemptions)
		}
	}
}

func TestProcessYieldsLessOftenWhileItServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const quanta, perYield = 100, int(scheduleEvery / quantum)
		s := newTurns(1)
		turn := s.turn(0)
		if err := turn.enter(t.Context()); err != nil {
			t.Fatal(err)
		}
		defer turn.leave()
		count := func(each func()) (yields int) {
			s.yield = func() { yields++ }
			for range quanta {
				each()
				time.Sleep(quantum)
				if err := turn.pass(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			return yields
		}
		if got, want := count(turn.serve), quanta/perYield; got != want {
			t.Errorf("%d yields while it serves, want %d", got, want)
		}
		if got, want := count(func() {}), quanta-perYield+1; got != want {
			t.Errorf("%d yields while it only computes, want %d", got, want)
		}
	})
}

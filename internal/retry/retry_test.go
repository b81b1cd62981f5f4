package retry

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoffGrowsToItsLimitAndBeginsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		b, began := Backoff{First: time.Second, Most: 5 * time.Second}, time.Now()
		var ends []float64
		for b.Wait(ctx) {
			if ends = append(ends, time.Since(began).Seconds()); len(ends) == 4 {
				b.Reset()
			}
		}
		if !slices.Equal(ends, []float64{1, 3, 7, 12, 13, 15, 19}) || b.Delay(math.MaxInt) != b.Most {
			t.Errorf("the waits end after %v seconds", ends)
		}
	})
}

func TestWatchLooksUntilItIsStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		looks := 0
		stop := Watch(func() { looks++ })
		Pause(t.Context(), 1100*time.Millisecond)
		stop()
		if Pause(t.Context(), time.Hour); looks != 4 {
			t.Errorf("%d looks", looks)
		}
	})
}

func TestOnlyAGateRefusesAnAttempt(t *testing.T) {
	replaced := errors.New("another copy runs")
	gated := WithGate(t.Context(), func(context.Context) error { return replaced })
	if without, with := Pass(t.Context()), Pass(gated); without != nil || !errors.Is(with, replaced) {
		t.Errorf("got %v without a gate, and %v with one", without, with)
	}
}

package native

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A guest once could leave an encoder running, whose memory and time then counted for nobody.
func TestGuestEndsAfterItsEncoderAndPaysForIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		turn := &countingTurn{}
		run := &Run{Guest: turn}
		var ended atomic.Bool
		_, err := run.Beside(func(w *Worker) (any, error) {
			return nil, w.Unbroken(func(context.Context) {
				cancel()
				time.Sleep(time.Second)
				ended.Store(true)
			})
		})(ctx)
		if !errors.Is(err, context.Canceled) || !ended.Load() || turn.charged < time.Second {
			t.Errorf("got %v; ended: %t, charged: %s", err, ended.Load(), turn.charged)
		}
	})
}

func TestWorkerSharesTheLimitWithWhatTheRunHolds(t *testing.T) {
	run := &Run{Guest: &countingTurn{}, MemoryLimit: 100}
	if err := run.Hold(30); err != nil {
		t.Fatal(err)
	}
	_, err := run.Beside(func(w *Worker) (any, error) {
		if err := w.Take(70); err != nil {
			t.Error(err)
		}
		return nil, w.Take(1)
	})(t.Context())
	if e, ok := errors.AsType[*Error](err); !ok || e.Name != "RangeError" {
		t.Errorf("got %v", err)
	}
}

type countingTurn struct {
	Guest

	charged time.Duration
}

type sideOf struct{ *countingTurn }

func (c *countingTurn) SideTurn() SideTurn     { return sideOf{c} }
func (sideOf) Yield(ctx context.Context) error { return ctx.Err() }
func (s sideOf) Charge(d time.Duration)        { s.charged += d }
func (sideOf) Rest()                           {}

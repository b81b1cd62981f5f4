package stall

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestTransferEndsOnlyWithoutProgress(t *testing.T) {
	for name, c := range map[string]struct {
		work  func(context.Context)
		lasts time.Duration
	}{
		"nothing": {func(context.Context) {}, 8 * time.Second},
		"reports": {func(ctx context.Context) {
			for range 100 {
				time.Sleep(7 * time.Second)
				Progress(ctx)
			}
		}, 708 * time.Second},
		"a count": {func(ctx context.Context) {
			began := time.Now()
			Follow(ctx, func() uint64 { return uint64(min(time.Since(began), time.Minute)) })
		}, 68 * time.Second},
		"only others": {func(ctx context.Context) {
			change(ctx, func(w *Watch) { w.busy = func() bool { return true } })
		}, 96 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := Do(t.Context(), 8*time.Second, func(ctx context.Context) error {
				c.work(ctx)
				<-ctx.Done()
				return ctx.Err()
			})
			if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took < c.lasts || took > c.lasts+time.Second {
				t.Errorf("%s: after %s: %v", name, took, err)
			}
		})
	}
}

func TestPausesBetweenStepsDontCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, w := NewWatch(t.Context(), time.Minute)
		defer w.Cancel()
		for range 3 {
			if err := w.Wait(func() error { time.Sleep(50 * time.Second); return ctx.Err() }); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Hour)
		}
	})
}

func TestReadWaitsWhileALongWriteAdvances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		conn, began := &Conn{Conn: here, Patience: 8 * time.Second}, time.Now()
		go func() { _, _ = conn.Write(make([]byte, 20*writeStep)) }()
		go func() {
			for range 10 {
				time.Sleep(6 * time.Second)
				_, _ = io.CopyN(io.Discard, there, writeStep)
			}
		}()
		_, err := conn.Read(make([]byte, 1))
		if took := time.Since(began); !errors.Is(err, os.ErrDeadlineExceeded) || took < 68*time.Second || took > 69*time.Second {
			t.Errorf("after %s: %v", took, err)
		}
	})
}

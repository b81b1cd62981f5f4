package node

import (
	"context"
	"runtime/metrics"
	"testing"
	"time"
)

func TestGarbageCollectorRunsLessOftenUnderLoad(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- tuneGarbage(ctx, func() uint64 { return 64 << 20 }) }()
	percent := func() uint64 {
		now := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(now)
		return now[0].Value.Uint64()
	}
	var garbage []byte
	for until := time.Now().Add(10 * time.Second); percent() == usualGC; garbage = make([]byte, 1<<20) {
		if time.Now().After(until) {
			t.Fatalf("GOGC is still %d", usualGC)
		}
	}
	_ = garbage
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if now := percent(); now != usualGC {
		t.Errorf("GOGC is %d in the end, want %d", now, usualGC)
	}
}

func TestGCPercent(t *testing.T) {
	for _, c := range []struct {
		now   int
		live  uint64
		since time.Duration
		want  int
	}{
		{100, 8 << 20, time.Millisecond, 800},
		{100, 0, 0, 6400},
		{800, 8 << 20, time.Second, 800},
		{800, 32 << 20, time.Second, 200}, // or else it could use much more memory now
		{100, 8 << 20, time.Second, 100},
		{800, 8 << 20, time.Minute, 100},
		{100, 1 << 30, time.Millisecond, 100},
	} {
		if got := gcPercent(c.now, 64<<20, c.live, c.since); got != c.want {
			t.Errorf("gcPercent(%d, %d, %s) = %d, want %d", c.now, c.live, c.since, got, c.want)
		}
	}
}

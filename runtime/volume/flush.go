package volume

import (
	"context"
	"sync"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/stall"
)

// Flush is like [Volume.Sync], for a process that has ended. It gives up when it has stored nothing
// for [StoreWithin], so a thin link loses no changes. Meanwhile, it sends heartbeats for
// [Writer.Reserve] on another connection.
func (v *Volume) Flush(ctx context.Context, run Run) error {
	var beating sync.WaitGroup
	defer beating.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	beating.Go(func() {
		for retry.Pause(ctx, StoreWithin/6) { // the next one makes up for a failure
			if v.writing.TryLock() { // the leader rolls a slow transaction back for a waiting writer
				_, _ = run.rows(ctx, "UPDATE writer SET open = open + 1 WHERE number = ?1 AND open", int(v.cfg.Writer))
				v.writing.Unlock()
			}
		}
	})
	return stall.Do(ctx, StoreWithin, func(ctx context.Context) error {
		stall.Follow(ctx, v.steps.Load)
		return v.Sync(ctx)
	})
}

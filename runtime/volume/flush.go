package volume

import (
	"context"

	"github.com/wasmatrix/wasmatrix/internal/stall"
)

// Flush is like [Volume.Sync], for a process that has ended. It gives up when it has stored nothing
// for [StoreWithin], so a thin link loses no changes.
func (v *Volume) Flush(ctx context.Context) error {
	return stall.Do(ctx, StoreWithin, func(ctx context.Context) error {
		stall.Follow(ctx, v.steps.Load)
		return v.Sync(ctx)
	})
}

package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
)

const (
	// neighborsFor is how long after a small commit large ones expect another one.
	neighborsFor = time.Second
	// longestRest keeps one slow step from costing as much again.
	longestRest = 20 * time.Millisecond
)

// pace makes large transactions leave half of the log and the disk to small ones, while there are
// any.
type pace struct{ small atomic.Int64 }

func (p *pace) noteSmall() { p.small.Store(time.Now().UnixNano()) }

func (p *pace) hasNeighbors() bool {
	return time.Since(time.Unix(0, p.small.Load())).Abs() < neighborsFor
}

// resting returns a function that waits for as long as the work since its last call has taken.
func (p *pace) resting() func() {
	began := time.Now()
	return func() {
		if p.hasNeighbors() {
			retry.Pause(context.Background(), min(time.Since(began), longestRest))
		}
		began = time.Now()
	}
}

package wake

import (
	"context"
	"iter"
	"time"
)

// Up leaves a token for a loop, in a channel with room for one. It never waits, so the calls that
// arrive while the loop is busy count as one.
func Up(loop chan<- struct{}) {
	select {
	case loop <- struct{}{}:
	default:
	}
}

// Every yields at once, and then at an interval until ctx ends.
func Every(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		for tick := time.Tick(interval); yield(time.Now()); {
			select {
			case <-tick:
			case <-ctx.Done():
				return
			}
		}
	}
}

// Closed reports whether a channel that never has values is closed.
func Closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

package damage

import (
	"context"
	"time"
)

// Pace is how many bytes per second a search for damage may read.
type Pace int64

const (
	// Now is the pace of a search that somebody waits for. It has no limit.
	Now Pace = 0
	// Background is the pace of the regular search. It reads 28 GiB in an hour.
	Background Pace = 8 << 20
)

// Read accounts for n bytes that were read, and waits as long as the pace requires. It returns an
// error if ctx has ended. Each call may cost a timer, so n should be about a megabyte.
func (p Pace) Read(ctx context.Context, n int) error {
	if p == Now {
		return ctx.Err()
	}
	select {
	case <-time.After(time.Duration(float64(n) / float64(p) * float64(time.Second))):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

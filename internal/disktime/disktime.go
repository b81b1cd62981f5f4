package disktime

import (
	"errors"
	"sync"
	"syscall"
	"time"
)

// Totals describes all operations since the process has started.
type Totals struct {
	// Seconds is the sum of their durations, and Squares the sum of the squares of those.
	Seconds, Squares float64
	// Errors counts those that the disk has failed.
	Errors uint64
	// Oldest is the age of the oldest operation in flight.
	Oldest time.Duration
}

// Typical returns the duration of the operations that have ended since earlier totals, or false if
// none has. Each one counts with the time that it took, so many fast ones don't hide the slow ones
// that callers spend their time in.
func (t Totals) Typical(since Totals) (time.Duration, bool) {
	if t.Seconds <= since.Seconds {
		return 0, false
	}
	return time.Duration((t.Squares - since.Squares) / (t.Seconds - since.Seconds) * float64(time.Second)), true
}

var meter struct {
	mu     sync.Mutex // guards the fields below
	totals Totals
	began  []time.Time // of the operations in flight; zero in free places
	free   []Op
}

// Op is an operation in flight.
type Op int

// Begin starts to time an operation. The caller must call [Op.End].
func Begin() Op {
	now := time.Now()
	meter.mu.Lock()
	defer meter.mu.Unlock()
	last := len(meter.free) - 1
	if last < 0 {
		meter.began = append(meter.began, now)
		return Op(len(meter.began) - 1)
	}
	op := meter.free[last]
	meter.free, meter.began[op] = meter.free[:last], now
	return op
}

// End records an operation with its result.
func (op Op) End(err error) {
	failed := err != nil && (errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EROFS))
	meter.mu.Lock()
	defer meter.mu.Unlock()
	took := time.Since(meter.began[op]).Seconds()
	meter.began[op], meter.free = time.Time{}, append(meter.free, op)
	meter.totals.Seconds += took
	meter.totals.Squares += took * took
	if failed {
		meter.totals.Errors++
	}
}

// Timed calls the ReadAt or WriteAt method of a file, and records that operation.
func Timed(transfer func([]byte, int64) (int, error), data []byte, at int64) (int, error) {
	op := Begin()
	n, err := transfer(data, at)
	op.End(err)
	return n, err
}

// Read returns the totals.
func Read() Totals {
	meter.mu.Lock()
	defer meter.mu.Unlock()
	totals := meter.totals
	for _, began := range meter.began {
		if !began.IsZero() {
			totals.Oldest = max(totals.Oldest, time.Since(began))
		}
	}
	return totals
}

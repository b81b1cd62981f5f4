package world

import (
	"math"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

var processStart = time.Now()

// monotonic is the guests' monotonic clock, in nanoseconds.
func monotonic() uint64 { return uint64(time.Since(processStart)) }

// Instant is a time of the monotonic clock.
type Instant uint64

// After returns the time after some nanoseconds.
func After(wait uint64) Instant {
	now := monotonic()
	return Instant(now + min(wait, math.MaxUint64-now))
}

// Remaining returns how long it is until the time.
func (at Instant) Remaining() time.Duration {
	now := monotonic()
	if uint64(at) <= now {
		return 0
	}
	return time.Duration(min(uint64(at)-now, math.MaxInt64))
}

// Until describes a condition for [abi.Call.Wait]. If another goroutine changes the condition, it
// must call [Guest.Notify].
func Until(ready func() bool) func() time.Duration {
	return func() time.Duration {
		if ready() {
			return 0
		}
		return abi.Forever
	}
}

var clockFunctions = Functions{
	"wasi:clocks/monotonic-clock#now": func(c Call) { c.Result().SetUint(monotonic()) },
}

// SetTime writes a time in nanoseconds since 1970. WASI 0.2 has no earlier times.
func SetTime(to abi.Slot, at int64) {
	seconds := to.Field(0)
	if seconds.Type().Kind == abi.U64 {
		at = max(at, 0)
	}
	t := time.Unix(0, at)
	seconds.SetUint(uint64(t.Unix()))
	to.Field(1).SetUint(uint64(t.Nanosecond()))
}

// newTimes reads two arguments of type new-timestamp, as nanoseconds since 1970.
func newTimes(first, second abi.Value) (accessed, modified int64, err error) {
	if accessed, err = newTime(first); err == nil {
		modified, err = newTime(second)
	}
	return accessed, modified, err
}

func newTime(v abi.Value) (int64, error) {
	which, at := v.Case()
	switch which {
	case 0:
		return files.Unchanged, nil
	case 1:
		return time.Now().UnixNano(), nil
	}
	seconds, nanoseconds := at.Field(0).Int(), at.Field(1).Uint()
	if seconds < 0 && at.Field(0).Type().Kind == abi.U64 {
		seconds = math.MaxInt64
	}
	if nanoseconds >= uint64(time.Second) {
		return 0, files.ErrInvalid
	}
	const most = math.MaxInt64/int64(time.Second) - 1 // file systems replace later times by the last one
	return min(max(seconds, -most), most)*int64(time.Second) + int64(nanoseconds), nil
}

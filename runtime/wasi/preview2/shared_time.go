package preview2

import (
	"math"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

var processStart = time.Now()

// monotonic is the guests' monotonic clock, in nanoseconds.
func monotonic() uint64 { return uint64(time.Since(processStart)) }

// after returns the time after a duration.
func after(wait uint64) uint64 {
	now := monotonic()
	return now + min(wait, math.MaxUint64-now)
}

var clockFunctions = map[string]func(call){
	"wasi:clocks/monotonic-clock#now": func(c call) { c.Result().SetUint(monotonic()) },
}

// setTime writes a time in nanoseconds since 1970. WASI 0.2 has no earlier times.
func setTime(to abi.Slot, at int64) {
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

// remaining describes a condition that may change at any time.
func remaining(ready func() bool) func() time.Duration {
	return (&pollable{ready: ready}).remaining
}

package js

import (
	"cmp"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// coreFunctions are those of core/host.ts.
var coreFunctions = native.Functions{
	"print": printLine, "mapStack": mapStack, "settings": settings, "environment": environment, "dueTime": dueTime,
	"schedule": schedule, "clock": clock, "wakeAfter": wakeAfter, "requestTicks": requestTicks, "finish": finish,
}

// progress is what the library has told the event loop.
type progress struct {
	gates

	app      *App
	wake     time.Time // when the timers are due; zero if there are none
	hasTicks bool      // callbacks of nextTick are waiting
	finished bool
	failure  string
}

func printLine(c *native.Call) (any, error) {
	to := c.Stdout
	if c.Int(0) == 2 {
		to = c.Stderr
	}
	if to == nil {
		return nil, nil
	}
	const piece = 1 << 20 // the log hides secrets only within one write
	for line := native.State[progress](c.Run).app.mapPlaces(c.Run, c.Text(1)) + "\n"; line != ""; c.Yield() {
		n, err := io.WriteString(to, line[:min(len(line), piece)])
		if err != nil {
			return nil, err //nolint:wrapcheck // the script gets it
		}
		line = line[n:]
	}
	return nil, nil
}

func mapStack(c *native.Call) (any, error) {
	return strings.TrimRight(native.State[progress](c.Run).app.mapPlaces(c.Run, c.Text(0)), "\n"), nil
}

func settings(c *native.Call) (any, error) {
	encoded, err := json.Marshal(c.Settings)
	return native.JSON(encoded), err
}

func environment(c *native.Call) (any, error) {
	all := make([]string, 0, 2*len(c.Env))
	for _, name := range slices.Sorted(maps.Keys(c.Env)) {
		all = append(all, name, c.Env[name])
	}
	return all, nil
}

func dueTime(c *native.Call) (any, error) {
	due, err := time.Parse(time.RFC3339, c.Env["WASMATRIX_DUE_AT"])
	if err != nil { // the script runs once, without a schedule
		due = time.Now()
	}
	return due.UnixMilli(), nil
}

func schedule(c *native.Call) (any, error) {
	return cmp.Or(c.Settings.Cron, c.Env["WASMATRIX_SCHEDULE"]), nil
}

var processBegan = time.Now()

func clock(*native.Call) (any, error) { return time.Since(processBegan).Seconds() * 1000, nil }

// longestTimer is the longest delay of setTimeout in milliseconds.
const longestTimer = 1<<31 - 1

func wakeAfter(c *native.Call) (any, error) {
	p := native.State[progress](c.Run)
	p.wake = time.Time{}
	if delay := c.Number(0); delay <= longestTimer {
		p.wake = time.Now().Add(time.Duration(max(delay, 0) * float64(time.Millisecond)))
	}
	return nil, nil
}

func requestTicks(c *native.Call) (any, error) {
	native.State[progress](c.Run).hasTicks = true
	return nil, nil
}

func finish(c *native.Call) (any, error) {
	p := native.State[progress](c.Run)
	if p.finished = true; c.Has(0) {
		p.failure = p.app.mapPlaces(c.Run, c.Text(0))
	}
	return nil, nil
}

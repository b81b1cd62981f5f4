package agent

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestSelfRestartsEndOnlyInALoopOrAtAStop(t *testing.T) {
	for name, c := range map[string]struct {
		ran          time.Duration
		stopAt, runs int
		neverListens bool
		why          string
	}{
		"rare restarts": {ran: time.Hour, runs: 30},
		"a loop":        {runs: quickRestarts, why: "10 times in a row"},
		"a slow loop":   {ran: time.Minute, neverListens: true, runs: quickRestarts, why: "10 times in a row"},
		"a stop":        {ran: time.Hour, stopAt: 2, runs: 2, why: errHeld.Error()},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancelCause(t.Context())
			defer stop(nil)
			i, runs := &instance{out: newOutput(&outputLimits{bytes: 1 << 10})}, 0
			e := i.throughSelfRestarts(ctx, func(*selfRestart, uint64) end {
				switch runs++; runs {
				case 30:
					return end{began: true, exited: true, ran: c.ran}
				case c.stopAt:
					stop(errHeld)
				}
				return end{began: true, err: &selfRestart{neverListened: c.neverListens}, ran: c.ran}
			}, 0)
			if runs != c.runs || e.failed() != (c.why != "") || !strings.Contains(e.why, c.why) {
				t.Errorf("%s: got %d runs and %+v, want %d and %q", name, runs, e, c.runs, c.why)
			}
		})
	}
}

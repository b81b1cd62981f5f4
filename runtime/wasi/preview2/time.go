package preview2

import (
	"context"
	"math"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

var timeFunctions = map[string]func(call){
	"wasi:clocks/monotonic-clock#resolution": func(c call) { c.Result().SetUint(1) },
	"wasi:clocks/monotonic-clock#subscribe-instant": func(c call) {
		c.Result().SetObject(&pollable{at: c.Arg(0).Uint()})
	},
	"wasi:clocks/monotonic-clock#subscribe-duration": func(c call) {
		c.Result().SetObject(&pollable{at: after(c.Arg(0).Uint())})
	},
	"wasi:clocks/wall-clock#now":        func(c call) { setTime(c.Result(), time.Now().UnixNano()) },
	"wasi:clocks/wall-clock#resolution": func(c call) { setTime(c.Result(), 1) },
}

// pollable is an event that a guest can wait for: a time of the monotonic clock, or a condition.
type pollable struct {
	at    uint64
	ready func() bool // may be nil
}

func (p *pollable) remaining() time.Duration {
	if p.ready != nil {
		if p.ready() {
			return 0
		}
		return math.MaxInt64
	}
	now := monotonic()
	if p.at <= now {
		return 0
	}
	return time.Duration(min(p.at-now, math.MaxInt64))
}

// maxPollables limits one call of poll. It is how many handles a guest can have.
const maxPollables = 20_000

var pollFunctions = map[string]func(call){
	"wasi:io/poll#[method]pollable.ready": func(c call) {
		c.Result().SetBool(c.Arg(0).Object().(*pollable).remaining() == 0)
	},
	"wasi:io/poll#[method]pollable.block": func(c call) {
		c.wait(c.ctx, []*pollable{c.Arg(0).Object().(*pollable)})
	},
	"wasi:io/poll#poll": func(c call) {
		in := c.Arg(0).Items()
		if in.Len() == 0 || in.Len() > maxPollables {
			abi.Fail("poll with %d pollables: at least 1 and at most %d are possible", in.Len(), maxPollables)
		}
		all := make([]*pollable, in.Len())
		for i := range all {
			all[i] = in.At(i).Object().(*pollable)
		}
		ready := c.wait(c.ctx, all)
		out := c.Result().SetLen(len(ready))
		for i, n := range ready {
			out.At(i).SetUint(uint64(n))
		}
	},
}

// wait returns the indices of the events that have occurred, after at least one has.
func (g *Guest) wait(ctx context.Context, all []*pollable) (ready []int) {
	for len(ready) == 0 {
		wait := time.Duration(math.MaxInt64)
		for i, p := range all {
			remaining := p.remaining()
			if remaining == 0 {
				ready = append(ready, i)
			}
			wait = min(wait, remaining)
		}
		g.Sleep(ctx, wait, g.wake) // gives way if an event has occurred
	}
	return ready
}

package preview2

import (
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

var timeFunctions = world.Functions{
	"wasi:clocks/monotonic-clock#resolution": func(c world.Call) { c.Result().SetUint(1) },
	"wasi:clocks/monotonic-clock#subscribe-instant": func(c world.Call) {
		c.Result().SetObject(&pollable{at: world.Instant(c.Arg(0).Uint())})
	},
	"wasi:clocks/monotonic-clock#subscribe-duration": func(c world.Call) {
		c.Result().SetObject(&pollable{at: world.After(c.Arg(0).Uint())})
	},
	"wasi:clocks/wall-clock#now":        func(c world.Call) { world.SetTime(c.Result(), time.Now().UnixNano()) },
	"wasi:clocks/wall-clock#resolution": func(c world.Call) { world.SetTime(c.Result(), 1) },
}

// pollable is an event that a guest can wait for: a time of the monotonic clock, or a condition.
type pollable struct {
	silent *bool // see [world.Input.Silence]; may be nil
	at     world.Instant
	ready  func() bool // may be nil
}

func (p *pollable) remaining() time.Duration {
	switch {
	case p.ready == nil:
		return p.at.Remaining()
	case p.ready():
		return 0
	}
	return abi.Forever
}

// polled has the memory for the list of a poll. A server polls all of its connections for each
// request.
type polled struct{ list []*pollable }

var pollFunctions = world.Functions{
	"wasi:io/poll#[method]pollable.ready": func(c world.Call) {
		c.Result().SetBool(c.Arg(0).Object().(*pollable).remaining() == 0)
	},
	"wasi:io/poll#[method]pollable.block": func(c world.Call) {
		wait(c, []*pollable{c.Arg(0).Object().(*pollable)})
	},
	"wasi:io/poll#poll": func(c world.Call) {
		in, all := c.Arg(0).Items(), world.State[polled](c.Guest)
		if most := c.Call.Guest.MaxHandles(); in.Len() == 0 || in.Len() > most {
			abi.Fail("poll with %d pollables: at least 1 and at most %d are possible", in.Len(), most)
		}
		all.list = all.list[:0]
		for i := range in.Len() {
			all.list = append(all.list, in.Peek(i).(*pollable))
		}
		ready := wait(c, all.list)
		clear(all.list)
		out := c.Result().SetLen(len(ready))
		for i, n := range ready {
			out.At(i).SetUint(uint64(n))
		}
	},
}

// wait returns the indices of the events that have occurred, after at least one has.
func wait(c world.Call, all []*pollable) (ready []int) {
	for len(ready) == 0 {
		most := abi.Forever
		c.TakeEvents()
		for i, p := range all {
			if p.silent != nil && *p.silent {
				continue
			}
			remaining := p.remaining()
			if remaining == 0 {
				ready = append(ready, i)
			}
			most = min(most, remaining)
		}
		c.Idle(c.Context, most) // gives way if an event has occurred
	}
	return ready
}

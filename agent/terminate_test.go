package agent

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

func TestSignalWaitsOnlyForRequestsThatMayFinish(t *testing.T) {
	const never = 1000 * time.Hour
	connected := capability.Activity{Listens: true}
	for name, c := range map[string]struct {
		method       string
		age          time.Duration
		first, timer time.Duration // when the process's next timer was due at first, and when it is now
		outside      capability.Activity
		change       func(*drain, *exchange, *live.Rest)
		done         bool
	}{
		"a poll":                        {method: "GET", first: never, timer: never, done: true},
		"a poll that is about to end":   {method: "GET", age: 24 * time.Second, first: time.Second, timer: time.Second, done: true},
		"a poll beside a pool":          {method: "GET", first: never, timer: never, outside: connected, done: true},
		"a poll beside a ticker":        {method: "GET", first: -time.Second, timer: time.Second, done: true},
		"a poll with POST":              {method: "POST", first: never, timer: time.Minute, done: true},
		"a GET that sleeps":             {method: "GET", first: 8 * time.Second, timer: 8 * time.Second},
		"a GET that waits for a server": {method: "GET", first: never, timer: never, outside: capability.Activity{AwaitsReply: true}},
		"an old POST beside a ticker":   {method: "POST", age: time.Minute, first: -time.Second, timer: time.Second},
		"a POST beside a pool":          {method: "POST", first: never, timer: never, outside: connected},
		"an upload": {
			method: "POST", first: never, timer: never, change: func(_ *drain, x *exchange, _ *live.Rest) { x.upload = &upload{} },
		},
		"a response at the gate": {
			method: "POST", first: never, timer: never, change: func(_ *drain, _ *exchange, rest *live.Rest) { rest.Owed = 0 },
		},
		"a paced download": {
			method: "GET", first: -time.Second, timer: time.Second,
			change: func(_ *drain, x *exchange, _ *live.Rest) { x.answered.Store(true) },
		},
		"a GET beside a ticker, while nobody waits": {
			method: "GET", first: -time.Second, timer: time.Second,
			change: func(d *drain, _ *exchange, _ *live.Rest) { d.holdsOthers = false },
		},
	} {
		now := time.Now()
		d := &drain{began: now.Add(-shortTimers), holdsOthers: true, lastTimer: now.Add(c.first)}
		x := &exchange{request: httptest.NewRequestWithContext(t.Context(), c.method, "/", http.NoBody), started: now.Add(-c.age)}
		rest := live.Rest{NextTimer: now.Add(c.timer), Owed: 1}
		if c.change != nil {
			c.change(d, x, &rest)
		}
		if done := d.isDone(&requests{active: map[*exchange]struct{}{x: {}}}, rest, c.outside); done != c.done {
			t.Errorf("%s: the signal comes now: %t, want %t", name, done, c.done)
		}
	}
}

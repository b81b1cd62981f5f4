package runtime

import (
	"sync"
	"time"
)

// Totals is the resource usage of all guests of an engine.
type Totals struct {
	CPU    time.Duration
	Fuel   uint64
	Memory uint64 // current bytes
}

// tally adds up the usage of all guests.
type tally struct {
	mu sync.Mutex // guards the fields below

	live  map[*Instance]struct{}
	ended Totals // usage of guests that have ended
}

func newTally() *tally { return &tally{live: map[*Instance]struct{}{}} }

func (t *tally) begin(i *Instance) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.live[i] = struct{}{}
}

// end adds the final usage of a guest. Repeated calls have no effect.
func (t *tally) end(i *Instance) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, live := t.live[i]; live {
		delete(t.live, i)
		t.ended.add(i.ownUsage())
	}
}

func (t *Totals) add(u Usage) {
	t.CPU += u.CPU
	t.Fuel += u.Fuel
}

// Totals returns the usage of all guests so far. CPU and fuel never decrease.
func (e *Engine) Totals() Totals {
	t := e.tally
	t.mu.Lock()
	defer t.mu.Unlock()
	sum := t.ended
	for i := range t.live {
		used := i.ownUsage()
		sum.add(used)
		sum.Memory += used.Memory
	}
	return sum
}

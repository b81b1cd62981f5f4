package runtime

import (
	"slices"
	"sync/atomic"

	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// fuel tracks how much fuel a guest has used: the units that it was given, less what is left in its
// counters. So the result doesn't depend on how often the guest was refilled, and the same work
// costs the same everywhere.
type fuel struct {
	budget   int64     // 0 for unlimited
	counters []counter // of the modules that have run; components have several
	retired  int64     // by modules that were closed
	out      bool      // the budget is exhausted
	sparing  bool      // see spare
	used     atomic.Uint64
	shared   *atomic.Int64 // what all guests of a [family] have used of the budget; may be nil
}

// counter is what a module may use until it calls the host.
type counter struct {
	module api.Module
	global api.MutableGlobal
	given  int64 // total
}

// of returns the index of a module's counter.
func (f *fuel) of(m api.Module) int {
	for i := range f.counters {
		if f.counters[i].module == m {
			return i
		}
	}
	f.counters = append(f.counters, counter{module: m, global: m.ExportedGlobal(meter.Counter).(api.MutableGlobal)})
	return len(f.counters) - 1
}

// empty takes back what the modules may still use, after the guest's run.
func (f *fuel) empty() {
	for _, c := range f.counters {
		c.global.Set(0)
	}
}

// reset forgets what was used.
func (f *fuel) reset() {
	f.empty()
	f.counters, f.out, f.retired = nil, false, 0
	f.used.Store(0)
}

// spare does work that neither counts nor has a limit. The guest's code must not be running.
func (f *fuel) spare(work func()) {
	f.note()
	budget, before := f.budget, f.sum()
	f.budget, f.sparing = 0, true
	defer func() {
		for i, c := range f.counters { // they may hold more than the budget
			f.counters[i].given -= int64(c.global.Get())
			c.global.Set(0)
		}
		f.retired -= f.sum() - before
		f.budget, f.sparing = budget, false
	}()
	work()
}

// retire keeps what a module has used, and forgets the module.
func (f *fuel) retire(m api.Module) {
	n := f.of(m)
	f.retired += f.counters[n].given - int64(f.counters[n].global.Get())
	f.counters = slices.Delete(f.counters, n, n+1)
}

// note records the fuel that was used. The guest pays before the code runs, so it has not used what
// exceeds the budget.
func (f *fuel) note() {
	if f.sparing {
		return
	}
	used := f.sum()
	if most := f.most(); f.budget > 0 && used > most {
		f.out, used = true, most
	}
	if before := f.used.Swap(uint64(used)); f.shared != nil {
		f.shared.Add(used - int64(before))
	}
}

// most returns the part of the budget that no other guest has used.
func (f *fuel) most() int64 {
	if f.shared == nil {
		return f.budget
	}
	return int64(f.used.Load()) + max(f.budget-f.shared.Load(), 0)
}

func (f *fuel) sum() int64 {
	used := f.retired
	for _, c := range f.counters {
		used += c.given - int64(c.global.Get())
	}
	return used
}

// give returns the new value of a counter: the requested units, or what remains of the budget. left
// is the old value, which is negative.
func (f *fuel) give(to int, units, left int64) int64 {
	if f.budget > 0 {
		rest := f.most() - int64(f.used.Load())
		for i, c := range f.counters { // other modules may still use what they have
			if i == to {
				continue
			}
			unused := int64(c.global.Get())
			if unused > 0 && rest < unused+units {
				c.global.Set(0)
				f.counters[i].given -= unused
				unused = 0
			}
			rest -= unused
		}
		units = min(units, rest)
	}
	f.counters[to].given += units - left
	return units
}

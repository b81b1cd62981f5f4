package runtime

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/sys"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/live"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

const (
	// quantum is roughly how long a guest computes between two refills. Others wait that long for
	// it, to stop it or to collect garbage. It is a thousand times the cost of a refill.
	quantum = 100 * time.Microsecond
	// A unit of metering takes between a fraction of a nanosecond and about a hundred, if memory is
	// slow. The units for a quantum start low and are adjusted to the time that they took.
	firstUnits, fewestUnits, mostUnits = 10_000, 1_000, 10_000_000
)

// work schedules the computing of one guest. The methods of a nil work do nothing.
type work struct {
	turn  *turn
	pace  pace
	fuel  fuel
	stack callStack
	runs  bool             // the guest has a slot or waits for one
	gate  *capability.Gate // a process doesn't compute while it is closed; may be nil
	live  *live.Guest      // nil unless the guest is a process

	sharedPace *sharedPace  // replaces pace if others share the guest's hard limit
	beside     atomic.Int64 // the CPU time of its side turns

	spending spending
	charges  charges
	lingers  bool         // the guest has a WebSocket; thousands of such guests may wake at once
	waited   atomic.Int64 // CPU time when such a guest last waited

	// The guest is being instantiated. Its start section, which few modules have, takes a slot only
	// if it runs for long.
	starts bool
	// pausing is called when the guest has computed for a quantum, and before it waits. It may be
	// nil.
	pausing func()
	// preempt is called at each refill of a process, or of a script that loads. It may be nil.
	preempt func(computed time.Duration)

	most     int64         // the maximum units per refill
	units    int64         // units of the last refill
	learned  *atomic.Int64 // the units for a quantum, shared by all guests of the module
	refilled time.Duration // CPU time at the last refill
	gaveWay  time.Duration // CPU time when it last let others compute
}

// newWork returns the work of a new instance of a module.
func (e *Engine) newWork(m *Module, s Spec) *work {
	w := &work{
		starts: true, most: mostUnits, learned: &m.units, turn: e.turns.turn(s.Share),
		fuel:  fuel{budget: int64(min(s.Fuel, math.MaxInt64))},
		stack: callStack{most: stackLimit(s.MemoryLimit)},
	}
	if w.turn.owner = s.Owner; s.Cap {
		w.pace = pace{share: w.turn.share, paid: -mostCredit}
	}
	if s.Process != nil {
		w.gate, w.live = s.Process.Gate, s.Process.Guest
	}
	return w
}

// offerRefill provides the function that metered guests call.
func (e *Engine) offerRefill(ctx context.Context, r wazero.Runtime) error {
	long := []api.ValueType{i64}
	_, err := r.NewHostModuleBuilder(meter.HostModule).NewFunctionBuilder().
		WithGoModuleFunction(api.GoModuleFunc(refill), long, long).Export(meter.HostRefill).Instantiate(ctx)
	if err != nil {
		return fmt.Errorf("provide module %s: %w", meter.HostModule, err)
	}
	return nil
}

// refill is called by guests that have used up their units. It gives them more, or ends them if
// their run is over.
func refill(ctx context.Context, m api.Module, stack []uint64) {
	h, ok := ctx.Value(hostKey{}).(*host)
	if !ok || h.work == nil { // not called by Instance.Run
		panic(sys.NewExitError(sys.ExitCodeContextCanceled))
	}
	stack[0] = uint64(h.work.refill(ctx, m, int64(stack[0])))
}

// refill returns how many units the guest may use until the next call. left is the guest's counter,
// which is negative.
func (w *work) refill(ctx context.Context, m api.Module, left int64) int64 {
	counter := w.fuel.of(m)
	if w.fuel.note(); w.fuel.out || ctx.Err() != nil {
		interrupt()
	}
	w.stack.check()
	computed := w.turn.cpu.read()
	if w.preempt != nil {
		w.preempt(computed)
	}
	first := w.units == 0 // the guest has not computed yet; most requests need no second refill
	if took := computed - w.refilled; first || took <= 0 {
		w.units = min(cmp.Or(w.learned.Load(), firstUnits), w.most)
	} else {
		next := w.units * int64(quantum) / int64(took)
		w.units = min(max(next, w.units/2, fewestUnits), 2*w.units, w.most)
		w.learned.Store(w.units)
	}
	if !first && w.giveWay(ctx, computed) != nil {
		interrupt()
	}
	w.refilled = w.turn.cpu.read()
	w.units = w.fuel.give(counter, w.units, left)
	return w.units
}

// giveWay lets other guests compute if this one has computed long enough. It returns early with the
// context's error.
func (w *work) giveWay(ctx context.Context, computed time.Duration) error {
	w.gaveWay = computed
	w.pause()
	switch {
	case w.starts && !w.runs:
		return w.begin(ctx)
	case !w.runs:
		return nil
	case !w.gate.IsOpen():
		w.turn.leave()
		if err := w.gate.AwaitLease(ctx); err != nil {
			return err
		}
		return w.turn.enter(ctx)
	}
	pause := w.duePause(computed)
	if pause == 0 {
		return w.turn.pass(ctx)
	}
	w.turn.leave()
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return w.turn.enter(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// duePause returns how long the guest must pause for its hard limit.
func (w *work) duePause(computed time.Duration) time.Duration {
	if w.sharedPace != nil {
		return w.sharedPace.pause(&w.pace, computed)
	}
	return w.pace.pause(w.turn.cpu.now(), computed)
}

func (w *work) pause() {
	if w.pausing != nil {
		w.pausing()
	}
}

// begin waits until the guest may compute, unless it has begun already. It returns the context's
// error if the context is canceled first.
func (w *work) begin(ctx context.Context) error {
	if w.runs {
		return nil
	}
	if err := w.turn.enter(ctx); err != nil {
		return err
	}
	w.runs = true
	return nil
}

// end gives up the guest's slot after the start section or the run.
func (w *work) end() {
	if w.runs {
		w.turn.leave()
	}
	w.runs, w.starts = false, false
	w.fuel.note()
}

// rest gives up the slot while the guest waits. resume takes one again, or ends the guest if its
// run is over.
func (w *work) rest() {
	if w != nil && w.runs {
		w.pause()
		w.spending.rest(&w.stack)
		if w.lingers {
			w.noteWait()
			w.spending.settle()
		}
		w.turn.leave()
	}
}

func (w *work) resume(ctx context.Context) {
	if w == nil || !w.runs {
		return
	}
	if w.live != nil {
		w.live.Wake()
	}
	if w.lingers { // it takes a slot first, so that the many guests in the queue claim no memory
		if w.turn.enter(ctx) != nil {
			interrupt()
		}
		if w.turn.refresh(); w.spending.has() {
			return
		}
		w.turn.leave()
	}
	if w.gate.AwaitLease(ctx) != nil || !w.spending.wake() || w.turn.enter(ctx) != nil {
		interrupt()
	}
}

// wait suspends the guest for some time, or until it receives something. If the run is over first,
// it ends the guest.
func (w *work) wait(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	w.stack.check()
	if d <= 0 {
		w.yield(ctx)
		return
	}
	w.rest()
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		w.resume(ctx)
	case <-wake:
		w.resume(ctx)
	case <-ctx.Done():
		interrupt()
	}
}

// yield is called by host functions that may take long. It lets others compute after each quantum,
// and ends the guest if its run is over.
func (w *work) yield(ctx context.Context) {
	if ctx.Err() != nil {
		interrupt()
	}
	if computed := w.turn.cpu.read(); computed-w.gaveWay >= quantum && w.giveWay(ctx, computed) != nil {
		interrupt()
	}
}

// beginCall and endCall enclose host functions that may block.
func (w *work) beginCall() {
	if w != nil && w.runs {
		w.stack.check()
		w.pause()
		w.spending.rest(&w.stack)
		w.turn.beginCall()
	}
}

func (w *work) endCall(ctx context.Context) {
	if w == nil || !w.runs {
		return
	}
	if w.lingers && w.turn.cpu.now()-w.turn.began >= longCall {
		w.noteWait()
	}
	w.returnFromCall(ctx)
}

// returnFromCall gets the guest its memory and a slot again, or ends it.
func (w *work) returnFromCall(ctx context.Context) {
	woke := w.spending.wake()
	if w.turn.endCall(ctx) != nil || !woke {
		interrupt()
	}
}

// charge counts what a provider has computed for the guest as the guest's own time, after the call.
// The guest may have to wait then.
func (w *work) charge(ctx context.Context, computed time.Duration) {
	if computed -= slowCall; w == nil || !w.runs || computed <= 0 { // so much of the call has been counted
		return
	}
	w.turn.charge(computed)
	w.refilled += computed
	w.yield(ctx)
}

// chargeLater is like charge for a call in the background. The guest waits at its next refill.
func (w *work) chargeLater(computed time.Duration) {
	if w.runs && computed > 0 {
		w.turn.charge(computed)
		w.refilled += computed
	}
}

// block runs a function that may block. It ends the guest if its run is over then.
func (w *work) block(ctx context.Context, do func()) {
	w.beginCall()
	do()
	w.endCall(ctx)
	if ctx.Err() != nil {
		interrupt()
	}
}

// interrupt ends the guest that called the host.
func interrupt() { panic(sys.NewExitError(sys.ExitCodeContextCanceled)) }

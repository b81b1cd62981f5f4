package runtime

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// RunSQL implements [native.Guest].
func (r *scriptRun) RunSQL(run func(context.Context)) { r.host.work.runSQL(r.ctx, run) }

// runSQL lets SQLite compute in the guest's slot and on its stopwatch. So the guest's share and its
// time limit apply while a statement runs. It ends the guest if its run is over then.
//
// For the scheduler, the guest is in a call meanwhile. So it loses its slot if the statement waits,
// or is in a function that can't be paused.
func (w *work) runSQL(ctx context.Context, run func(context.Context)) {
	if !w.runs {
		w.block(ctx, func() { run(ctx) })
		return
	}
	before := w.turn.cpu.read()
	w.turn.slow = false
	w.beginCall()
	run(sqlite.WithGuest(ctx, statementTurn{w}))
	w.refilled += w.turn.cpu.read() - before
	w.returnFromCall(ctx)
	w.yield(ctx)
}

// statementTurn implements [sqlite.Guest].
type statementTurn struct{ *work }

// Start implements [sqlite.Guest].
func (s statementTurn) Start() { s.turn.cpu.start(s.turn.cpu.now(), 0) }

// Stop implements [sqlite.Guest].
func (s statementTurn) Stop() {
	s.turn.began = s.turn.cpu.now()
	s.turn.cpu.stop(s.turn.began)
}

// Yield implements [sqlite.Guest].
func (s statementTurn) Yield(ctx context.Context) {
	if s.turn.endCall(ctx) == nil && ctx.Err() == nil {
		_ = s.giveWay(ctx, s.turn.cpu.read()) // it is the error of ctx, which SQLite checks next
	}
	s.turn.slow = false
	s.turn.beginCall()
}

// slotLost is how long a statement keeps its guest's slot without yielding.
const slotLost = 10 * time.Millisecond

// computesInCall reports whether a guest that is in a call still needs its slot for a statement.
func (t *turn) computesInCall() bool {
	return t.cpu.running() && t.cpu.read()-time.Duration(t.passed.Load()) < slotLost
}

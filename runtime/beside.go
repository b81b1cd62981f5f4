package runtime

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// sideTurn schedules a goroutine that computes for a guest while the guest goes on. It takes turns
// like another guest, but has the guest's share, hard limit and gate, and adds to its usage.
type sideTurn struct {
	work

	guest    *work
	reported time.Duration // the part of its CPU time that the guest's usage includes
}

// SideTurn implements [native.Guest].
func (r *scriptRun) SideTurn() native.SideTurn { return r.host.work.sideTurn() }

// sideTurn must be called on the guest's goroutine.
func (w *work) sideTurn() *sideTurn {
	if w.pace.share != 0 && w.sharedPace == nil {
		w.sharedPace = &sharedPace{origin: w.turn.cpu.origin, pace: w.pace}
	}
	t := w.turn.turns.turn(w.turn.share)
	t.owner, t.family = w.turn.owner, w.turn.family
	return &sideTurn{guest: w, work: work{turn: t, gate: w.gate, sharedPace: w.sharedPace}}
}

// Yield implements [native.SideTurn].
func (s *sideTurn) Yield(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err //nolint:wrapcheck // the caller knows its context
	}
	if err := s.begin(ctx); err != nil {
		return err
	}
	computed := s.report()
	if computed-s.gaveWay < quantum {
		return nil
	}
	return s.giveWay(ctx, computed)
}

// Charge implements [native.SideTurn].
func (s *sideTurn) Charge(computed time.Duration) {
	s.turn.charge(computed)
	s.turn.cpu.stop(s.turn.cpu.now())
}

// Rest implements [native.SideTurn].
func (s *sideTurn) Rest() {
	if s.runs {
		s.turn.leave()
	}
	s.runs = false
	s.duePause(s.report()) // the guest pauses for the last piece
}

// report adds to the guest's usage, and returns the CPU time so far.
func (s *sideTurn) report() time.Duration {
	computed := s.turn.cpu.read()
	s.guest.beside.Add(int64(computed - s.reported))
	s.reported = computed
	return computed
}

// computed returns the CPU time of a guest and of the work beside it.
func (w *work) computed() time.Duration { return w.turn.cpu.read() + time.Duration(w.beside.Load()) }

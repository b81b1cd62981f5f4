package runtime

import (
	"context"
	"fmt"

	"github.com/wasmatrix/wasmatrix/runtime/guard"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
	"github.com/wasmatrix/wasmatrix/runtime/optimize"
)

// mostGuarded is the most memories of a guest with guard pages. A component with more would take
// the room of many others.
const mostGuarded = 8

// openRoom lets the engine use guard pages, if this process can.
func (e *Engine) openRoom(ctx context.Context) {
	var err error
	if e.room, err = guard.OfProcess(); err != nil {
		e.log.InfoContext(ctx, "guests run with bounds checks", "reason", err)
	}
}

// rewrite adds metering to a module that is compiled with ctx.
//
//nolint:wrapcheck // the callers explain the errors
func rewrite(ctx context.Context, module []byte) ([]byte, error) {
	if guard.In(ctx) {
		return meter.RewriteWith(module, optimize.All&^optimize.Probes)
	}
	return meter.Rewrite(module)
}

// protect decides whether a new guest gets guard pages, and returns the context to instantiate it
// with. If there is no room for them, it waits for the module's code with bounds checks. Both kinds
// of code have the same state and cost the same fuel, so they share snapshots.
func (e *Engine) protect(ctx context.Context, m *Module, a *allocator) (context.Context, error) {
	if e.room == nil {
		return guard.With(ctx, false), nil
	}
	var lack error
	if count := m.compiled.Memories(); count > mostGuarded {
		lack = fmt.Errorf("it has more than %d memories", mostGuarded)
	} else if a.spaces, lack = e.room.Reserve(count); lack == nil {
		return guard.With(ctx, true), nil
	}
	ctx = guard.With(ctx, false)
	if m.checked.Load() {
		return ctx, nil
	}
	done := make(chan error, 1)
	e.acquire(m.hash) // the compilation continues if the caller gives up
	e.work.Go(func() {
		defer m.Release()
		_, err, _ := m.checking.Do("", func() (any, error) { return nil, e.addBoundsChecks(context.WithoutCancel(ctx), m, lack) })
		done <- err
	})
	select {
	case err := <-done:
		return ctx, err
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for the module's code with bounds checks: %w", ctx.Err())
	}
}

// addBoundsChecks compiles a module again. The cache keeps that code as long as the first one.
func (e *Engine) addBoundsChecks(ctx context.Context, m *Module, lack error) error {
	if m.checked.Load() {
		return nil
	}
	e.log.InfoContext(ctx, "a guest gets no guard pages; compiling its module with bounds checks", "module", m.hash, "reason", lack)
	code, err := e.compile(ctx, m.hash, m.load)
	if err != nil {
		return fmt.Errorf("compile the module with bounds checks: %w", err)
	}
	e.metrics.found()
	m.checked.Store(true)
	return code.Close(ctx)
}

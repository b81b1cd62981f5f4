package runtime

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/wasmatrix/wasmatrix/runtime/guard"
)

// Prepare compiles a module into the cache, so that it starts quickly later. It has the lowest
// priority: it returns [context.Canceled] if another module must be compiled at once.
func (e *Engine) Prepare(ctx context.Context, hash string, load func(context.Context) ([]byte, error)) error {
	if !e.compilesInChild(hash) || e.inMemory(hash) {
		m, err := e.Compile(ctx, hash, load)
		if err == nil {
			m.Release()
		}
		return err
	}
	ctx, record := e.recordFiles(guard.With(ctx, e.room != nil), hash)
	code, err := e.compileHere(onlyCached(ctx), func(context.Context) ([]byte, error) { return load(ctx) }, false)
	if err == nil {
		record()
		return code.Close(ctx)
	}
	if !errors.Is(err, context.Canceled) {
		return err
	}
	ctx, done, err := e.background.begin(ctx)
	if err != nil {
		return err
	}
	defer done()
	module, err := load(ctx)
	if err != nil {
		return fmt.Errorf("load the module: %w", err)
	}
	if err := e.crashes.check(hash); err != nil {
		return err
	}
	crashed, err := e.runCompiler(ctx, hash, module, background)
	if crashed {
		return errors.Join(err, e.crashes.count(hash, err))
	}
	if err == nil {
		e.metrics.prepared()
	}
	return err
}

func (e *Engine) inMemory(hash string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.modules[hash] != nil
}

// yielding is work in the background that makes way for other work.
type yielding struct {
	mu     sync.Mutex // guards the fields below
	urgent int        // other work in progress
	cancel context.CancelFunc
}

// begin begins such work. It returns [context.Canceled] if it must wait.
func (y *yielding) begin(ctx context.Context) (_ context.Context, done func(), err error) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.urgent > 0 {
		return nil, nil, context.Canceled
	}
	ctx, y.cancel = context.WithCancel(ctx)
	return ctx, y.cancel, nil
}

// pause cancels the work, and prevents it until resume is called.
func (y *yielding) pause() (resume func()) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.urgent++
	if y.cancel != nil {
		y.cancel()
	}
	return func() {
		y.mu.Lock()
		defer y.mu.Unlock()
		y.urgent--
	}
}

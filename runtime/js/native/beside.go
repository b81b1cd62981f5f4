package native

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/share"
)

// SideTurn lets another goroutine compute as a part of a guest. Only that goroutine may use it.
type SideTurn interface {
	// Yield waits until the goroutine may compute, or go on computing. It returns the context's error.
	Yield(ctx context.Context) error
	// Charge adds to the CPU time. It must follow Rest.
	Charge(computed time.Duration)
	// Rest lets others compute until the next Yield. It must be the last call.
	Rest()
}

// Worker represents long work beside a guest. Its CPU time is the guest's, and its memory counts
// like that of [Run.Hold].
type Worker struct {
	ctx  context.Context //nolint:containedctx // a worker lasts for one call
	turn SideTurn
	app  string

	limit, taken int           // bytes
	held         *atomic.Int64 // the bytes that count against the limit, including taken
}

// workQueue lets the work of a run, or of a process with its children, take turns. So many pictures
// at once need no more memory than the largest.
type workQueue struct {
	open sync.Once
	busy chan struct{}
}

// Beside returns a result that is computed while the script goes on.
func (r *Run) Beside(work func(*Worker) (any, error)) Later {
	w := &Worker{turn: r.SideTurn(), app: r.App(), limit: r.MemoryLimit}
	queue := State[workQueue](r)
	if r.Process != nil {
		queue, w.held = &r.Process.Shared.work, &r.Process.Shared.Held
	} else {
		w.held = new(atomic.Int64)
		w.held.Store(int64(r.held))
	}
	queue.open.Do(func() { queue.busy = make(chan struct{}, 1) })
	return func(ctx context.Context) (any, error) {
		select {
		case queue.busy <- struct{}{}:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		w.ctx = ctx
		defer func() {
			w.turn.Rest()
			w.Give(w.taken)
			<-queue.busy
		}()
		if err := w.Yield(); err != nil {
			return nil, err
		}
		return work(w)
	}
}

// Yield lets others compute, like [Guest.Yield]. It returns an error if the run is over.
func (w *Worker) Yield() error { return w.turn.Yield(w.ctx) }

// Take counts memory that the work is about to allocate. It waits while the node is short of
// memory.
func (w *Worker) Take(bytes int) error {
	if needed := int(w.held.Load()) + bytes; needed > w.limit {
		return RangeError("this needs at least %d MiB of memory, but the limit is %d MiB: raise --memory", needed>>20+1, w.limit>>20)
	}
	w.turn.Rest()
	if err := ram.Borrow(w.ctx, int64(bytes)); err != nil {
		return RangeError("%v", err)
	}
	w.taken += bytes
	w.held.Add(int64(bytes))
	return w.Yield()
}

// Give releases what [Worker.Take] has counted. The end of the work releases the rest.
func (w *Worker) Give(bytes int) {
	w.taken -= bytes
	w.held.Add(int64(-bytes))
	ram.Repay(w.ctx, int64(bytes))
}

// unbroken limits the calls of [Worker.Unbroken] on the node.
var unbroken = share.NewPool(share.Limits{Size: max(1, runtime.GOMAXPROCS(0)/2)})

// Unbroken runs a library's function that can't yield, and that ends by itself within seconds. It
// must not use the worker. Other guests get the worker's turn meanwhile. The end of the run waits
// for the function, so that its memory and its time are never nobody's.
func (w *Worker) Unbroken(work func(context.Context)) error {
	w.turn.Rest()
	if !unbroken.Take(w.ctx, w.app, 1) {
		return w.ctx.Err()
	}
	func() {
		defer unbroken.Give(w.app, 1)
		began := time.Now()
		work(w.ctx)
		w.turn.Charge(time.Since(began))
	}()
	return w.Yield()
}

package runtime

import (
	"context"
	"errors"

	"github.com/wasmatrix/wasmatrix/internal/ram"
)

// largeGuest is the size in bytes from which a guest's buffers go before those of others.
const largeGuest = 16 << 20

// charges is what a guest has of the node's memory, while it is instantiated or while it runs.
type charges struct {
	linear  *ram.Account // nil if the guest has a [Budget], which charges it
	buffers *ram.Account // what the host holds for the guest
	size    uint64       // the largest linear memory so far
	result  int64        // the part of buffers for the result of the last call
	held    int64        // and the part for the headers and messages of a component
}

// openCharges charges the guest's memory as it grows, until [Instance.closeCharges]. end is called
// if the guest must end for lack of memory. It is nil during instantiation.
func (i *Instance) openCharges(ctx context.Context, end func(cause error)) {
	s, c, budget := &i.host.spec, &i.work.charges, i.host.engine.memory
	use := ram.Use{App: s.ChargedTo, For: ram.Work, Heap: true}
	if !s.Reserved {
		use.End = end
	}
	if *c = (charges{buffers: budget.Open(use)}); s.Budget != nil || budget == nil {
		return
	}
	c.linear = budget.Open(ram.Use{App: s.ChargedTo, For: ram.Guests, Reserved: s.Reserved, End: end})
	i.memory.ask = func(size uint64) {
		err := i.work.growTo(ctx, size)
		if err == nil {
			return
		}
		if end != nil {
			end(err)
		} else {
			i.memory.err = err
		}
		interrupt()
	}
}

func (i *Instance) closeCharges() {
	i.memory.ask = nil
	i.work.charges.linear.Close()
	i.work.charges.buffers.Close()
}

func (i *Instance) snapshotAccount() *ram.Account {
	return i.host.engine.memory.Open(ram.Use{App: i.host.spec.ChargedTo, For: ram.Code})
}

// Run runs the guest to its end and releases its resources. If ctx is canceled, the guest ends at
// once, whatever it is doing.
func (i *Instance) Run(ctx context.Context) Exit {
	defer i.closeCharges()
	c := &i.work.charges
	if b := i.host.spec.Budget; b != nil {
		i.openCharges(ctx, b.End)
		return i.runCharged(c.buffers.Lend(ctx))
	}
	own, end := context.WithCancelCause(ctx)
	defer end(nil)
	i.openCharges(own, end)
	c.size = i.memory.now.Load()
	c.linear.Add(int64(c.size)) // the instantiation has waited for it
	exit := i.runCharged(c.buffers.Lend(own))
	if short, ok := errors.AsType[*ram.Error](context.Cause(own)); ok && (!exit.HasCode || exit.Code != 0) {
		return Exit{Trap: short.Error()}
	}
	return exit
}

func (w *work) growTo(ctx context.Context, size uint64) error {
	c := &w.charges
	if size <= c.size {
		return nil
	}
	err := w.take(ctx, c.linear, int64(size-c.size))
	if err == nil {
		c.size = size
	}
	return err
}

// take is [ram.Account.Take] for the guest's goroutine. Other guests compute while it waits.
func (w *work) take(ctx context.Context, from *ram.Account, bytes int64) error {
	if from.Try(bytes) {
		return nil
	}
	w.beginCall()
	err := from.Take(ctx, bytes)
	w.endCall(ctx)
	return err
}

// Reserve implements [native.Guest]. Guests that wait for a large one to end may hold the app's
// whole share for work, so a large one must not wait for that share.
func (r *scriptRun) Reserve(bytes int) error {
	if r.MemoryUsed() >= max(bytes, largeGuest) {
		r.Buffers.Prefer()
	}
	return r.host.work.take(r.ctx, r.Buffers, int64(bytes))
}

// smallBuffer is the size in bytes up to which an argument or a result of a call isn't charged.
const smallBuffer = 16 << 10

// chargeFor returns the bytes to charge for an argument or a result.
func chargeFor(buffer []byte) int64 {
	if len(buffer) <= smallBuffer {
		return 0
	}
	return int64(len(buffer))
}

// keepResult charges the result of a call in place of the one before.
func (w *work) keepResult(result []byte) {
	if w != nil {
		c, size := &w.charges, chargeFor(result)
		c.buffers.Add(size - c.result)
		c.result = size
	}
}

// hold charges what a component holds, in place of the last amount.
func (c *charges) hold(bytes int) {
	size := int64(bytes / smallBuffer * smallBuffer)
	c.buffers.Add(size - c.held)
	c.held = size
}

package runtime

import "context"

// requestCost is what a request takes besides its guest: goroutines, and the buffers of its
// connection.
const requestCost = 64 << 10

// Budget decides how much of its memory limit a guest may use while it runs. Only the guest's
// goroutine calls it.
type Budget interface {
	// Has reports whether the guest may use a linear memory of size bytes. It must not wait.
	Has(size uint64) bool
	// Await waits for memory that Has has refused. If it returns false, it has canceled the run.
	Await(size uint64) bool
	// Rest says that the guest won't compute until it calls Has again. Until then, any goroutine may
	// call resident, which returns how many bytes of the node's memory the guest really takes, and
	// how many of those are on Go's heap.
	Rest(resident func() (bytes, heap uint64))
	// Settle follows Rest if the guest will probably wait for long. It may call resident.
	Settle()
	// End cancels the run for lack of memory. Any goroutine may call it.
	End(cause error)
}

// spending keeps a running guest within its budget. Without a budget, its methods do nothing.
type spending struct {
	budget   Budget
	memory   *allocator
	resident func() (bytes, heap uint64)
	stack    int // bytes of the call stack when the guest began to rest
}

// spend puts a guest under its budget, if it has one, until [spending.end]. It reports whether
// the guest has got the memory that it begins with.
func (w *work) spend(ctx context.Context, i *Instance) bool {
	b, memory := i.host.spec.Budget, i.memory
	if b == nil {
		return true
	}
	s := &w.spending
	s.budget, s.memory = b, memory
	s.resident = func() (bytes, heap uint64) {
		heap = uint64(i.tableBytes()+s.stack) + requestCost // the node has its own allowance for garbage
		return memory.resident() + fixedCost + heap, heap
	}
	memory.ask = func(size uint64) {
		if !w.ask(ctx, size) {
			interrupt()
		}
	}
	return w.ask(ctx, memory.now.Load())
}

// ask waits until a computing guest may have a linear memory of size bytes, and reports whether it
// may.
func (w *work) ask(ctx context.Context, size uint64) bool {
	b := w.spending.budget
	if b.Has(size) {
		return true
	}
	w.pause()
	w.turn.beginCall()
	granted := b.Await(size)
	return w.turn.endCall(ctx) == nil && granted
}

// rest lets others have the memory that the guest has not touched.
func (s *spending) rest(stack *callStack) {
	if s.budget != nil {
		s.stack = stack.size()
		s.budget.Rest(s.resident)
	}
}

func (s *spending) settle() {
	if s.budget != nil {
		s.budget.Settle()
	}
}

func (s *spending) size() uint64 { return s.memory.now.Load() }

// has reports whether the guest may touch all of its memory again. It doesn't wait.
func (s *spending) has() bool { return s.budget == nil || s.budget.Has(s.size()) }

// wake is like has, but waits for the memory.
func (s *spending) wake() bool { return s.has() || s.budget.Await(s.size()) }

// end must be called before the guest's memory is restored or released.
func (s *spending) end() {
	if s.budget != nil {
		s.budget.Has(0)
		s.budget, s.memory.ask = nil, nil
	}
}

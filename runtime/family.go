package runtime

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// family is a process in JavaScript with the children that it has started, and their children. To
// the rest of the node they are one guest: they have one session, one gate, one file system, and
// one of each limit. The main process has ended only when all children have.
type family struct {
	module *Module
	spec   Spec      // of the main process
	main   *Instance // set before it runs

	shared    native.Shared
	memory    memoryPool
	fuel      atomic.Int64 // used by all
	pace      sharedPace
	computing int // how many have a slot or wait for one; guarded by turns.mu

	mu       sync.Mutex                 // guards the fields below
	children [native.MaxChildren]*child // by their seats
	endedCPU time.Duration              // of the children that have ended
	compiled []string                   // the names of the modules of WebAssembly that any has compiled
}

// child is a child that has a seat in its family.
type child struct {
	native.Child

	seat int
	work *work // nil until it is instantiated; set under the family's mu
}

// joinFamily gives the spec of a process in JavaScript a new family, unless it is that of a child.
func joinFamily(m *Module, s Spec) Spec {
	if s.Process == nil || m.Script() == nil || s.family != nil {
		return s
	}
	f := &family{module: m}
	f.memory.limit, f.pace.origin = s.MemoryLimit, time.Now()
	if s.Process.Disk.Shared == nil { // its children need the lock
		s.Process = new(*s.Process)
		s.Process.Disk.Shared = files.NewShared()
	}
	var output sync.Mutex
	if s.Stdout != nil {
		s.Stdout = lockedWriter{&output, s.Stdout}
	}
	if s.Stderr != nil {
		s.Stderr = lockedWriter{&output, s.Stderr}
	}
	if s.Stdin != nil {
		s.Stdin = &lockedReader{from: s.Stdin}
	}
	s.family = f
	f.spec = s
	return s
}

// admit puts a new instance under the family's limits. c is nil for the main process.
func (f *family) admit(i *Instance, c *child) {
	w := i.work
	i.memory.portion.of, w.fuel.shared, w.turn.family = &f.memory, &f.fuel, &f.computing
	if w.pace.share != 0 {
		w.sharedPace = &f.pace
	}
	if c == nil {
		f.main, i.family, f.pace.pace = i, f, w.pace
		return
	}
	w.stack.portion.of = &f.memory
	f.mu.Lock()
	defer f.mu.Unlock()
	c.work = w
}

var errTooManyChildren = native.Coded("EAGAIN",
	"the process has %d children and workers, which is the limit; start fewer at once", native.MaxChildren)

// startChild implements [native.Process].Start.
func (r *scriptRun) startChild(ctx context.Context, wanted native.Child) error {
	f, c := r.host.spec.family, &child{Child: wanted}
	if !f.add(c) {
		return errTooManyChildren
	}
	r.children.Go(func() {
		code, failure := f.run(ctx, c)
		f.remove(c)
		c.Ended(code, failure)
	})
	return nil
}

// awaitChildren follows the end of the run's event loop, which has canceled them. A child may need
// this guest's slot to finish an operation on files.
func (r *scriptRun) awaitChildren() {
	r.Leave()
	r.children.Wait()
}

// add gives a child the first free seat, and reports whether there was one.
func (f *family) add(c *child) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := slices.Index(f.children[:], nil)
	if n < 0 {
		return false
	}
	f.children[n], c.seat = c, n+1
	return true
}

// run returns the exit code of a child, or why it has none.
func (f *family) run(ctx context.Context, c *child) (code int, failure error) {
	s := f.spec
	s.Process = &Process{Guest: c.Guest, Disk: s.Process.Disk, Memory: s.Process.Memory}
	s.Attached, s.child = false, c // [native.Child].Prepare sets its streams
	i, err := f.main.host.engine.Instantiate(ctx, f.module, s)
	switch {
	case err == nil:
	case ctx.Err() != nil:
		return 0, context.Canceled
	case errors.As(err, new(*InvalidModuleError)): // the main process has started with the same module
		return 0, fmt.Errorf("the memory limit of %s has no room for another child: raise --memory", humanize.IBytes(s.MemoryLimit))
	default:
		return 0, err
	}
	switch exit := i.Run(ctx); {
	case exit.HasCode:
		return int(exit.Code), nil
	case exit.OutOfFuel:
		return 0, errors.New("the process has used up its fuel")
	case exit.Trap != "":
		return 0, errors.New(i.Explain(exit.Trap))
	}
	return 0, context.Canceled
}

// remove frees the seat of a child that has ended. The others pause for its last CPU time.
func (f *family) remove(c *child) {
	var cpu time.Duration
	if w := c.work; w != nil {
		cpu = w.computed()
		w.stack.portion.resize(0)
		w.duePause(w.turn.cpu.read())
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.children[c.seat-1] = nil
	f.endedCPU += cpu
}

// usage returns what all have used.
func (f *family) usage() Usage {
	f.mu.Lock()
	defer f.mu.Unlock()
	cpu := f.main.work.computed() + f.endedCPU
	for _, c := range f.children {
		if c != nil && c.work != nil {
			cpu += c.work.computed()
		}
	}
	now, peak := f.memory.read()
	return Usage{CPU: cpu, Fuel: uint64(f.fuel.Load()), Memory: now, PeakMemory: peak}
}

// mayCompile reports whether a module of WebAssembly is within the limit. Children that compile the
// same one count once.
func (f *family) mayCompile(name string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slices.Contains(f.compiled, name) {
		return true
	}
	if len(f.compiled) == mostCompiled {
		return false
	}
	f.compiled = append(f.compiled, name)
	return true
}

type lockedWriter struct {
	mu *sync.Mutex
	to io.Writer
}

// Write implements [io.Writer].
func (w lockedWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(b) //nolint:wrapcheck // io.Writer
}

type lockedReader struct {
	mu   sync.Mutex
	from io.Reader
}

// Read implements [io.Reader].
func (r *lockedReader) Read(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.from.Read(b) //nolint:wrapcheck // io.Reader
}

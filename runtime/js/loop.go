package js

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/errtext"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	jsnet "github.com/wasmatrix/wasmatrix/runtime/js/net"
	"github.com/wasmatrix/wasmatrix/runtime/js/quickjs"
)

// loop is the event loop of one run. A task is a call of the library, or the result of a
// [native.Later], with all microtasks that follow from it.
type loop struct {
	Scheduler
	*progress

	engine *quickjs.Engine
	run    *native.Run
	cancel context.CancelFunc

	rejected []rejection // in the current task, without a handler
	pending  map[*operation]struct{}
	working  sync.WaitGroup
	wakeUp   chan struct{} // has a token if done has operations; nil before the first one

	unsettled atomic.Int64 // the sum of the operations' sizes

	mu   sync.Mutex
	done []*operation
}

type rejection struct{ promise, reason quickjs.Value }

// operation is a [native.Later] with the functions that settle its promise.
type operation struct {
	resolve, reject quickjs.Value
	held            int // bytes of the arguments, which the function may have kept
	result          any
	size            int64 // of the result, if it is large
	err             error
	memory          *ram.Loan

	// Only those of an object have these.
	number int
	cause  *fact.Cause
}

const (
	// mostPending limits the goroutines of a guest, and mostOfProcess those of a live one.
	mostPending, mostOfProcess = 1024, 8192
	// mostRejected is how many unhandled rejections of one task are reported.
	mostRejected = 100
	// smallResult is the size in bytes up to which mostPending is enough of a limit for results.
	smallResult = 64 << 10
	// longestFailure is where the reason for a failed run is cut, in bytes.
	longestFailure = 64 << 10
)

func newLoop(g *Guest, r *native.Run, s Scheduler) *loop {
	l := &loop{Scheduler: s, progress: native.State[progress](r), engine: g.engine, run: r}
	l.app, r.Library, r.Streaks = g.app, l, &g.app.streaks
	r.Ctx, l.cancel = context.WithCancel(r.Ctx)
	return l
}

var errStuck = &ScriptError{"the script waits for a promise that nothing can settle: it has no timer or request left"}

// finish runs tasks until the library says that the run has finished.
func (l *loop) finish() error {
	for !l.finished {
		done := l.takeDone()
		for _, o := range done {
			l.settle(o)
		}
		wait, err := l.tend()
		if err != nil {
			return err
		}
		if !l.wake.IsZero() {
			wait = min(wait, time.Until(l.wake))
		}
		switch {
		case l.finished:
		case wait <= 0:
			if err := l.runTimer(); err != nil {
				return err
			}
		case l.wake.IsZero() && len(l.pending) == 0 && !l.isLive():
			return errStuck
		case l.run.Object != nil && wait > keepsStacks && l.engine.HasFunctions():
			l.releaseStacksIfIdle()
		default:
			// An open connection has a read in progress, even if nobody expects bytes.
			if p := l.run.Process; p != nil && len(l.pending) <= jsnet.OpenConns(l.run) {
				p.Sleep(wait)
			}
			l.Wait(wait, l.wakeUp)
		}
	}
	for o := range l.pending { // a reused guest goes on
		l.engine.Free(o.resolve, o.reject)
	}
	if l.failure != "" {
		return failure(l.failure)
	}
	return nil
}

// isLive reports whether the run takes one event after another.
func (l *loop) isLive() bool { return l.run.Process != nil || l.run.Object != nil }

// tend gives a live guest its events, and returns how long it may wait for more.
func (l *loop) tend() (time.Duration, error) {
	if l.run.Object != nil {
		return l.tendObject()
	}
	return math.MaxInt64, l.tendProcess()
}

func (l *loop) runTimer() error {
	if l.wake = (time.Time{}); l.run.Object != nil {
		l.run.Object.GuessCause()
	}
	return l.tell("runTimer")
}

// tendProcess gives a process its events, and lets it exit if it has nothing left to wait for.
func (l *loop) tendProcess() error {
	if l.run.Process == nil {
		return nil
	}
	if l.run.Process.Waiting() > 0 {
		if err := l.tell("takeEvents"); err != nil {
			return err
		}
	}
	if l.run.Process.Waiting() > 0 {
		wake.Up(l.wakeUp)
	}
	return l.tell("exitIfDone", l.engine.From(len(l.pending)))
}

// failure cuts a reason, because nobody counts the time that the node spends on it.
func failure(reason string) error {
	return &ScriptError{string(errtext.Uncolored([]byte(reason[:min(len(reason), longestFailure)])))}
}

// close ends the operations that are left, and the state of the host's functions.
func (l *loop) close() {
	l.cancel()
	if len(l.pending) > 0 {
		l.Leave()
		l.working.Wait()
	}
	l.run.Close()
}

// ask calls an export of the library. It takes the arguments.
func (l *loop) ask(name string, args ...quickjs.Value) quickjs.Value {
	e := l.engine
	defer e.Free(args...)
	if n := slices.IndexFunc(args, quickjs.Value.Threw); n >= 0 {
		return args[n]
	}
	f := e.Get(e.Root(), name)
	defer e.Free(f)
	return e.Call(f, args...)
}

// Ask implements [native.Library].
func (l *loop) Ask(name string, number int) any {
	result, reader := l.ask(name, l.engine.From(number)), l.reader()
	defer l.drop(result)
	defer reader.Close()
	read, _ := reader.Read(result) // nil with an error
	return read
}

// tell runs a task that calls an export of the library.
func (l *loop) tell(name string, args ...quickjs.Value) error {
	result := l.ask(name, args...)
	if result.Threw() {
		return l.caught()
	}
	l.engine.Free(result)
	l.endTask()
	return nil
}

// endTask runs the callbacks of nextTick and the microtasks, and reports their errors.
func (l *loop) endTask() {
	for {
		if l.hasTicks {
			l.hasTicks = false
			l.drop(l.ask("runTicks"))
		}
		for !l.engine.RunJobs() {
			l.drop(l.ask("report", l.engine.Catch()))
		}
		if l.hasTicks {
			continue
		}
		if len(l.rejected) == 0 || l.run.Loading && l.failure != "" { // they would repeat that failure
			if l.commit() {
				continue
			}
			return
		}
		first := l.rejected[0]
		l.rejected = l.rejected[1:]
		l.drop(l.ask("unhandled", first.promise, first.reason))
	}
}

// drop frees the result of a function that throws only if the guest has no memory left.
func (l *loop) drop(result quickjs.Value) {
	if result.Threw() {
		result = l.engine.Catch()
	}
	l.engine.Free(result)
}

// caught returns what the script has thrown.
func (l *loop) caught() error {
	return failure(cmp.Or(l.text(l.ask("describe", l.engine.Catch())), "InternalError: out of memory"))
}

// text takes a string. It returns "" for other values.
func (l *loop) text(v quickjs.Value) string {
	defer l.drop(v)
	reader := l.reader()
	defer reader.Close()
	read, _ := reader.Read(v)
	text, _ := read.(string)
	return text
}

func (l *loop) reader() quickjs.Reader {
	return quickjs.Reader{Engine: l.engine, Budget: l.run.MemoryLimit}
}

// Yield implements [quickjs.Host].
func (l *loop) Yield() { l.run.Yield() }

// Rejected implements [quickjs.Host].
func (l *loop) Rejected(promise, reason quickjs.Value, handled bool) {
	n := slices.IndexFunc(l.rejected, func(r rejection) bool { return r.promise == promise })
	switch {
	case handled && n >= 0:
		l.engine.Free(l.rejected[n].promise, l.rejected[n].reason)
		l.rejected = slices.Delete(l.rejected, n, n+1)
	case !handled && len(l.rejected) < mostRejected:
		l.rejected = append(l.rejected, rejection{l.engine.Keep(promise), l.engine.Keep(reason)})
	}
}

// WithoutSets implements [quickjs.Host].
func (l *loop) WithoutSets(pattern quickjs.Value) quickjs.Value {
	return l.ask("withoutSets", l.engine.Keep(pattern))
}

// Call implements [quickjs.Host].
func (l *loop) Call(function int, args []quickjs.Value) quickjs.Value {
	if function < 0 || function >= len(hostFunctions) {
		panic(fmt.Errorf("the engine calls function %d of the host, which doesn't exist", function))
	}
	if l.run.LastGathered() != nil && !gathering[hostFunctions[function].name] {
		l.run.RunGathered()
	}
	reader := l.reader()
	result, err := l.invoke(hostFunctions[function].call, &reader, args)
	var v quickjs.Value
	if later, ok := result.(native.Later); ok && err == nil {
		l.run.RunGathered()
		l.run.EndCall()
		v = l.start(later, l.run.MemoryLimit-reader.Budget)
	} else if err != nil {
		v = l.engine.Throw(l.errorOf(err))
	} else if work, ok := result.(quickjs.Work); ok {
		v = work(l.engine)
	} else {
		v = l.engine.From(result)
	}
	l.run.EndCall()
	reader.Close()
	return v
}

func (l *loop) invoke(f native.Function, reader *quickjs.Reader, args []quickjs.Value) (any, error) {
	c := &native.Call{Run: l.run, Args: make([]any, len(args))}
	for n, arg := range args {
		var err error
		if c.Args[n], err = reader.Read(arg); err != nil {
			return nil, err
		}
	}
	// Most functions copy their arguments, or return about as much.
	if err := l.run.HoldInCall(native.SizeOfAll(c.Args)); err != nil {
		return nil, err
	}
	defer l.run.Yield() // fuel doesn't count the host's work, so the next refill may be far away
	defer l.ReleaseFiles()
	return c.Invoke(f)
}

// errorOf returns the error that a script gets.
func (l *loop) errorOf(err error) quickjs.Value {
	if errors.Is(err, quickjs.ErrThrown) {
		return l.engine.Catch()
	}
	name, message, code := "Error", err.Error(), ""
	if e, ok := errors.AsType[*native.Error](err); ok {
		name, message, code = e.Name, e.Message, e.Code
	} else if e, ok := errors.AsType[*capability.Error](err); ok {
		message, code = e.Message, e.Status.String()
	}
	e := l.engine
	return l.ask("newError", e.From(name), e.From(strings.ToValidUTF8(message, "\uFFFD")), e.From(code))
}

// start returns the promise of an operation, whose arguments have so many bytes.
func (l *loop) start(later native.Later, held int) quickjs.Value {
	if n := len(l.pending); n == mostOfProcess || n == mostPending && !l.isLive() {
		return l.engine.Throw(l.errorOf(native.RangeError("%d operations are in progress, which is the limit", n)))
	}
	if err := l.run.Hold(held); err != nil {
		return l.engine.Throw(l.errorOf(err))
	}
	promise, resolve, reject := l.engine.NewPromise()
	if promise.Threw() {
		_ = l.run.Hold(-held) // releasing never fails
		return promise
	}
	l.expectOperations()
	o := &operation{resolve: resolve, reject: reject, held: held, memory: l.run.Buffers.Lend(l.run.Ctx)}
	l.pending[o], later = struct{}{}, l.gated(o, later)
	l.working.Go(func() {
		defer l.putDone(o)
		defer func() {
			if p := recover(); p != nil { // a bug must end only this operation
				o.err = capability.Errorf(capability.Internal, "internal error: %v", p)
			}
		}()
		o.result, o.err = later(o.memory)
	})
	return promise
}

func (l *loop) expectOperations() {
	if l.pending == nil {
		l.pending, l.wakeUp = map[*operation]struct{}{}, make(chan struct{}, 1)
	}
}

// putDone passes an operation to the guest's goroutine. A script that computes takes no results, so
// their size is limited.
func (l *loop) putDone(o *operation) {
	if size := int64(native.SizeOf(o.result)); size > smallResult {
		if o.size = size; l.unsettled.Add(size) > int64(l.run.MemoryLimit) {
			l.unsettled.Add(-size)
			o.result, o.size = nil, 0
			o.err = native.RangeError("the bodies that have arrived need more than %d MiB: read fewer at once, or raise --memory",
				l.run.MemoryLimit>>20)
		}
	}
	o.memory.Keep(o.size)
	l.mu.Lock()
	l.done = append(l.done, o)
	l.mu.Unlock()
	wake.Up(l.wakeUp)
}

func (l *loop) takeDone() (done []*operation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	done, l.done = l.done, nil
	return done
}

// settle runs the task of an operation that is done, unless the run has finished.
func (l *loop) settle(o *operation) {
	if l.finished || !l.admits(o) {
		return
	}
	l.run.Yield()
	e := l.engine
	delete(l.pending, o)
	_ = l.run.Hold(-o.held) // releasing never fails
	var v quickjs.Value
	settle := o.reject
	if o.err != nil {
		v = l.errorOf(o.err)
	} else if v = e.From(o.result); !v.Threw() {
		settle = o.resolve
	}
	o.result = nil
	l.unsettled.Add(-o.size)
	o.memory.Keep(0)
	if v.Threw() {
		v = e.Catch()
	}
	l.drop(e.Call(settle, v))
	e.Free(v, o.resolve, o.reject)
	l.endTask()
}

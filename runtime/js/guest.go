package js

import (
	"cmp"
	"errors"
	"fmt"
	goruntime "runtime"
	"slices"
	"time"

	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/js/quickjs"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/js/wasm"
)

// Guest runs an app in one guest. All of the script's state is in the guest's memory, so the guest
// may get that from a snapshot in place of [Guest.Load].
type Guest struct {
	app    *App
	engine *quickjs.Engine
}

// Scheduler is what the event loop needs from the runtime, besides [native.Guest].
type Scheduler interface {
	// Wait lets others compute until some time has passed, or wake has a token. It doesn't return
	// if the run is over.
	Wait(d time.Duration, wake <-chan struct{})
	// Watch gets each function whose call stack may grow.
	Watch(f api.Function)
	Unwatch(f api.Function)
	// Leave lets others compute, because the script won't go on in this run.
	Leave()
	// Renew gives the guest its limits of time and fuel anew, for another event.
	Renew()
	// WithoutFuel does work for which the guest pays no fuel.
	WithoutFuel(work func())
	// ReleaseFiles follows each function of the host; see [native.Guest].Files.
	ReleaseFiles()
}

// ScriptError is an error that a script has not caught.
type ScriptError struct{ Text string }

func (e *ScriptError) Error() string { return e.Text }

// NewGuest returns the guest for an instance of [quickjs.Module].
func (a *App) NewGuest(module api.Module) *Guest { return &Guest{app: a, engine: quickjs.New(module)} }

// Called handles a call of the engine's import.
func (g *Guest) Called(stack []uint64) { g.engine.Called(stack) }

// ForgetFunctions releases the call stacks.
func (g *Guest) ForgetFunctions() { g.engine.ForgetFunctions() }

// Load starts the engine, and evaluates the library and the app. Like [Guest.Handle], it returns a
// [*ScriptError], or the error with which the guest has trapped or was interrupted. The app must
// have a handler with the given name, unless that is empty.
func (g *Guest) Load(r *native.Run, s Scheduler, handler string) error {
	r.Loading = true
	return g.run(r, s, func(l *loop) error { return l.load("load", handler) })
}

// RunProcess is like [Guest.Load] for a process, and returns when that has exited.
func (g *Guest) RunProcess(r *native.Run, s Scheduler) error {
	return g.run(r, s, func(l *loop) error {
		l.expectOperations()
		r.Process.Open(func() { wake.Up(l.wakeUp) })
		return l.load("startProcess", "")
	})
}

// load evaluates the app, gives the result to an export of the library, and finishes the run.
func (l *loop) load(then, handler string) error {
	if len(l.run.Classes) > 0 {
		l.run.Settings = new(*l.run.Settings)
		l.run.Settings.Modules = append(slices.Clip(l.run.Settings.Modules), script.Objects)
	}
	e := l.engine
	if err := e.Start(l.app.seed()); err != nil {
		return err //nolint:wrapcheck // it explains itself
	}
	if err := l.loadLibrary(); err != nil {
		return fmt.Errorf("load the Web APIs: %w", err)
	}
	isModule, exports := !l.run.Settings.CommonJS, quickjs.Undefined
	code := e.Compile(appFile, l.app.script.Source, isModule)
	evaluated := e.Evaluate(e.Keep(code))
	if evaluated.Threw() {
		return l.caught()
	}
	if isModule {
		exports = e.Exports(code)
	}
	if err := l.tell(then, evaluated, exports, e.From(handler)); err != nil {
		return err
	}
	return l.finish()
}

// Handle calls the app's handler for a request, a job or message, or else a schedule. It returns
// when that has finished, together with what it has given to waitUntil.
func (g *Guest) Handle(r *native.Run, s Scheduler) error {
	trigger := "scheduled"
	switch {
	case r.Object != nil:
		trigger = "object"
	case r.Request != nil:
		trigger = "fetch"
	case r.Stdin != nil:
		trigger = "queue"
	}
	return g.run(r, s, func(l *loop) error {
		if r.Object != nil {
			l.expectOperations()
			r.Object.Open(func() { wake.Up(l.wakeUp) })
		}
		if err := l.tell("begin", g.engine.From(trigger)); err != nil {
			return err
		}
		return l.finish()
	})
}

// run runs an event loop, and ends everything that it has started.
func (g *Guest) run(r *native.Run, s Scheduler, do func(*loop) error) (err error) {
	r.Settings = g.app.Settings()
	l := newLoop(g, r, s)
	defer l.close()
	defer func() {
		p := recover()
		ended, ok := p.(error) // see quickjs.Engine
		if _, bug := errors.AsType[goruntime.Error](ended); p != nil && (!ok || bug) {
			panic(p)
		}
		if ok {
			err = ended
		}
	}()
	g.engine.Begin(r.Ctx, l, r.MemoryLimit)
	defer g.engine.End()
	if r.Process != nil {
		g.engine.MemoryOfOthers = r.MemoryOfOthers
	}
	if err = do(l); wasm.HasInstances(r) { // a snapshot, or the next run of a reused guest, needs their state
		err = cmp.Or(err, l.tell("suspendInstances"))
	}
	if err == nil && r.BeforeSnapshot {
		g.engine.Tidy()
	}
	return err
}

// loadLibrary evaluates the library, which finds the host's functions in a global.
func (l *loop) loadLibrary() error {
	e := l.engine
	host, global := e.NewObject(), e.Global()
	defer e.Free(global)
	ok := e.Set(global, "__host", host)
	for n, f := range hostFunctions {
		ok = ok && e.Set(host, f.name, e.NewFunction(f.name, n))
	}
	if !ok {
		return quickjs.ErrMemory
	}
	chosen := usualLibrary
	if l.run.Settings.Process {
		chosen = processLibrary
	} else if l.run.Settings.Extended() {
		chosen = extendedLibrary
	}
	if chosen.bytecode.Load() == nil {
		var err error
		// The same work must cost the same fuel, also for the first process of a node.
		l.WithoutFuel(func() { err = l.compileLibrary(chosen) })
		if err != nil {
			return err
		}
	}
	exports := e.Evaluate(e.ReadBytecode(*chosen.bytecode.Load()))
	if exports.Threw() {
		return l.caughtInLibrary()
	}
	if e.SetRoot(exports); slices.Contains(l.run.Settings.Modules, script.AsyncHooks) {
		e.Carry(e.Get(exports, "carryReaction"))
	}
	if l.app.readsLastMatch() {
		array := l.ask("offerLastMatch")
		if array.Threw() {
			return l.caughtInLibrary()
		}
		e.KeepLastMatch(array)
	}
	return l.tell("prepare")
}

func (l *loop) compileLibrary(chosen *library) error {
	source, err := chosen.source()
	if err != nil {
		return err
	}
	e := l.engine
	e.Unrecorded = true // RegExp.$1 belongs to the app
	code := e.Compile(libraryFile, source, false)
	e.Unrecorded = false
	if code.Threw() {
		return l.caughtInLibrary()
	}
	bytecode := e.Bytecode(code)
	e.Free(code)
	if bytecode == nil {
		return quickjs.ErrMemory
	}
	chosen.bytecode.Store(&bytecode)
	return nil
}

// caughtInLibrary returns what was thrown before the library could describe it.
func (l *loop) caughtInLibrary() error {
	thrown := l.engine.Catch()
	return fmt.Errorf("%s\n%s", l.text(l.engine.Get(thrown, "message")), l.text(l.engine.Get(thrown, "stack")))
}

package runtime

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/internal/listeners"
	"github.com/wasmatrix/wasmatrix/runtime/codecache"
	"github.com/wasmatrix/wasmatrix/runtime/js"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/js/quickjs"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/js/wasm"
	"github.com/wasmatrix/wasmatrix/runtime/patch"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// scriptEntry is the entry of scripts. No module exports it: package js calls the engine.
const scriptEntry = "javascript"

// scriptCode is the program of a script: the engine's code, which all scripts share, and the app.
type scriptCode struct {
	*codecache.Module

	app      *js.App
	imported map[string]*wasm.Code // by the names of their files
}

// Close implements [program].
func (s *scriptCode) Close(ctx context.Context) error {
	err := s.Module.Close(ctx)
	for _, code := range s.imported {
		err = errors.Join(err, code.Close(ctx))
	}
	return err
}

// compileScript compiles the engine for a script. See compileHere.
func (e *Engine) compileScript(ctx context.Context, module []byte, anew bool) (program, error) {
	app, err := js.Open(module)
	if err != nil {
		return nil, invalid("%v", err)
	}
	rewriting := codecache.Rewriting{Elements: maxElements}
	if anew {
		rewriting.Do = rewrite
	}
	engine, err := e.code.Compile(ctx, quickjs.Module(), rewriting)
	if err != nil {
		return nil, fmt.Errorf("compile the engine for JavaScript: %w", err)
	}
	s := &scriptCode{engine, app, map[string]*wasm.Code{}}
	for _, file := range app.Imported() {
		if s.imported[file.Name] != nil {
			continue
		}
		code, err := wasm.Compile(ctx, e.runtime, e.code, file.Content, anew)
		if err != nil {
			if !errors.Is(err, context.Canceled) && !errors.Is(err, codecache.ErrNotStored) {
				err = invalid("the script can't import %.200s: %s", file.Name, firstLine(err.Error()))
			}
			return nil, errors.Join(err, s.Close(ctx))
		}
		s.imported[file.Name] = code
	}
	return s, nil
}

// Script returns the settings of a script, or nil for other modules. They must not be changed.
func (m *Module) Script() *script.Settings {
	if code, ok := m.compiled.(*scriptCode); ok {
		return code.app.Settings()
	}
	return nil
}

// Exports reports whether the module is a script with an export.
func (m *Module) Exports(name string) bool {
	code, ok := m.compiled.(*scriptCode)
	return ok && code.app.Exports(name)
}

// offerScriptCall provides the function that the engine imports. Other modules can't import it.
func offerScriptCall(ctx context.Context, r wazero.Runtime) error {
	called := func(ctx context.Context, stack []uint64) { ctx.Value(hostKey{}).(*host).script.Called(stack) }
	_, err := r.NewHostModuleBuilder(quickjs.HostModule).NewFunctionBuilder().
		WithGoFunction(api.GoFunc(called), slices.Repeat(numberArg, quickjs.HostParams), numberArg).
		Export(quickjs.HostFunction).Instantiate(ctx)
	if err != nil {
		return fmt.Errorf("provide module %s: %w", quickjs.HostModule, err)
	}
	return nil
}

// instantiateScript creates the guest of a script, and loads the script unless a snapshot follows.
// A process loads when it runs.
func (i *Instance) instantiateScript(ctx context.Context, r wazero.Runtime, code *scriptCode, s Spec) (err error) {
	if code.app.Settings().Process && s.Process == nil {
		return invalid("the script was bundled as a process: run it with --process, or give its source again")
	}
	if i.module, err = code.Instantiate(ctx, r, instanceConfig, s.restored); err != nil {
		return err //nolint:wrapcheck // the caller explains it
	}
	if i.script, i.imported = code.app.NewGuest(i.module), code.imported; s.restored || s.Process != nil {
		return nil
	}
	// Only a time limit applies to loading. The first guest of a node also compiles the library, and
	// the same work must cost the same fuel everywhere.
	fuel := &i.work.fuel
	defer func(budget int64) { fuel.reset(); fuel.budget = budget }(fuel.budget)
	fuel.budget = 0
	defer i.work.countLoading(ctx)()
	run := i.newScriptRun(ctx)
	run.BeforeSnapshot = true
	run.Session, run.Request, run.Response, run.Stdin, run.Object = nil, nil, nil, nil, nil
	if err = i.script.Load(&run.Run, run, s.Handler); err != nil {
		_ = i.module.Close(context.WithoutCancel(ctx)) // it has no files to close
	}
	if thrown, ok := errors.AsType[*js.ScriptError](err); ok {
		return invalid("%s", i.memory.explain("the script fails while it loads: "+thrown.Text))
	}
	return err //nolint:wrapcheck // the caller explains it
}

// runScript calls the script's handler. If that fails, the exit code is 1.
func (i *Instance) runScript(ctx context.Context) (code int32, err error) {
	run := i.newScriptRun(ctx)
	what, do := "handler", i.script.Handle
	if s := &i.host.spec; s.Process != nil {
		run.Process = &native.Process{
			Guest: s.Process.Guest, Args: s.Args, Memory: s.Process.Memory, Attached: s.Attached,
			Shared: &s.family.shared, Start: run.startChild,
		}
		what, do = "process", i.script.RunProcess
		run.compiled = map[string]fromBytes{}
		defer run.releaseCompiled()
		defer run.awaitChildren()
		if s.child != nil {
			run.Process.Seat = s.child.seat
			s.child.Prepare(&run.Run)
		} else {
			s.Process.ChooseBy(listeners.Chooser{Port: s.Env["PORT"]})
		}
	}
	if run.Object != nil {
		i.work.lingers = true
	}
	err = do(&run.Run, run)
	i.work.pausing = nil
	thrown, ok := errors.AsType[*js.ScriptError](err)
	if !ok {
		return 0, err //nolint:wrapcheck // the caller explains it
	}
	if run.Object != nil {
		run.Object.Fail(errors.New(i.memory.explain(thrown.Text)))
	} else if run.answer != nil {
		run.answer.failure = cmp.Or(run.answer.failure, err)
	} else if run.Stderr != nil { // the last line of a failed job says why
		_, _ = fmt.Fprintln(run.Stderr, "the", what, "has failed:", thrown.Text) // the exit code says it, too
	}
	return 1, nil
}

// scriptAnswer is a script's response to an HTTP request.
type scriptAnswer struct {
	complete atomic.Bool
	failure  error
}

// Complete implements [reply].
func (a *scriptAnswer) Complete() bool { return a.complete.Load() }

// Finish implements [reply].
func (a *scriptAnswer) Finish(exited, _ bool) error {
	if a.Complete() || !exited { // a trap says more
		return nil
	}
	return cmp.Or(a.failure, errors.New("it returned without a response"))
}

// scriptRun implements [native.Guest], [js.Scheduler] and [wasm.Host].
type scriptRun struct {
	native.Run

	of     *Instance
	host   *host
	ctx    context.Context //nolint:containedctx // of the run
	answer *scriptAnswer   // nil without a request

	compiled map[string]fromBytes // by a process, under the hash of the bytes
	attempts int

	children sync.WaitGroup
}

// scriptStackMargin lets the largest of a script's call stacks reach the limit. Endless recursion
// then throws a RangeError first.
const scriptStackMargin = maxIdleScriptStack + 512<<10

// stockScriptStack replaces mostStack without our patch, because frames are much larger then.
const stockScriptStack = 48 << 20

func scriptStackLimit(memory uint64) int {
	if patch.Name() == "" {
		return int(min(max(memory, leastStack), stockScriptStack)) + scriptStackMargin
	}
	return stackLimit(memory) + scriptStackMargin
}

func (i *Instance) newScriptRun(ctx context.Context) *scriptRun {
	h, s := i.host, &i.host.spec
	h.script, h.work.stack.most = i.script, scriptStackLimit(s.MemoryLimit)
	r := &scriptRun{of: i, host: h, ctx: ctx, Run: native.Run{
		Ctx: ctx, Env: s.Env, Session: s.Session, Links: s.Links, Request: s.Request, Response: s.Response,
		Stdin: s.Stdin, Stdout: s.Stdout, Stderr: s.Stderr, MemoryLimit: int(min(s.MemoryLimit, math.MaxInt32)),
	}}
	r.Guest, r.Components, r.Batch, r.Classes, r.Object = r, s.Components, s.Batch, s.Classes, s.Object
	r.answer, _ = i.answer.(*scriptAnswer)
	r.BeforeSnapshot, r.Buffers = s.starting != nil, h.work.charges.buffers
	return r
}

func (r *scriptRun) Yield()                        { r.host.work.yield(r.ctx) }
func (r *scriptRun) Block(wait func())             { r.host.work.block(r.ctx, wait) }
func (r *scriptRun) Charge(computed time.Duration) { r.host.work.charge(r.ctx, computed) }
func (r *scriptRun) Computed() time.Duration       { return r.host.work.computed() }
func (r *scriptRun) Leave()                        { r.host.work.end() }
func (r *scriptRun) Watch(f api.Function)          { r.host.work.stack.watch(f) }
func (r *scriptRun) Unwatch(f api.Function)        { r.host.work.stack.unwatch(f) }
func (r *scriptRun) Retire(m api.Module)           { r.host.work.fuel.retire(m) }
func (r *scriptRun) MemoryUsed() int               { return int(r.of.memory.now.Load()) }
func (r *scriptRun) MemoryRefusals() int           { return r.of.memory.refusals }

// MemoryOfOthers implements [native.Guest].
func (r *scriptRun) MemoryOfOthers() int { return int(r.of.memory.portion.others()) }

func (r *scriptRun) AwaitFiles(ctx context.Context) error { return awaitClosedFiles(ctx, r.host) }

func (r *scriptRun) Wait(d time.Duration, wake <-chan struct{}) { r.host.work.wait(r.ctx, d, wake) }

// Renew implements [js.Scheduler].
func (r *scriptRun) Renew() {
	w := r.host.work
	if w.noteWait(); w.fuel.budget > 0 {
		w.fuel.note()
		w.fuel.budget = int64(w.fuel.used.Load() + min(r.host.spec.Fuel, math.MaxInt64/2))
	}
}

// WithoutFuel implements [js.Scheduler].
func (r *scriptRun) WithoutFuel(work func()) { r.host.work.fuel.spare(work) }

// scriptRandom is the name under which warming notes that a script has used crypto.
const scriptRandom = "crypto"

func (r *scriptRun) Drew() {
	if note := r.host.spec.starting; note != nil {
		note(scriptRandom, nil)
	}
}

func (r *scriptRun) Upgrade(notify func()) (*sockets.Socket, error) {
	return r.host.upgrade(notify)
}

// EndResponse implements [native.Guest]. Most scripts end right afterwards. If one waits or
// computes instead, the goroutine that has received the request returns to the HTTP server.
func (r *scriptRun) EndResponse(failure error) {
	a, work := r.answer, r.host.work
	if a == nil || a.Complete() || a.failure != nil {
		return
	}
	if a.failure = failure; failure != nil {
		return
	}
	a.complete.Store(true)
	if work.lingers { // the connection of a WebSocket ends with that goroutine
		return
	}
	work.pausing = func() {
		work.pausing = nil
		r.host.spec.Detach(func() error { return nil })
	}
}

package runtime

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/dustin/go-humanize"
	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/experimental"
	"github.com/tetratelabs/wazero/sys"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/runtime/codecache"
	"github.com/wasmatrix/wasmatrix/runtime/component"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
)

// ErrOutOfFuel means that a module's start section used up all fuel before the guest could run.
var ErrOutOfFuel = errors.New("its fuel was used up by the module's start section")

// StartError is returned if instantiation fails. Used is what the module's start section used until
// then.
type StartError struct {
	Err  error
	Used Usage
}

func (e *StartError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *StartError) Unwrap() error { return e.Err }

// Spec configures an instance.
type Spec struct {
	Name string // for error messages
	// Args are the arguments. The first is the name of the program by convention.
	Args []string
	Env  map[string]string
	// App is the Spin app of which the guest is a component, or nil.
	App world.App
	// MemoryLimit is the maximum linear memory in bytes.
	MemoryLimit uint64
	// OutOfMemory is called when the guest first asks for more, before it can print anything about
	// that. It may be nil.
	OutOfMemory func()
	// Budget restricts the memory further while the guest runs. It may be nil.
	Budget Budget
	// ChargedTo is the app in the node's budget. Reserved says that the node has promised the limit.
	ChargedTo string
	Reserved  bool
	// Share is the guest's share of the CPU while guests compete for it, in thousandths of a core.
	// The default is 100. A guest never uses more than one core.
	Share int
	// Guests with the same Owner divide their shares if they are more than the cores. "" for none.
	Owner string
	// Cap makes the share a hard limit, even if the CPU is idle.
	Cap bool
	// Fuel is the guest's budget in units of metering, 0 for unlimited. The caller subtracts what
	// earlier runs have used, and must not run a guest without any fuel left.
	Fuel uint64
	// Request is the HTTP request that the guest answers, and Response receives the answer. Without a
	// request, the guest runs as a command. When the context of the run ends, pending reads of the
	// body and writes of the response must end, too.
	Request  *http.Request
	Response http.ResponseWriter
	// Detach is called once if the guest goes on after it has begun its response. It must let another
	// goroutine call send, which returns when the response has ended. By default, it starts one.
	Detach func(send func() error)
	// Stdin is the guest's input. It may be nil.
	Stdin io.Reader
	// Batch has the jobs of a script, which notes in each what becomes of it. It may be nil.
	Batch []*native.Job
	// Stdout and Stderr receive the guest's output. They may be nil. Writes must not block for
	// long.
	Stdout, Stderr io.Writer
	// Attached says that the output goes to a user instead of a log. Writes may then block until the
	// run's context ends, and a script's writes are not made into lines.
	Attached bool
	// Files are mounted in the guest's file system, which always has a directory /tmp.
	Files []files.Mount
	// Scratch is how much the guest may write to its files, in bytes.
	Scratch uint64
	// Reuse lets a guest answer further requests, with everything that it remembers. [Engine.NewPool]
	// uses it.
	Reuse bool
	// Session provides the guest's capabilities. It may be nil. The caller closes it after Run.
	Session *capability.Session
	// Links lets the guest name blobs in responses, and sign URLs for them. It may be nil.
	Links *links.Links
	// Components lets a script call the other components of its app. It may be nil.
	Components native.Components
	// Classes are those of the objects that a script may call, by binding.
	Classes map[string]fact.Class
	// Object is nil unless a script runs as one, or answers the call of an entrypoint.
	Object *objects.Guest
	// Process is nil unless the guest runs as one.
	Process *Process
	// LosesFile is called when the guest changes a file outside of /tmp that ends with it. It may be
	// nil.
	LosesFile func(name string)
	// With RefusesFile, such a change fails instead. With RefusesCommit, it fails if the guest's own
	// SQLite makes it.
	RefusesFile, RefusesCommit func(name string)
	// Remark is told what the guest's own errors don't say. It may be nil.
	Remark func(format string, args ...any)
	// Handler is one that a script must have when it has loaded, such as "queue". It may be empty.
	Handler string

	// starting is called for each function of the host that the guest calls. It may be nil.
	starting func(function string, args []uint64)
	// restored says that the guest will be restored from a snapshot, so it needs no initialization.
	restored bool
	// uninitialized says that the guest will be closed without a request.
	uninitialized bool
	// padding is how many bytes more than its arguments need the guest is told to allocate.
	padding int
	// kept has the handles that a warm guest remembers. It may be nil.
	kept *kept
	// family is nil unless the guest is a process in JavaScript, or a child of one.
	family *family
	// child is nil unless it is such a child.
	child *child
}

// Instance is a guest that is ready to run once.
type Instance struct {
	*sandbox

	name   string
	entry  string      // the function of a core module that a run calls
	run    *abi.Lifted // of the component
	host   *host
	work   *work
	memory *allocator
	tally  *tally
	answer reply   // nil for commands
	family *family // nil unless the guest is the main process of one

	pool    *Pool // takes the sandbox back; may be nil
	atRest  bool  // the guest has ended by itself, so the sandbox can be restored
	unwound bool  // it did so in the middle of a call
	failed  bool  // it did not answer its request
}

// reply is a guest's response to an HTTP request.
type reply interface {
	// Complete reports whether the guest has finished it. Any goroutine may call it.
	Complete() bool
	// Finish is called after the guest has ended. It returns an error if the client has not got a
	// response that the guest could have sent.
	Finish(exited, succeeded bool) error
}

// Exit describes how a run ended: by itself, by a trap or by interruption.
type Exit struct {
	Code        int32  // the exit code, if HasCode is set
	HasCode     bool   // the guest exited
	Trap        string // for example "wasm trap: unreachable executed in func main.run"
	Interrupted bool   // the context was canceled
	OutOfFuel   bool   // the guest used up its fuel
	NoAnswer    string // why the guest has not answered its HTTP request, for example "it printed no response"
}

// Instantiate creates an instance of a module. It returns an [*InvalidModuleError] if the module
// needs more memory than the limit.
func (e *Engine) Instantiate(ctx context.Context, m *Module, s Spec) (_ *Instance, err error) {
	if need := m.MinMemory(); need > s.MemoryLimit {
		return nil, tooLittleMemory(need, s.MemoryLimit)
	}
	if err := m.checkKind(s.Request != nil); err != nil {
		return nil, err
	}
	if err := checkTexts(s); err != nil {
		return nil, err
	}
	e.raiseProcessors()
	s = joinFamily(m, s)
	i, s := e.newInstance(ctx, m, s, &host{engine: e}, e.newWork(m, s))
	i.sandbox = &sandbox{}
	work, memory := i.work, i.memory
	i.openCharges(ctx, nil)
	defer i.closeCharges()
	defer func() {
		if err != nil {
			e.tally.end(i)
		}
	}()
	defer func() {
		if p := recover(); p != nil { // wazero panics if it gets no memory
			switch {
			case memory.need > 0:
				err = tooLittleMemory(memory.need, s.MemoryLimit)
			case memory.err != nil:
				err = memory.err
			default:
				e.log.ErrorContext(ctx, "instantiation panicked", "instance_id", s.Name, "err", p)
				err = fmt.Errorf("instantiate: %v", p)
			}
		}
		if err != nil {
			err = &StartError{Err: err, Used: i.Usage()}
			i.closeHost()
			if i.guest != nil { // some of its modules may have started
				_ = i.close(context.WithoutCancel(ctx))
			}
			memory.free()
		}
	}()
	guest, err := e.protect(ctx, m, memory)
	if err != nil {
		return nil, err
	}
	guest = context.WithValue(guest, hostKey{}, i.host) // start sections may call imports
	defer work.end()                                    // a long start section has taken a slot
	if s.child != nil && work.begin(ctx) != nil {       // a process must not start children beyond its share
		return nil, fmt.Errorf("instantiate: %w", ctx.Err())
	}
	guest = experimental.WithMemoryAllocator(guest, memory)
	switch program := m.compiled.(type) {
	case *scriptCode:
		err = i.instantiateScript(guest, e.runtime, program, s)
	case *codecache.Module:
		i.module, err = program.Instantiate(guest, e.runtime, instanceConfig, s.restored)
	case *component.Code:
		err = i.instantiateComponent(guest, m, program, s)
	}
	if err == nil && m.entry == handleFunction && !s.restored && !s.uninitialized {
		err = i.initialize(guest)
	}
	switch {
	case work.fuel.out:
		return nil, ErrOutOfFuel
	case memory.need > 0:
		return nil, tooLittleMemory(memory.need, s.MemoryLimit)
	case memory.err != nil:
		return nil, memory.err
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("instantiate: %w", ctx.Err())
	case errors.As(err, new(*InvalidModuleError)):
		return nil, err
	case err != nil:
		return nil, errors.New(memory.explain(trapText(err)))
	}
	return i, nil
}

// Explain returns a failure of a guest that has run, with its lack of memory if that came before.
func (i *Instance) Explain(failure string) string { return i.memory.explain(failure) }

// Answered reports whether the guest has finished its response to an HTTP request. Nothing that the
// guest does afterwards changes the response. Any goroutine may call it, also after Run.
func (i *Instance) Answered() bool { return i.answer != nil && i.answer.Complete() }

// newInstance returns an instance without its sandbox, and the spec for its host functions. h is
// new, or belongs to a reused guest.
func (e *Engine) newInstance(ctx context.Context, m *Module, s Spec, h *host, w *work) (*Instance, Spec) {
	i := &Instance{
		name: s.Name, entry: m.entry, tally: e.tally, host: h, work: w,
		memory: &allocator{limit: s.MemoryLimit, reached: s.OutOfMemory},
	}
	if s.family != nil {
		s.family.admit(i, s.child)
	}
	if earlier := h.spec.Session; earlier != nil && s.Session != nil {
		s.Session.Follow(earlier)
	}
	if s.kept != nil {
		s.kept.skip(h, s.Session)
	}
	if s.Detach == nil {
		s.Detach = func(send func() error) { go send() } //nolint:errcheck // Finish returns the error
	}
	h.work, h.ctx = i.work, ctx
	switch {
	case m.entry == handleFunction:
		i.answer = &handling{request: s.Request, response: s.Response}
	case m.entry == scriptEntry && s.Request != nil:
		i.answer = &scriptAnswer{}
	case m.SpeaksCGI() && s.Request != nil:
		s, i.answer = i.host.asCGI(s)
		if m.command != nil { // a goroutine of its own reads the input of a component
			s.Stdin = s.Request.Body
		}
	}
	if s.Attached {
		s.Stdout, s.Stderr = blockingWriter{h, s.Stdout}, blockingWriter{h, s.Stderr}
	}
	if h.spec = s; h.wasi != nil {
		h.wasi.Config = h.preview1Config()
	}
	e.tally.begin(i)
	return i, s
}

var instanceConfig = wazero.NewModuleConfig().
	WithName("").               // anonymous, as a module may have many instances
	WithStartFunctions().       // Run calls _start
	WithRandSource(rand.Reader) // unused, but seeding wazero's own source takes a third of the time

func tooLittleMemory(need, limit uint64) error {
	if need > meter.MaxMemory {
		return invalid("the module starts with %s of memory, but a guest can have at most 4 GiB less 64 KiB: "+
			"build it with less initial memory", humanize.IBytes(need))
	}
	return invalid("the module starts with %s of memory, more than its limit of %s: use --memory %s or more",
		humanize.IBytes(need), humanize.IBytes(limit), flagSize(need))
}

// flagSize formats a size for --memory, rounded up to MiB.
func flagSize(bytes uint64) string { return fmt.Sprintf("%dMiB", (bytes+1<<20-1)>>20) }

func (i *Instance) runCharged(ctx context.Context) (exit Exit) {
	defer func() {
		if p := recover(); p != nil { // a bug in the host must end only this guest
			exit = Exit{Trap: fmt.Sprintf("internal error while running the guest: %v", p)}
		}
	}()
	defer i.tally.end(i)
	defer i.release(ctx)
	i.host.ctx = ctx
	if i.host.work.begin(ctx) != nil {
		return Exit{Interrupted: true}
	}
	defer i.host.work.end()
	defer i.work.spending.end()
	if !i.work.spend(ctx, i) {
		return Exit{Interrupted: true}
	}
	code, err := i.call(context.WithValue(ctx, hostKey{}, i.host))
	if i.answer != nil {
		defer func() {
			i.host.work.end() // the client may be slow
			i.work.spending.rest(&i.work.stack)
			if err := i.answer.Finish(exit.HasCode, exit.HasCode && exit.Code == 0); err != nil {
				exit.NoAnswer, i.failed = err.Error(), true
				if i.reused != nil && i.script == nil && !i.since.IsZero() { // it has answered an earlier request
					exit.NoAnswer += "; if a guest can answer only one request, run it without --http-reuse"
				}
			}
		}()
	}
	var exited *sys.ExitError
	i.unwound = err != nil
	i.atRest = ctx.Err() == nil && !i.host.work.fuel.out && (err == nil || i.guest == nil && errors.As(err, &exited)) &&
		(i.guest == nil || i.guest.AtRest())
	switch {
	case i.host.work.fuel.out:
		return Exit{OutOfFuel: true}
	case err == nil:
		return Exit{HasCode: true, Code: code}
	case !errors.As(err, &exited):
		return Exit{Trap: trapText(err)}
	case ctx.Err() != nil && (exited.ExitCode() == sys.ExitCodeContextCanceled ||
		exited.ExitCode() == sys.ExitCodeDeadlineExceeded):
		return Exit{Interrupted: true}
	}
	return Exit{HasCode: true, Code: int32(exited.ExitCode())}
}

// call calls the guest's main function. If it returns, code is the exit code.
func (i *Instance) call(ctx context.Context) (code int32, err error) {
	if skipped, err := i.host.beginProcess(ctx); skipped || err != nil {
		return 0, err
	}
	if i.guest != nil {
		return i.runComponent(ctx)
	}
	if i.script != nil {
		return i.runScript(ctx)
	}
	i.host.handling, _ = i.answer.(*handling)
	if i.start == nil {
		i.start = i.module.ExportedFunction(i.entry)
		i.host.work.stack.watch(i.start)
	}
	_, err = i.start.Call(ctx)
	return 0, err
}

// release releases what a run has used. The sandbox goes back to its pool if possible.
func (i *Instance) release(ctx context.Context) {
	if i.pool != nil && i.pool.warming != nil {
		i.pool.warming.noteHandles(i)
	}
	i.closeHost()
	if i.pool == nil || !i.atRest || ctx.Err() != nil || !i.pool.recycle(i) {
		_ = i.close(context.WithoutCancel(ctx)) // ctx may be canceled, but the module must be closed anyway
	}
}

// closeHost ends everything that may still access the guest's memory.
func (i *Instance) closeHost() {
	i.host.close()
	if i.reused == nil {
		i.host.closeKept()
	}
	if i.guest != nil {
		i.guest.Close()
		i.guest.World.(*world.Guest).Close()
	}
}

// Close releases an instance that was not run.
func (i *Instance) Close(ctx context.Context) error {
	defer i.tally.end(i)
	i.closeHost()
	return i.close(ctx)
}

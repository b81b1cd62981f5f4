package runtime

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tetratelabs/wazero"
	"golang.org/x/sync/singleflight"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/runtime/codecache"
	"github.com/wasmatrix/wasmatrix/runtime/component"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/guard"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// Module is compiled code, shared by all its instances. Callers of Compile must release it.
type Module struct {
	engine *Engine
	hash   string
	ready  chan struct{} // closed when compiled or err is set

	compiled program
	entry    string // the function that a run calls; empty for components
	server   bool   // it exports serverFunction
	// What a run of a component calls: as a command, or for an HTTP request. One may be nil.
	command, handler *abi.Lifted

	// With guard pages, the code with bounds checks is only compiled when a guest needs it.
	load     func(context.Context) ([]byte, error)
	checking singleflight.Group
	checked  atomic.Bool

	err error
	// units is how many units of metering its guests use in a quantum, or 0 before that is known.
	units atomic.Int64

	size int64 // roughly the bytes of memory that it takes

	users    int       // guarded by Engine.mu
	released time.Time // when the last user left; guarded by Engine.mu
}

// program is compiled code: a [codecache.Module], a [component.Code] or a [scriptCode].
type program interface {
	// Memories returns the number of memories of a guest.
	Memories() int
	Close(context.Context) error
}

// Compile returns a module's code from memory, from disk, or by compiling the bytes that load
// returns. Concurrent callers with the same hash share one compilation. It returns an
// [*InvalidModuleError] if the module can't run. It may call load again while the module is in use.
// Apps take turns: see [share.WithApp].
func (e *Engine) Compile(ctx context.Context, hash string, load func(context.Context) ([]byte, error)) (*Module, error) {
	m, first := e.acquire(hash)
	if first {
		m.load = load
		// The compilation continues if the caller gives up, as others may be waiting for it.
		e.work.Go(func() {
			measure := func(ctx context.Context) ([]byte, error) {
				module, err := load(ctx)
				if m.size == 0 { // a repair loads the module while others read the size
					m.size = loadedPerByte * int64(len(module))
				}
				return module, err
			}
			m.compiled, m.err = e.compile(guard.With(context.WithoutCancel(ctx), e.room != nil), hash, measure)
			m.entry, m.server = entryOf(m.compiled), isServer(m.compiled)
			if c, ok := m.compiled.(*component.Code); ok && m.err == nil {
				m.command, m.handler = command(c.Plan), handler(c.Plan)
			}
			if m.err == nil {
				e.metrics.found()
			} else {
				e.metrics.failed.Inc()
			}
			close(m.ready)
		})
	} else {
		e.metrics.memory.Inc()
	}
	select {
	case <-m.ready:
	case <-ctx.Done():
		e.work.Go(func() { // release the module when it is compiled
			<-m.ready
			m.Release()
		})
		return nil, ctx.Err()
	}
	if m.err != nil {
		m.Release()
		return nil, m.err
	}
	return m, nil
}

func (e *Engine) acquire(hash string) (m *Module, first bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if m = e.modules[hash]; m != nil {
		if m.users == 0 {
			e.unused = slices.DeleteFunc(e.unused, func(u *Module) bool { return u == m })
		}
		m.users++
		return m, false
	}
	m = &Module{engine: e, hash: hash, ready: make(chan struct{}), users: 1}
	e.modules[hash] = m
	return m, true
}

// compile returns the code from the cache, where a child process may have to put it first.
func (e *Engine) compile(
	ctx context.Context, hash string, load func(context.Context) ([]byte, error),
) (compiled program, err error) {
	defer func() {
		if p := recover(); p != nil { // a compiler bug must affect only this module
			e.log.ErrorContext(ctx, "the compiler panicked", "module", hash, "err", p)
			compiled, err = nil, invalid("the compiler failed for this module (%v)", p)
		}
	}()
	ctx, record := e.recordFiles(ctx, hash)
	defer func() {
		if compiled != nil {
			record()
		}
	}()
	if !e.compilesInChild(hash) {
		return e.compileHere(ctx, load, true)
	}
	here := onlyCached(ctx)
	loadHere := func(context.Context) ([]byte, error) { return load(ctx) }
	compiled, err = e.compileHere(here, loadHere, false)
	if !errors.Is(err, context.Canceled) {
		return compiled, err
	}
	if err := e.compileOnce(ctx, hash, load); err != nil {
		return nil, err
	}
	compiled, err = e.compileHere(here, loadHere, true)
	if errors.Is(err, context.Canceled) {
		err = errors.New("the compiled code was deleted from the cache before the module could start: start it again")
	}
	return compiled, err
}

func (e *Engine) compilesInChild(hash string) bool {
	return hasCompiler && e.cacheDir != "" && keptHash.MatchString(hash)
}

// keptHash matches the hashes of modules. Modules with other names are compiled in this process.
var keptHash = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

// compileHere compiles a module in this process. If ctx is canceled, it returns [context.Canceled]
// unless the code is in the cache. Only if anew is set, it may also meter the module.
func (e *Engine) compileHere(ctx context.Context, load func(context.Context) ([]byte, error), anew bool) (program, error) {
	app := share.AppIn(ctx)
	e.compiling.Take(context.WithoutCancel(ctx), app, 1)
	defer e.compiling.Give(app, 1)
	bytes, err := load(ctx)
	if err != nil {
		return nil, fmt.Errorf("load the module: %w", err)
	}
	defer e.returnGarbage(len(bytes))
	if err := Check(bytes); err != nil {
		return nil, err
	}
	loading := e.memory.Open(ram.Use{For: ram.Code, Heap: true})
	defer loading.Close()
	if err := loading.Take(e.life, e.codeShare(loadingPeak(bytes))); err != nil {
		return nil, fmt.Errorf("load the module: %w", err)
	}
	makeRoomFor(len(bytes))
	if script.Is(bytes) {
		return e.compileScript(ctx, bytes, anew)
	}
	if isComponent(bytes) || runsAsComponent(bytes) {
		c, err := e.compileComponent(ctx, bytes, anew)
		if err != nil {
			return nil, err
		}
		return c, nil
	}
	rewriting := codecache.Rewriting{Elements: maxElements, Reload: load}
	if anew {
		rewriting.Do = e.meter
	}
	m, err := e.code.Compile(ctx, bytes, rewriting)
	if err != nil {
		return nil, explainCompilation(err)
	}
	if err := e.checkInterface(bytes); err != nil { // the node was downgraded since the module was metered
		return nil, errors.Join(err, m.Close(ctx))
	}
	return m, nil
}

// explainCompilation blames the module for an error of the cache, unless it has another cause.
func explainCompilation(err error) error {
	if errors.As(err, new(*InvalidModuleError)) || errors.Is(err, codecache.ErrNotStored) || errors.Is(err, context.Canceled) {
		return err
	}
	return compileError(err)
}

// meter adds metering to a core module that isn't part of a component. It returns an
// [*InvalidModuleError] if the module can't run.
func (e *Engine) meter(ctx context.Context, module []byte) ([]byte, error) {
	bounded, err := meter.Bound(meter.Divide(module), maxElements)
	if err != nil {
		return nil, boundError(err)
	}
	if err := e.checkInterface(bounded); err != nil {
		return nil, err
	}
	metered, err := rewrite(ctx, bounded)
	if errors.Is(err, meter.ErrReserved) {
		return nil, invalid("%v: rename them", err)
	}
	return metered, err
}

// SpeaksCGI reports whether the module is a command. These answer HTTP requests as CGI programs.
// `spin registry push` turns such modules into components for WASI 0.2.
func (m *Module) SpeaksCGI() bool {
	if m.command == nil {
		return m.entry == startFunction
	}
	return m.handler == nil && len(m.command.Type.Params) == 0 && !m.command.Type.Async
}

// MayGoOn reports whether guests may compute after they have finished the response to an HTTP
// request. Only components and scripts can do that.
func (m *Module) MayGoOn() bool { return m.entry == "" || m.entry == scriptEntry }

// MinMemory returns the module's initial linear memory in bytes, if it exports that memory.
// Otherwise the size is only known at instantiation.
func (m *Module) MinMemory() uint64 {
	core, ok := m.compiled.(wazero.CompiledModule)
	if !ok { // the memories of a component are not known
		return 0
	}
	var pages uint64
	if shared, ok := core.(*codecache.Module); ok {
		pages = uint64(shared.Pages())
	}
	for _, mem := range core.ExportedMemories() {
		pages += uint64(mem.Min())
	}
	return pages * pageBytes
}

package runtime

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	goruntime "runtime"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/runtime/codecache"
	"github.com/wasmatrix/wasmatrix/runtime/guard"
	"github.com/wasmatrix/wasmatrix/runtime/js/bindings"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/preview1"
)

// Config configures an engine.
type Config struct {
	// CacheDir caches compiled code between runs. Several engines may share it. Without it, the
	// engine compiles in this process.
	CacheDir string
	// ScratchDir is where guests' files are stored. New empties it. The default is the system's
	// directory for temporary files.
	ScratchDir string
	// DiskFull reports whether guests may not use more space in ScratchDir. It may be nil.
	DiskFull func() bool
	// Memory is the budget of the node. It may be nil.
	Memory *ram.Budget
	// MaxCompiles is the number of modules that are loaded from the cache at the same time, or
	// compiled in this process. The default is one less than the number of cores, but at least one,
	// so that compiling never takes the whole machine. Another app may load one more module, because a
	// large one keeps its turn while it waits for memory.
	MaxCompiles int
	// RaiseProcessors raises GOMAXPROCS when the first guest runs, so that guests in tight loops
	// always leave a processor for the rest of the node.
	RaiseProcessors bool
	// BoundsChecks turns guard pages off.
	BoundsChecks bool
	Log          *slog.Logger
	// Registerer receives the metrics. It may be nil.
	Registerer prometheus.Registerer
}

// maxChildren limits the memory of all compilers, and lets small modules pass a large one.
const maxChildren = 2

// Engine compiles and runs modules. Its methods are safe for concurrent use.
type Engine struct {
	log        *slog.Logger
	cache      *codecache.Compiled // nil for none
	code       *codecache.Cache
	runtime    wazero.Runtime
	room       *guard.Room // nil without guard pages
	memory     *ram.Budget // may be nil
	turns      *turns
	tally      *tally
	idle       *idleGuests
	offered    map[string]map[string]api.FunctionDefinition // guest imports by module and name
	compiling  *share.Pool                                  // turns to load or compile in this process
	children   *share.Pool                                  // child processes that somebody waits for
	background yielding                                     // the child process of Prepare
	// childMemory is the maximum memory of each child process in bytes.
	childMemory     int
	cacheDir        string
	scratchDir      string
	diskFull        func() bool
	crashes         crashes
	progress        *progress
	life            context.Context //nolint:containedctx // of child processes, which outlive requests
	stop            context.CancelFunc
	work            sync.WaitGroup // running compilations
	raiseProcessors func()         // called for each guest
	metrics         metrics
	garbage         *time.Timer // see returnGarbage

	dropping sync.Mutex // held while unused modules are closed, which Close waits for

	mu      sync.Mutex // guards the fields below
	modules map[string]*Module
	unused  []*Module // compiled modules without users, least recently used first
	// expiry drops unused modules when they are too old.
	expiry *time.Timer
	needed map[string]bool // by hash; nil until [Engine.Keep] has had a complete list
}

// New returns an engine.
func New(ctx context.Context, cfg Config) (*Engine, error) {
	if cfg.MaxCompiles == 0 {
		cfg.MaxCompiles = max(1, goruntime.NumCPU()-1)
	}
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	e := &Engine{
		log:         cfg.Log,
		compiling:   share.NewPool(share.Limits{Size: cfg.MaxCompiles, Spare: 1}),
		children:    share.NewPool(share.Limits{Size: maxChildren}),
		memory:      cfg.Memory,
		cacheDir:    cfg.CacheDir,
		garbage:     newGarbageTimer(),
		scratchDir:  cfg.ScratchDir,
		diskFull:    cfg.DiskFull,
		childMemory: compilerMemory,
		modules:     map[string]*Module{},
		tally:       newTally(),
		idle:        newIdleGuests(cfg.Memory),
		progress:    newProgress(),

		raiseProcessors: processorRaiser(cfg.RaiseProcessors),
	}
	e.life, e.stop = context.WithCancel(context.WithoutCancel(ctx))
	e.expiry = time.AfterFunc(unusedFor, e.dropExpired)
	e.turns = newTurns(goruntime.GOMAXPROCS(0))
	context.AfterFunc(e.life, e.memory.OnShortage(e.idle.shrink))
	context.AfterFunc(e.life, bindings.ChargeCache(e.memory))
	if !cfg.BoundsChecks {
		e.openRoom(ctx)
	}
	var err error
	if cfg.ScratchDir != "" {
		if err := errors.Join(os.RemoveAll(cfg.ScratchDir), os.MkdirAll(cfg.ScratchDir, 0o700)); err != nil {
			return nil, fmt.Errorf("prepare the directory for guests' files: %w", err)
		}
	}
	rc := wazero.NewRuntimeConfig().WithCoreFeatures(api.CoreFeaturesV2 | experimental.CoreFeaturesExtendedConst)
	if cfg.CacheDir != "" {
		if e.cache, err = codecache.OpenCompiled(cfg.CacheDir, cfg.Log); err != nil {
			return nil, err //nolint:wrapcheck // it names the cache
		}
		rc = rc.WithCompilationCache(e.cache.CompilationCache)
	}
	e.runtime = wazero.NewRuntimeWithConfig(ctx, rc)
	err = errors.Join(preview1.Offer(ctx, e.runtime, findGuest), e.offerImports(ctx, e.runtime),
		e.offerRefill(ctx, e.runtime), offerScriptCall(ctx, e.runtime))
	if err != nil {
		return nil, errors.Join(err, e.Close(ctx))
	}
	if e.code, err = codecache.Open(cfg.CacheDir, e.runtime, e.cache, cfg.Log); err != nil {
		return nil, errors.Join(err, e.Close(ctx))
	}
	e.code.Memory = e.memory.Open(ram.Use{For: ram.Code})
	context.AfterFunc(e.life, e.memory.OnShortage(e.shrinkCode))
	if e.crashes, err = openCrashes(e.code.Dir()); err != nil {
		return nil, errors.Join(err, e.Close(ctx))
	}
	if err := e.registerMetrics(cfg.Registerer, cfg.CacheDir); err != nil {
		return nil, errors.Join(err, e.Close(ctx))
	}
	e.offered = map[string]map[string]api.FunctionDefinition{}
	for _, name := range []string{preview1.ModuleName, abiModule} {
		e.offered[name] = e.runtime.Module(name).ExportedFunctionDefinitions()
	}
	return e, nil
}

// Close interrupts compilations and releases all resources. No instance may be running.
func (e *Engine) Close(ctx context.Context) error {
	e.stop()
	e.work.Wait()
	e.DropIdleCode()
	e.expiry.Stop()
	e.turns.watch.Wait()
	e.garbage.Stop()
	err := e.runtime.Close(ctx)
	if e.cache != nil {
		err = errors.Join(err, e.cache.Close(ctx))
	}
	if err != nil {
		return fmt.Errorf("close the engine: %w", err)
	}
	return nil
}

// ScratchDir returns the directory for the temporary files of guests.
func (e *Engine) ScratchDir() string { return e.scratchDir }

// Memory returns the budget of the node, or nil.
func (e *Engine) Memory() *ram.Budget { return e.memory }

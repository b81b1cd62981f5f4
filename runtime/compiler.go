package runtime

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	goruntime "runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/tetratelabs/wazero/experimental"
	"golang.org/x/sync/singleflight"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/runtime/codecache"
	"github.com/wasmatrix/wasmatrix/runtime/guard"
)

// Modules are compiled in child processes, so that a hostile or large module can't use up the
// node's memory and CPU. The child stores the code in the cache directory, and the node loads it
// from there.
const (
	compilerCommand = "compile-module"
	// guardVariable tells a child in its environment whether to compile for guard pages.
	guardVariable = "GUARD_PAGES"
	// compilerMemory is the maximum memory of a child, beside some copies of the module. CPython 3.14
	// has 850 MB in use at once. With a limit of 1 GiB, collecting garbage takes most of the time.
	compilerMemory, copies = 2 << 30, 4
	// compilerTime is the maximum CPU time of a child. CPython needs 20 s.
	compilerTime = 5 * time.Minute
	// exitInvalid is the exit code of a child if the module can't run. The reason is in its output.
	exitInvalid = 3
)

// priority is the priority of a compiler.
type priority struct{ nice, workers int }

var (
	// foreground is for modules that users wait for. While the node or its guests use all cores, such
	// a compiler gets a tenth of them. With the lowest priority it would get a hundredth, and modules
	// would take too long to start on a busy node. Each worker needs memory of its own.
	foreground = priority{nice: 10, workers: min(4, goruntime.NumCPU())}
	background = priority{nice: 19, workers: 1}
)

// hasCompiler reports whether this program can run as a compiler.
var hasCompiler bool

// CompilerMain must be called at the start of main by programs that compile modules in child
// processes. In a child, it compiles a module, and main must exit with the returned code. In
// programs that don't call it, and where programs can't start themselves because /proc is missing,
// engines compile in their own process.
func CompilerMain() (exit int, isChild bool) {
	if len(os.Args) != 8 || os.Args[1] != compilerCommand {
		_, err := identifyProgram()
		hasCompiler = err == nil
		return 0, false
	}
	code, err := compileStdin(Config{CacheDir: os.Args[2], BoundsChecks: true}, os.Args[3], os.Args[4:])
	if err != nil {
		_, _ = os.Stdout.WriteString(err.Error()) // if that fails, the node is gone
	}
	return code, true
}

// compileStdin reads a module from stdin and stores its code in the cache.
func compileStdin(cfg Config, hash string, numbers []string) (exit int, err error) {
	var size, limit, nice, workers int
	if _, err := fmt.Sscan(strings.Join(numbers, " "), &size, &limit, &nice, &workers); err != nil {
		return 1, fmt.Errorf("read the arguments: %w", err)
	}
	goruntime.GOMAXPROCS(workers) // otherwise, the garbage collector uses all cores
	collectSoon()
	debug.SetMemoryLimit(int64(limit) * 3 / 4)
	if err := restrict(uint64(limit), nice); err != nil {
		return 1, fmt.Errorf("limit the compiler: %w", err)
	}
	if nice == background.nice {
		if err := useIdleCPU(); err != nil {
			return 1, err
		}
	}
	module, err := codecache.Receive(cfg.CacheDir, os.Stdin, size)
	if err != nil {
		return 1, fmt.Errorf("receive the module: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() { // stdin stays open as long as the node runs
		_, _ = io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	e, err := New(ctx, cfg)
	if err != nil {
		return 1, err
	}
	if os.Getenv(guardVariable) == "true" {
		e.room = &guard.Room{} // it runs no guests
	}
	ctx = experimental.WithCompilationWorkers(ctx, workers)
	_, err = e.Compile(ctx, hash, func(context.Context) ([]byte, error) { return module, nil })
	if _, invalid := errors.AsType[*InvalidModuleError](err); invalid {
		return exitInvalid, err
	}
	if err != nil {
		return 1, err
	}
	return 0, nil
}

// compilers has the compilations of all engines in this process. Those of `wasmatrix dev` share a
// cache, where each compilation in progress counts as a crash.
var compilers singleflight.Group

// compileOnce compiles a module into the cache, or waits for another engine that does.
func (e *Engine) compileOnce(ctx context.Context, hash string, load func(context.Context) ([]byte, error)) error {
	for {
		own := false
		_, err, _ := compilers.Do(fmt.Sprintln(e.cacheDir, hash, guard.In(ctx)), func() (any, error) {
			own = true
			return nil, e.compileInChild(ctx, hash, load)
		})
		if own || err == nil {
			return err
		}
	}
}

// compileInChild compiles a module into the cache.
func (e *Engine) compileInChild(ctx context.Context, hash string, load func(context.Context) ([]byte, error)) error {
	defer e.background.pause()()
	app := share.AppIn(ctx)
	if !e.children.Take(e.life, app, 1) {
		return errClosing
	}
	defer e.children.Give(app, 1)
	module, err := load(ctx)
	if err != nil {
		return fmt.Errorf("load the module: %w", err)
	}
	if err := e.crashes.begin(hash); err != nil {
		return err
	}
	crashed, err := e.runCompiler(guard.With(e.life, guard.In(ctx)), hash, module, foreground)
	if !crashed {
		return errors.Join(err, e.crashes.forget(hash))
	}
	e.log.ErrorContext(ctx, "the compiler has failed", "module", hash, "err", err)
	return errors.Join(err, e.crashes.explain(hash, err))
}

var errClosing = errors.New("the node is stopping")

// runCompiler runs a child process, which ends with life. crashed reports whether it crashed or
// exceeded a limit.
func (e *Engine) runCompiler(life context.Context, hash string, module []byte, p priority) (crashed bool, err error) {
	program, err := ThisProgram()
	if err != nil {
		return false, err
	}
	if p == background { // before the charge, because a compiler that waits for it asks only once
		defer e.memory.OnShortage(e.endPreparation)()
	}
	peak, account := e.codeShare(CompilerPeak(module)), e.memory.Open(ram.Use{For: ram.Compilers})
	defer account.Close()
	if err := account.Take(life, peak); err != nil {
		return false, fmt.Errorf("start the compiler: %w", err)
	}
	memory := e.childMemory + copies*len(module)
	var output, trace bytes.Buffer
	child := exec.CommandContext(life, program) //nolint:gosec // it is this program
	child.Args = []string{
		os.Args[0], compilerCommand, e.cacheDir, hash, strconv.Itoa(len(module)), strconv.Itoa(memory),
		strconv.Itoa(p.nice), strconv.Itoa(p.workers),
	}
	child.Env = []string{guardVariable + "=" + strconv.FormatBool(guard.In(life))}
	child.Stdout, child.Stderr = &output, &trace
	isolate(child)
	endWithNode(child)
	goruntime.LockOSThread() // the thread must live as long as the child
	defer goruntime.UnlockOSThread()
	input, err := child.StdinPipe()
	if err == nil {
		err = child.Start()
	}
	if err != nil {
		return false, fmt.Errorf("start the compiler: %w", err)
	}
	e.progress.begin(hash, compilation{pid: child.Process.Pid, size: len(module), began: time.Now()})
	var watching sync.WaitGroup
	defer watching.Wait()
	ended := make(chan struct{})
	defer close(ended)
	watching.Go(func() { e.chargeCompiler(account, peak, child.Process.Pid, ended) })
	if p == background {
		watching.Go(func() { spareNode(child.Process, ended) })
	}
	size := len(module)
	_, _ = input.Write(module) // fails if the child ends first
	makeRoomFor(size)
	err = child.Wait() // closes the pipe
	var used time.Duration
	if err == nil {
		used = child.ProcessState.UserTime() + child.ProcessState.SystemTime()
	}
	e.progress.end(hash, used)
	said, state, first := output.String(), child.ProcessState, firstLine(trace.String())
	switch {
	case err == nil:
		return false, nil
	case e.life.Err() != nil:
		return false, errClosing
	case life.Err() != nil:
		return false, context.Cause(life)
	case state.ExitCode() == exitInvalid:
		return false, &InvalidModuleError{Reason: said}
	case said != "":
		return false, errors.New(said)
	case state.UserTime()+state.SystemTime() >= compilerTime*19/20: // the kernel counts less exactly for the limit
		return true, invalid("compiling the module takes more than %s of CPU time: %s", compilerTime, smallerHint)
	case lacksMemory.MatchString(first):
		return true, invalid("compiling the module takes more than %s of memory: %s", humanize.IBytes(uint64(memory)), smallerHint)
	case strings.Contains(trace.String(), "SIGBUS"): // a large module is mapped
		return false, fmt.Errorf("the compiler could not read a file in %s: check that disk, and try again", e.cacheDir)
	case wasKilled(state): // the module may compile when the host has more memory
		return false, fmt.Errorf("the compiler was killed, perhaps because this node has too little free memory: %w", err)
	}
	return true, fmt.Errorf("the compiler has crashed: %w %s", err, first)
}

// wasKilled reports whether the kernel or another process has ended a child.
func wasKilled(state *os.ProcessState) bool {
	status, ok := state.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && (status.Signal() == syscall.SIGKILL || status.Signal() == syscall.SIGTERM)
}

// lacksMemory matches what a child writes when it gets no more memory, also for a thread. The words
// are those of Go's runtime, the C library and the race detector.
var lacksMemory = regexp.MustCompile(`out of memory|allocate|reserve|mmap|map pages|new OS thread|pthread_create`)

func firstLine(s string) string {
	first, _, _ := strings.Cut(s, "\n")
	return first
}

// identifyProgram returns text that is different for another version of the program.
func identifyProgram() (string, error) {
	path, err := ThisProgram()
	if err != nil {
		return "", err
	}
	info, err := os.Stat(path)
	if err != nil {
		return "", fmt.Errorf("identify this program: %w", err)
	}
	return fmt.Sprintf("%d bytes of %s", info.Size(), info.ModTime().UTC()), nil
}

const smallerHint = "split its largest functions or the module, or build it with optimization and less inlining"

// onlyCached returns a context for wazero with which it loads code from the cache, but doesn't
// compile: only concurrent compilations can be canceled, and this one is from the start.
func onlyCached(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancel(experimental.WithCompilationWorkers(ctx, 2))
	cancel()
	return ctx
}

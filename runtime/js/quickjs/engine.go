package quickjs

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

var le = binary.LittleEndian

// Engine is the engine in one guest. Its methods panic with the error if the guest traps or is
// interrupted. Those that return a [Value] give it to the caller, who frees it.
type Engine struct {
	// Unrecorded hides the patterns that are compiled meanwhile from [Engine.KeepLastMatch].
	Unrecorded bool
	// MemoryOfOthers returns how many bytes of the limit other guests have. It may be nil.
	MemoryOfOthers func() int

	module api.Module
	memory api.Memory
	ctx    context.Context //nolint:containedctx // of the current run
	host   Host

	runtime, context uint64
	scratches        uint32
	limit            uint32 // of the memory, in bytes

	level  int // how many calls of the host are in progress
	levels []*level
}

// Host is what the engine calls.
type Host interface {
	// Call runs a function that [Engine.NewFunction] has made. It doesn't own the arguments.
	Call(function int, args []Value) Value
	// Rejected says that a promise was rejected without a handler, or has got one afterwards. It
	// doesn't own the values.
	Rejected(promise, reason Value, handled bool)
	// WithoutSets returns a pattern for the flag u that matches the same as one for the flag v, or
	// throws. It doesn't own the pattern.
	WithoutSets(pattern Value) Value
	// Watch gets each function whose stack may grow.
	Watch(f api.Function)
	// Unwatch gets each function that the engine has forgotten during a run.
	Unwatch(f api.Function)
	// Yield is called during long work.
	Yield()
}

// The engine doesn't use the first 1024 bytes of its memory. The host has these addresses there.
const (
	runtimeAt = 512 + 8*iota
	contextAt
	scratchesAt
	randomAt // the address of Math.random's state
	rootAt
	dueAt        // the size of the heap above which a collection is due
	mayRetryAt   // see [retryAllocations]
	keptAt       // see [keepCaptured]
	carrierAt    // see [Engine.Carry]; zero if there is none
	lastMatchAt  // see [Engine.KeepLastMatch]; zero if there is no array
	matchedAt    // the result of exec, while it is put into that array
	matchFlagsAt // the flags of the pattern that has run last
	argumentsAt  // two values, for the functions that [Module] adds
	_
	carriedAt // three values, likewise

	seedAt = 256 // see [Engine.Start]
)

// New returns the engine of a guest that runs [Module], with metering.
func New(module api.Module) *Engine { return &Engine{module: module, memory: module.Memory()} }

// Begin begins a run. The guest is new, or has its memory from an earlier run or a snapshot.
func (e *Engine) Begin(ctx context.Context, host Host, memoryLimit int) {
	e.ctx, e.host, e.level, e.limit = ctx, host, 0, uint32(memoryLimit)
	e.runtime, e.context, e.scratches = uint64(e.numberAt(runtimeAt)), uint64(e.numberAt(contextAt)), e.numberAt(scratchesAt)
	if e.context != 0 {
		e.reseed()
	}
}

// End ends a run, so that an idle guest keeps nothing of it.
func (e *Engine) End() { e.ctx, e.host = nil, nil }

// reseed gives Math.random a new state, which must not be zero.
func (e *Engine) reseed() {
	le.PutUint64(e.view(e.numberAt(randomAt), 8), rand.Uint64()|1) //nolint:gosec // seeded by the system
}

// ForgetFunctions releases the call stacks.
func (e *Engine) ForgetFunctions() {
	for _, l := range e.levels {
		for _, f := range l.functions[:initialize] {
			if f != nil && e.host != nil {
				e.host.Unwatch(f)
			}
		}
	}
	e.levels = nil
}

// HasFunctions reports whether there are call stacks to release.
func (e *Engine) HasFunctions() bool { return e.levels != nil }

// The engine comes with a stack of 64 KiB. Ours is enough for about 2,000 calls.
// Below the limit, C functions that don't check it have a margin.
const stackBytes, stackMargin = 1 << 20, 64 << 10

// ErrMemory means that the guest's memory is too small for the engine.
var ErrMemory = errors.New("the engine has too little memory: raise --memory")

// Start starts the engine in a new guest. The keys of its hash tables come from the seed.
func (e *Engine) Start(seed [64]byte) error {
	e.call(initialize)
	copy(e.view(seedAt, uint32(len(seed))), seed[:])
	stack := uint32(e.call(malloc, stackBytes+allScratches))
	if stack == 0 {
		return ErrMemory
	}
	e.scratches = stack + stackBytes
	e.module.ExportedGlobal(meter.Global(0)).(api.MutableGlobal).Set(uint64(e.scratches))
	if e.runtime = uint64(uint32(e.call(jsNewRuntime))); e.runtime == 0 {
		return ErrMemory
	}
	e.call(jsSetGCThreshold, e.runtime, math.MaxUint32) // see collect.go
	e.collect()
	if e.context = uint64(uint32(e.call(jsNewContext, e.runtime))); e.context == 0 {
		return ErrMemory
	}
	e.call(jsSetHostPromiseRejectionTracker, e.runtime, uint64(adapted().tracker), 0)
	random, err := e.findRandom()
	if err != nil {
		return err
	}
	for n, address := range []uint64{e.runtime, e.context, uint64(e.scratches), random} {
		le.PutUint64(e.view(runtimeAt+8*uint32(n), 8), address)
	}
	e.reseed()
	return e.limitStack(stack + stackMargin)
}

// structBytes is more than the size of JSRuntime and JSContext.
const structBytes = 1024

// limitStack sets JSRuntime.stack_limit, which follows stack_size and stack_top. The API of
// [Older] always sets it to zero in WebAssembly.
func (e *Engine) limitStack(lowest uint32) error {
	const mark = 0x5afe57ac
	e.call(jsSetMaxStackSize, e.runtime, mark)
	runtime := e.view(uint32(e.runtime), structBytes)
	at := bytes.Index(runtime[:structBytes-8], le.AppendUint32(nil, mark))
	if at < 0 {
		return errors.New("the engine's limit of the stack was not found")
	}
	le.PutUint32(runtime[at+8:], lowest)
	return nil
}

// findRandom returns the address of JSContext.random_state: the number that Math.random changes by
// one step of xorshift.
func (e *Engine) findRandom() (uint64, error) {
	before := slices.Clone(e.view(uint32(e.context), structBytes))
	e.Free(e.Evaluate(e.Compile("", []byte("Math.random()"), false)))
	after := e.view(uint32(e.context), structBytes)
	for at := 0; at < structBytes; at += 8 {
		x := le.Uint64(before[at:])
		x ^= x >> 12
		x ^= x << 25
		if x ^= x >> 27; x != 0 && x == le.Uint64(after[at:]) {
			return e.context + uint64(at), nil
		}
	}
	return 0, errors.New("the state of Math.random was not found")
}

// Called handles a call of the engine's import. stack has its parameters, and gets its result.
func (e *Engine) Called(stack []uint64) {
	function, count, at, handled := int32(stack[0]), uint32(stack[1]), uint32(stack[2]), uint8(stack[3]) != 0
	if e.level++; e.level == levels {
		panic(errNested)
	}
	args := make([]Value, min(count, mostArguments))
	for n := range args {
		args[n] = e.valueAt(at + uint32(n)*valueBytes)
	}
	var result Value
	switch {
	case function == trackerMagic && len(args) == 2:
		e.host.Rejected(args[0], args[1], handled)
	case function == compilerMagic && len(args) == 2:
		result = e.compileRegExp(args[0], args[1])
	case function == collectorMagic:
		e.collect()
	default:
		result = e.host.Call(int(function), args)
	}
	le.PutUint64(e.view(e.scratch(), valueBytes), uint64(result))
	stack[0] = uint64(e.scratch())
	e.level--
}

// mostArguments is how many arguments a function of the host gets.
const mostArguments = 32

// Root returns the one value that the host keeps between runs.
func (e *Engine) Root() Value { return e.valueAt(rootAt) }

// SetRoot takes that value.
func (e *Engine) SetRoot(v Value) { le.PutUint64(e.view(rootAt, valueBytes), uint64(v)) }

// RunJobs runs the reactions of promises and other microtasks until there are none. It stops at one
// that throws, and reports whether it has run all.
func (e *Engine) RunJobs() bool {
	e.collectIfDue()
	for {
		if result := int32(e.call(jsExecutePendingJob, e.runtime, uint64(e.scratch()))); result <= 0 {
			return result == 0
		}
	}
}

package wasm

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"

	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"

	"github.com/wasmatrix/wasmatrix/runtime/guard"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Functions are those that live.ts declares.
var Functions = native.Functions{
	"wasmOutline": func(c *native.Call) (any, error) {
		code, err := codeOf(c)
		if err != nil {
			return nil, err
		}
		return native.AsJSON(code.outline)
	},
	"wasmCustomSections": func(c *native.Call) (any, error) {
		code, err := codeOf(c)
		if err != nil {
			return nil, err
		}
		return code.customSections(c.Text(1)), nil
	},
	"wasmFind": find, "wasmInstantiate": instantiate, "wasmClose": ofInstance(closeInstance), "wasmCall": ofInstance(callExport),
	"wasmGrow": ofInstance(grow), "wasmSave": ofInstance(save), "wasmGlobal": ofInstance(accessGlobal),
	"wasmTable": ofInstance(accessTable),
}

const (
	pageBytes = 64 << 10
	// mostLive limits the instances that wazero has for a run. live.ts suspends the others.
	mostLive = 8
)

// Host is what the runtime does for the instances of a script. Its [native.Guest] implements this.
type Host interface {
	// Imported returns the code of a file, or nil.
	Imported(name string) *Code
	// Compile makes a module of a process known to Imported, or says why the module can't run.
	Compile(name string, module []byte) (refusal string, err error)
	// Watch counts the call stack of a function as the guest's, until Unwatch.
	Watch(f api.Function)
	Unwatch(f api.Function)
	// Retire counts the fuel that an instance has used, before it is closed.
	Retire(m api.Module)
}

// instances are those of a run.
type instances struct {
	native.Handles[*instance]

	depth int // of the calls in progress
}

// HasInstances reports whether a script has state outside of its memory.
func HasInstances(r *native.Run) bool { return len(native.State[instances](r).All) > 0 }

// Close closes all instances. None may outlast its run: a restored guest has less memory.
func (all *instances) Close() {
	for _, i := range all.All {
		i.close()
	}
}

// instance is an instance of wazero. It is also its own memory, and the allocator of that.
type instance struct {
	*Code

	run    *native.Run
	host   Host
	handle int
	module api.Module
	memory []byte // a view of the engine's memory
	// idle has a function that isn't running, for some exports. Each has a call stack.
	idle    map[int]api.Function
	running int
	growing bool
	// initial has the tables of functions as they were at first.
	initial [][]uintptr
	fatal   any // what the engine has panicked with, while this instance waited for it
}

// find returns the name of the module with the given bytes, and why it can't run if that is so.
// Only a process compiles a module that the deploy hasn't imported.
func find(c *native.Call) (any, error) {
	hash := sha256.New()
	for part := range slices.Chunk(c.Bytes(0), pageBytes) {
		hash.Write(part)
		c.Yield()
	}
	name, host := "sha256:"+hex.EncodeToString(hash.Sum(nil)), c.Guest.(Host)
	switch {
	case host.Imported(name) != nil:
		return []any{name, ""}, nil
	case c.Process == nil:
		return []any{name, onlyProcesses}, nil
	}
	refusal, err := host.Compile(name, c.Bytes(0))
	return []any{name, refusal}, err
}

const onlyProcesses = "Wasm code generation disallowed by embedder: " +
	"import the file instead, as in import module from './code.wasm'"

func codeOf(c *native.Call) (*Code, error) {
	if code := c.Guest.(Host).Imported(c.Text(0)); code != nil {
		return code, nil
	}
	return nil, native.TypeError("the script has not imported %.200s", c.Text(0))
}

// instantiate takes the name of a file, the memory, and the result of [save] if there is one.
func instantiate(c *native.Call) (_ any, err error) {
	all := native.State[instances](c.Run)
	i := &instance{run: c.Run, host: c.Guest.(Host), memory: c.Bytes(1), idle: map[int]api.Function{}}
	var saved []byte
	if c.Has(2) {
		saved = c.Bytes(2)
	}
	if i.Code, err = codeOf(c); err != nil {
		return nil, err
	}
	if len(all.All) == mostLive {
		return nil, native.RangeError("%d instances of WebAssembly wait for each other, which is the limit", mostLive)
	}
	if pages := len(i.memory) / pageBytes; len(i.memory)%pageBytes != 0 ||
		i.Pages != nil && (pages < int(i.Pages[0]) || pages > int(i.Pages[1])) {
		return nil, native.RangeError("a memory of %d bytes doesn't fit the module", len(i.memory))
	}
	ctx := experimental.WithMemoryAllocator(guard.With(c.Ctx, false), i)
	ctx = experimental.WithImportResolver(ctx, func(name string) api.Module {
		if name == importsModule {
			return i.imports
		}
		return nil
	})
	if i.module, err = i.compiled.Instantiate(ctx, i.runtime, anonymous, false); err != nil {
		return nil, err
	}
	if i.initial = i.functionTables(); c.Has(2) {
		err = i.restore(saved)
	} else {
		err = i.loadData()
	}
	if err != nil {
		i.close()
		return nil, err
	}
	i.handle = all.Add(i)
	return i.handle, nil
}

func (i *instance) loadData() error {
	for _, s := range i.data {
		if int(s.at)+len(s.bytes) > len(i.memory) {
			return native.RangeError("the module's data doesn't fit into its memory")
		}
		copy(i.memory[s.at:], s.bytes)
	}
	return nil
}

// Allocate implements [experimental.MemoryAllocator].
func (i *instance) Allocate(_, _ uint64) experimental.LinearMemory { return i }

// Reallocate asks the script for a larger buffer. It returns nil if there is none.
func (i *instance) Reallocate(size uint64) []byte {
	if i.module == nil {
		return i.memory
	}
	if i.growing { // the outer call would then shrink the memory
		return nil
	}
	i.growing = true
	grown, _ := i.ask("growMemory", int(size)).([]byte)
	i.growing = false
	if uint64(len(grown)) != size {
		return nil
	}
	return grown
}

// Free implements [experimental.LinearMemory]. The script owns the buffer.
func (*instance) Free() {}

// ask calls the library. If that ends the guest, the script must not catch it as a trap.
func (i *instance) ask(name string, number int) any {
	defer func() {
		if i.fatal = recover(); i.fatal != nil {
			panic(errThrown)
		}
	}()
	return i.run.Ask(name, number)
}

var errThrown = errors.New("the script has thrown")

// ofInstance adapts a function whose first argument is an instance.
func ofInstance(f func(*native.Call, *instance) (any, error)) native.Function {
	return func(c *native.Call) (any, error) {
		i, err := native.State[instances](c.Run).Get(c.Int(0))
		if err != nil {
			return nil, err
		}
		i.running++
		defer func() {
			if i.running--; i.fatal != nil {
				panic(i.fatal)
			}
		}()
		return f(c, i)
	}
}

// grow adds pages to the memory, and reports whether it could.
func grow(c *native.Call, i *instance) (any, error) {
	if pages := c.Int(1); i.Pages != nil && pages >= 0 && pages <= 1<<16 {
		_, ok := i.module.Memory().Grow(uint32(pages))
		return ok, nil
	}
	return false, nil
}

func closeInstance(c *native.Call, i *instance) (any, error) {
	if i.running > 1 {
		return nil, native.TypeError("the instance is running")
	}
	delete(native.State[instances](c.Run).All, i.handle)
	i.close()
	return nil, nil
}

func (i *instance) close() {
	for _, f := range i.idle {
		i.host.Unwatch(f)
	}
	i.host.Retire(i.module)
	_ = i.module.Close(context.Background()) // it has no files to close
}

package codecache

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tetratelabs/wazero"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/runtime/guard"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
	"github.com/wasmatrix/wasmatrix/runtime/optimize"
)

// Cache holds the code of modules. Its methods are safe for concurrent use.
type Cache struct {
	// Memory is charged for machine code. It may be set before the cache is used.
	Memory *ram.Account

	runtime  wazero.Runtime
	disk     disk
	compiled *Compiled

	mu    sync.Mutex
	codes map[key]*code // those with users
}

// key identifies code by its WebAssembly, the limit for its tables, and the omitted passes.
type key = [sha256.Size]byte

// code is compiled code that any number of modules use.
type code struct {
	users int // guarded by Cache.mu
	files fileSet

	// Instances read these while the other kind is compiled.
	checked, guarded atomic.Pointer[wazero.CompiledModule]

	mu    sync.Mutex        // held while it is compiled; guards the field below
	first map[uint32][]byte // the pages of the first module's image; see sharePages
}

// Open opens the cache in a directory, which may be shared with other processes. Without a
// directory, code is only kept in memory. compiled is the cache of the runtime, or nil.
func Open(dir string, r wazero.Runtime, compiled *Compiled, log *slog.Logger) (*Cache, error) {
	d, err := openDisk(dir, DirPrefix, log)
	return &Cache{runtime: r, disk: d, compiled: compiled, codes: map[key]*code{}}, err
}

// Dir returns the directory with the rewritten modules, or "" if there is none.
func (c *Cache) Dir() string { return c.disk.dir }

// Rewriting adds metering to a module.
type Rewriting struct {
	// Elements is the maximum number of elements in the module's tables. Modules that were rewritten
	// with different limits don't share their code.
	Elements uint32
	// Omitted has the passes that would be wrong for this module, and that Do leaves out. The module
	// shares no code with one that had them.
	Omitted optimize.Passes
	// Part says that the module is a part of a component.
	Part bool
	// Whole says that the module must not be compiled apart from its image.
	Whole bool
	// Reload returns the module again, to repair the file with its large data. If it is nil, the data
	// stays in memory.
	Reload func(context.Context) ([]byte, error)
	// Do returns the rewritten module. [meter.Rewrite] must be the last step. If it is nil, the module
	// must be in the cache, or else the result is [context.Canceled].
	Do func(ctx context.Context, module []byte) ([]byte, error)
}

// separately is the size in bytes from which modules are compiled apart from their image. Smaller
// ones compile quickly, and rarely contain the same code. Parts of components always are: in those
// of CPython, a small one only has globals that differ in each app.
const separately = 1 << 20

// Compile returns a module's code. If ctx is canceled, it rewrites the module if necessary, but
// doesn't compile it: it returns [context.Canceled] unless the compiled code is in the cache. The
// caller must close the module.
//
// ctx says whether the code relies on guard pages: see [guard.With]. Code of both kinds stays until
// all modules with the same WebAssembly are closed.
func (c *Cache) Compile(ctx context.Context, module []byte, r Rewriting) (*Module, error) {
	if r.Part || len(module) >= separately && !r.Whole {
		rest, image, ok := meter.Split(module)
		if ok {
			m, err := c.share(ctx, rest, r)
			if err == nil {
				m.keepImage(ctx, image, r)
				return m, nil
			}
			// Code that refers to its data can't do without. That is only known once it is rewritten.
			if !errors.Is(err, meter.ErrNeedsData) && !errors.Is(err, context.Canceled) {
				return nil, err
			}
		}
	}
	return c.share(ctx, module, r)
}

// share returns compiled code that other modules may use, too.
func (c *Cache) share(ctx context.Context, module []byte, r Rewriting) (*Module, error) {
	sum := sha256.New()
	sum.Write(binary.LittleEndian.AppendUint32(nil, r.Elements))
	if r.Omitted != 0 { // every module begins with a zero
		sum.Write([]byte{byte(r.Omitted)})
	}
	sum.Write(module)
	k, memories := key(sum.Sum(nil)), meter.Memories(module) // the module is garbage once it is rewritten

	c.mu.Lock()
	shared := c.codes[k]
	if shared == nil {
		shared = &code{}
		c.codes[k] = shared
	}
	shared.users++
	c.mu.Unlock()

	compiled, err := shared.get(ctx, func() (wazero.CompiledModule, error) { return c.compile(ctx, k, module, r, &shared.files) })
	if err != nil {
		return nil, errors.Join(err, c.release(ctx, k))
	}
	noteFiles(ctx, shared.files.all()...)
	return &Module{CompiledModule: compiled, cache: c, key: k, code: shared, memories: memories}, nil
}

// get returns the compiled code. If it failed for another user, it tries again.
func (c *code) get(ctx context.Context, compile func() (wazero.CompiledModule, error)) (wazero.CompiledModule, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if compiled := c.kind(ctx).Load(); compiled != nil {
		return *compiled, nil
	}
	compiled, err := compile()
	if err == nil {
		c.kind(ctx).Store(&compiled)
	}
	return compiled, err
}

// kind returns the code that a context asks for.
func (c *code) kind(ctx context.Context) *atomic.Pointer[wazero.CompiledModule] {
	if guard.In(ctx) {
		return &c.guarded
	}
	return &c.checked
}

// compile compiles a module, or loads its code from disk. It adds the code's files to a set.
func (c *Cache) compile(ctx context.Context, k key, module []byte, r Rewriting, files *fileSet) (wazero.CompiledModule, error) {
	if guard.In(ctx) { // it is rewritten differently
		k = sha256.Sum256(k[:])
	}
	files.add(c.disk.path(k))
	defer c.compiled.watch(files)()
	if rewritten, ok := c.disk.read(k); ok {
		return c.load(ctx, rewritten)
	}
	if r.Do == nil {
		return nil, context.Canceled
	}
	rewritten, err := r.Do(ctx, module)
	if err != nil {
		return nil, err
	}
	// Writing it first frees its memory for the compiler. It only gets its name if it compiles.
	finish, unwritten := c.disk.stage(k, bytes.NewReader(rewritten))
	compiled, err := c.load(ctx, rewritten)
	if unwritten == nil {
		unwritten = finish(err == nil)
	}
	if unwritten != nil {
		c.disk.log.WarnContext(ctx, "failed to cache the metered module", "path", c.disk.path(k), "err", unwritten)
	}
	return compiled, err
}

// load returns the machine code of a rewritten module.
func (c *Cache) load(ctx context.Context, rewritten []byte) (wazero.CompiledModule, error) {
	compiled, err := c.runtime.CompileModule(ctx, rewritten)
	if err != nil && strings.HasPrefix(err.Error(), "compilationcache:") { // wazero doesn't wrap the cause
		return nil, fmt.Errorf("%w: %w", ErrNotStored, err)
	}
	if err != nil {
		return nil, err //nolint:wrapcheck // the caller explains it
	}
	dropBodies(compiled)
	c.Memory.Add(codeBytes(compiled))
	return compiled, nil
}

// release gives up one use of the code.
func (c *Cache) release(ctx context.Context, k key) error {
	c.mu.Lock()
	shared := c.codes[k]
	shared.users--
	unused := shared.users == 0
	if unused {
		delete(c.codes, k)
	}
	c.mu.Unlock()
	var err error
	for _, compiled := range []*wazero.CompiledModule{shared.checked.Load(), shared.guarded.Load()} {
		if unused && compiled != nil {
			c.Memory.Give(codeBytes(*compiled))
			err = errors.Join(err, closeCode(ctx, *compiled))
		}
	}
	return err
}

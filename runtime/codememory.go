package runtime

import (
	goruntime "runtime"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
	"github.com/wasmatrix/wasmatrix/runtime/js/quickjs"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// measureCompilerEvery is how often the charge of a compiler is corrected.
const measureCompilerEvery = 250 * time.Millisecond

// CompilerPeak estimates the most memory that a compiler takes for a module, in bytes. Unusually
// large functions take more. The module needn't be valid.
func CompilerPeak(module []byte) int64 {
	const least, perByteOfCode = 80 << 20, 6
	code := codeSize(module, 0)
	if script.Is(module) {
		code += codeSize(quickjs.Module(), 0)
	}
	return least + perByteOfCode*code
}

// loadingPeak estimates the memory that loading a compiled module takes: the module, three copies
// of its code, and the machine code.
func loadingPeak(module []byte) int64 { return int64(len(module)) + 5*codeSize(module, 0) }

// codeSize returns the bytes of the functions in a module, a component or a script's imports.
func codeSize(module []byte, depth int) (size int64) {
	if s, err := script.Read(module); err == nil && depth == 0 {
		for _, file := range s.Imported {
			size += codeSize(file.Content, 1)
		}
	}
	const header, coreModule, innerComponent, code, deepest = 8, 1, 4, 10, 8
	for r := (wasmbin.Reader{Bytes: module, At: header}); r.More() && depth < deepest; {
		id, body := r.Byte(), r.Sized().Bytes
		if outer := isComponent(module); outer && (id == coreModule || id == innerComponent) {
			size += codeSize(body, depth+1)
		} else if !outer && id == code {
			size += int64(len(body))
		}
	}
	return size
}

// codeShare limits the charge for compiling or loading a module to half of the budget. So no module
// is refused only for an estimate, and a compiler doesn't displace running apps. If the host lacks
// the rest, the kernel ends the compiler.
func (e *Engine) codeShare(bytes int64) int64 { return min(bytes, e.memory.Limit()/2) }

// chargeCompiler charges what a compiler takes beyond its estimate, until it has ended.
func (e *Engine) chargeCompiler(account *ram.Account, estimate int64, pid int, ended <-chan struct{}) {
	tick := time.Tick(measureCompilerEvery)
	for {
		select {
		case <-tick:
			account.Set(max(estimate, e.codeShare(anonymousMemory(pid))))
		case <-ended:
			return
		}
	}
}

// endPreparation ends the compiler in the background if other work waits for its memory.
func (e *Engine) endPreparation(int64) {
	if free, wanted := e.memory.Free(ram.Compilers); wanted > max(free, 0) && e.memory.Usage()[""][ram.Compilers] > 0 {
		e.background.pause()()
	}
}

// shrinkCode drops idle code while memory is short. Code that was loaded for a failover only goes
// if other work waits.
func (e *Engine) shrinkCode(int64) {
	dropped := e.drop(func() []*Module {
		return slices.DeleteFunc(slices.Clone(e.unused), func(m *Module) bool { return e.needed[m.hash] })
	})
	if free, wanted := e.memory.Free(ram.Code); wanted > max(free, 0) {
		dropped += e.DropIdleCode()
	}
	if dropped >= muchGarbage {
		goruntime.GC() // a finalizer unmaps the machine code
	}
}

package runtime

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

const (
	maxModule = 256 << 20 // bytes
	pageBytes = 64 << 10
	mib       = 1 << 20
	// maxElements limits the table elements of an instance, eight bytes each. It is wasmer's limit.
	// CPython and a Go module of 2.6 MB use 5,900, a Go module of 10 MB uses 10,000.
	maxElements = 1_000_000
	// The version field of a binary is 1 for core modules. Components have a 1 in its upper half,
	// the layer (the component model's Binary.md).
	coreVersion      = 1
	componentVersion = 0x0d
	componentLayer   = 1
	// A section starts with an id and a 32-bit size, which takes up to five bytes as LEB128.
	maxSectionHead = 6
	// shownImports is how many missing imports an error names.
	shownImports = 5
)

var magic = []byte(wasmbin.Magic)

// InvalidModuleError explains in one sentence why a module can't run and how to fix it.
type InvalidModuleError struct{ Reason string }

func (e *InvalidModuleError) Error() string { return e.Reason }

func invalid(format string, args ...any) *InvalidModuleError {
	return &InvalidModuleError{Reason: fmt.Sprintf(format, args...)}
}

const buildHint = "build a core module for WASI preview 1, for example with GOOS=wasip1 GOARCH=wasm go build, " +
	"or with clang --target=wasm32-wasi"

// Check checks the first bytes of a module. Errors are [*InvalidModuleError].
func Check(module []byte) error {
	switch {
	case len(module) == 0:
		return invalid("the module is empty: %s", buildHint)
	case len(module) > maxModule:
		return invalid("the module has %s, more than the limit of %s: strip its debug information, or split it",
			humanize.IBytes(uint64(len(module))), humanize.IBytes(maxModule))
	case len(module) < 8 && bytes.HasPrefix(module, magic[:min(4, len(module))]):
		return invalid("the module is truncated to %d bytes: build or copy it again", len(module))
	case !bytes.HasPrefix(module, magic):
		return invalid("this is not a WebAssembly module (it begins with %q): %s", module[:min(4, len(module))], buildHint)
	}
	version, layer := binary.LittleEndian.Uint16(module[4:]), binary.LittleEndian.Uint16(module[6:])
	switch {
	case layer == componentLayer && version == componentVersion:
		return nil
	case layer != 0 || version != coreVersion:
		return invalid("unknown WebAssembly version %d, layer %d: %s", version, layer, buildHint)
	}
	return nil
}

// Outline checks that a module is complete while its bytes arrive: it follows the sizes of the
// sections. Write the whole module to it, then call Close.
type Outline struct {
	seen   int64  // bytes so far
	left   uint64 // bytes of the current section that are still missing
	field  []byte // the start of a section (id and size), as far as it has arrived
	broken error
}

// Write takes the next bytes. It never fails: Close returns the error.
func (o *Outline) Write(b []byte) (int, error) {
	n := len(b)
	if skip := min(int64(n), max(0, int64(len(magic)+4)-o.seen)); skip > 0 { // Check has checked these
		o.seen += skip
		b = b[skip:]
	}
	for len(b) > 0 && o.broken == nil {
		if skip := min(o.left, uint64(len(b))); skip > 0 {
			o.left -= skip
			o.seen += int64(skip)
			b = b[skip:]
			continue
		}
		o.field = append(o.field, b[0])
		o.seen++
		b = b[1:]
		o.head()
	}
	return n, nil
}

// head reads the id and size of a section once they are complete.
func (o *Outline) head() {
	size, n := binary.Uvarint(o.field[1:])
	switch {
	case n > 0 && size <= math.MaxUint32:
		o.left, o.field = size, o.field[:0]
	case n != 0 || len(o.field) > maxSectionHead:
		o.broken = invalid("the module is damaged: the section at byte %d has no valid size: build or copy it again",
			o.seen-int64(len(o.field)))
	}
}

// Close returns an [*InvalidModuleError] if the module is damaged or incomplete.
func (o *Outline) Close() error {
	switch {
	case o.broken != nil:
		return o.broken
	case o.left > 0:
		return invalid("the module is truncated: its last section lacks %d bytes: build or copy it again", o.left)
	case len(o.field) > 0:
		return invalid("the module is truncated at the start of a section, after %d bytes: build or copy it again", o.seen)
	}
	return nil
}

// checkInterface checks a module's imports and exports. It needs no compiled code, so the answer
// comes at once even for large modules.
func (e *Engine) checkInterface(module []byte) error {
	var (
		missing []string
		more    int
		hint    string
		wrong   error
	)
	face := meter.ReadInterface(module)
	if err := refuseSpin1(face); err != nil {
		return err
	}
	for i := range face.Imports() {
		if i.Module == meter.HostModule { // meter.Rewrite adds it, and rejects modules that already have it
			continue
		}
		offered, ok := e.offered[i.Module][i.Name]
		switch {
		case ok && i.Kind == meter.KindFunction:
			if wrong == nil && !sameType(offered, i) {
				wrong = invalid("the module imports %s.%s as %s, but it is %s: declare it as docs/reference/guest-abi.md does",
					i.Module, i.Name, typeText(i.Params, i.Results), typeText(offered.ParamTypes(), offered.ResultTypes()))
			}
		case len(missing) < shownImports:
			missing = append(missing, i.Module+"."+i.Name+kindText[i.Kind])
			hint = cmp.Or(hint, importHint(i.Module))
		default:
			more++
		}
	}
	if len(missing) > 0 {
		names := strings.Join(missing, ", ")
		if more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		return invalid("the module imports %s, which wasmatrix does not provide: %s", names, cmp.Or(hint, buildHint))
	}
	if wrong != nil {
		return wrong
	}
	if !face.ExportsFunction(startFunction) && !face.ExportsFunction(handleFunction) {
		return invalid("the module exports no %s function, so it is a library and not a command: "+
			"give it a main function, and %s", startFunction, buildHint)
	}
	return nil
}

// kindText marks imports that are not functions.
var kindText = map[byte]string{
	meter.KindTable: " (a table)", meter.KindMemory: " (a memory)", meter.KindGlobal: " (a global)",
}

// importHint returns how to build a module without imports from a certain module, or "" if there is
// no better advice than buildHint.
func importHint(module string) string {
	switch {
	case module == abiModule:
		return fmt.Sprintf("this node provides version %d of module %s: upgrade the node, or build with the SDK of its version",
			ABIVersion, abiModule)
	case isInterface(module):
		return "it lacks the sections component-type that describe these imports: don't strip its custom sections, " +
			"or build a component"
	case module == "env":
		return "these are symbols that the linker did not find, or functions of Emscripten: " +
			"link the missing library, or build with clang --target=wasm32-wasi"
	case module == "go" || module == "gojs":
		return "it was built for browsers: build it with GOOS=wasip1 instead of GOOS=js"
	case strings.Contains(module, "wbindgen") || module == "wbg":
		return "it was built for browsers: build it with cargo build --target wasm32-wasip1, without wasm-bindgen"
	case module == "wasi_unstable":
		return "it was built for an early version of WASI: build it for WASI preview 1 with a newer toolchain"
	}
	return ""
}

func sameType(f api.FunctionDefinition, i meter.Import) bool {
	return bytes.Equal(f.ParamTypes(), i.Params) && bytes.Equal(f.ResultTypes(), i.Results)
}

// typeText formats a function type, such as (i32, i64) i32.
func typeText(params, results []api.ValueType) string {
	names := func(types []api.ValueType) string {
		var all []string
		for _, t := range types {
			all = append(all, api.ValueTypeName(t))
		}
		return strings.Join(all, ", ")
	}
	return strings.TrimSpace(fmt.Sprintf("(%s) %s", names(params), names(results)))
}

const usesExceptions = "the module uses WebAssembly's exceptions, which wasmatrix doesn't support: " +
	"build C++ with -fno-exceptions in place of -fwasm-exceptions, C without -mllvm -wasm-enable-sjlj, and Rust with -C panic=abort"

// boundError turns an error of meter.Bound into an [*InvalidModuleError].
func boundError(err error) error {
	if errors.Is(err, meter.ErrExceptions) {
		return invalid(usesExceptions)
	}
	var many *meter.TooManyElementsError
	if errors.As(err, &many) {
		return invalid("the tables of the module start with %s elements, more than the %s that an instance may have: "+
			"split the module, or have it call fewer functions through pointers",
			humanize.Comma(int64(many.Elements)), humanize.Comma(int64(many.Most)))
	}
	if many, ok := errors.AsType[*meter.TooManyError](err); ok {
		return invalid("the module has %s: split the module, or generate less code", many.What)
	}
	var large *meter.TooLargeError
	if errors.As(err, &large) {
		return invalid("%v: split the function, or build with less inlining or with optimization", large)
	}
	return invalid("the module is damaged or uses unknown features (%v): %s", err, buildHint)
}

// compileError turns wazero's error about a module into an [*InvalidModuleError].
func compileError(err error) error {
	first := firstLine(err.Error())
	if strings.Contains(first, meter.ErrExceptions.Error()) { // the compiler's process returns only text
		return invalid(usesExceptions)
	}
	if strings.Contains(first, "EOF") {
		return invalid("the module is truncated (%s): build or copy it again", first)
	}
	return invalid("the module is damaged or uses unknown features (%s): %s", first, buildHint)
}

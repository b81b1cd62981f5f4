package quickjs

import (
	"embed"
	"io/fs"
	"strings"

	quickjswasi "github.com/aperturerobotics/go-quickjs-wasi-reactor"
)

// Version describes a build of QuickJS-NG, with what the C API doesn't tell about it.
type Version struct {
	Name string
	read func() ([]byte, error)

	lengthAt, charactersAt uint32 // offsets in JSString
	throwingAt             int    // of JSRuntime.in_out_of_memory, which in_build_stack_trace follows
	// Instructions of regular expressions. The two for splits follow reGoto.
	reLineStart, reGoto, reSaveStart byte
	// allocators are the functions that allocate strings and buffers; see [retryAllocations].
	allocators []string
}

var (
	// Current is the engine of `make engine`.
	Current = &Version{
		Name: "0.18.0", read: func() ([]byte, error) { return built.ReadFile(builtFile) },
		lengthAt: 0, charactersAt: 16, throwingAt: 704, reLineStart: 9, reGoto: 13, reSaveStart: 19,
		allocators: []string{"retry_string", "allocate_buffer", "js_array_buffer_realloc"},
	}
	// Older is the newest engine that exists as a Go module. mend.go corrects its worst faults.
	Older = &Version{
		Name: "0.15.1", read: func() ([]byte, error) { return quickjswasi.QuickJSWASM, nil },
		lengthAt: 4, charactersAt: 20, throwingAt: 144, reLineStart: 6, reGoto: 8, reSaveStart: 12,
		allocators: []string{
			"JS_NewStringLen", "JS_ConcatString2", "js_string_repeat", "js_array_buffer_constructor3", "js_array_buffer_transfer",
		},
	}
)

// Feature is what nodes list among their capabilities unless they use [Older].
const Feature = "built-quickjs"

var (
	//go:embed built
	built embed.FS
	//go:embed built/sha256
	builtSum string
	// The engine that another commit has left in the directory has another name.
	builtFile = "built/" + strings.TrimSpace(builtSum) + ".wasm"
)

// Used is the engine of this binary. Tests may change it before the first call of [Module].
var Used = func() *Version {
	if _, err := fs.Stat(built, builtFile); err != nil {
		return Older
	}
	return Current
}()

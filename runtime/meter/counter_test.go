//go:build all

package meter

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/tetratelabs/wazero"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// Exporting the counter costs nothing: the machine code is identical without the export.
func TestExportOfTheCounterChangesNoCode(t *testing.T) {
	wasm, err := os.ReadFile(guest.C(t, filepath.Join("testdata", "programs.c")))
	if err != nil {
		t.Fatal(err)
	}
	wasm = rewritten(t, wasm)
	hidden := bytes.Clone(header)
	for r := readerAt(wasm[len(header):], 0); r.More(); {
		id, body := r.Byte(), r.sized().Bytes
		if id == secExport {
			exports := readerAt(body, 0)
			n := exports.U32()
			last := len(wasmbin.AppendSized(nil, []byte(Counter))) + 1 + len(wasmbin.AppendU32(nil, parsed(t, wasm).globals-1))
			body = append(wasmbin.AppendU32(nil, n-1), body[exports.At:len(body)-last]...)
		}
		hidden = wasmbin.AppendSection(hidden, id, body)
	}
	if bytes.Contains(hidden, []byte(Counter)) || len(hidden) >= len(wasm) {
		t.Fatal("the export is still there")
	}
	if !bytes.Equal(compiled(t, wasm), compiled(t, hidden)) {
		t.Error("the machine code differs")
	}
}

func parsed(t *testing.T, wasm []byte) *module {
	t.Helper()
	// A rewritten module imports a reserved name, so replace that by one of the same length.
	m, err := parse(bytes.ReplaceAll(wasm, []byte(HostModule), bytes.Repeat([]byte{'x'}, len(HostModule))), 0, thisCompiler())
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// compiled returns the machine code of a module, as wazero caches it.
func compiled(t *testing.T, wasm []byte) []byte {
	t.Helper()
	dir := t.TempDir()
	cache, err := wazero.NewCompilationCacheWithDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	ctx := context.Background()
	r := wazero.NewRuntimeWithConfig(ctx, wazero.NewRuntimeConfig().WithCompilationCache(cache))
	if _, err := r.CompileModule(ctx, wasm); err != nil {
		t.Fatal(err)
	}
	if err := r.Close(ctx); err != nil {
		t.Fatal(err)
	}
	var code []byte
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			code, err = os.ReadFile(path)
		}
		return err
	})
	if err != nil || len(code) == 0 {
		t.Fatalf("%d bytes of code: %v", len(code), err)
	}
	return code
}

package runtime

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// function returns the code of a function without locals.
func function(body ...byte) []byte {
	body = append(append([]byte{0}, body...), 0x0b)
	return append(leb(uint32(len(body))), body...)
}

// slowModule returns a module of 120 KB that takes minutes to compile.
func slowModule() []byte {
	loops := function(bytes.Repeat([]byte{0x03, 0x40, 0x0b}, 10_000)...)
	return tiny(section(3, 4, 0, 0, 0, 0), exportStart, section(10, append([]byte{4}, bytes.Repeat(loops, 4)...)...))
}

// greedyModule returns a module of 240 KB that takes a gigabyte to compile: one function returns 16
// values, and the other drops them.
func greedyModule() []byte {
	values := bytes.Repeat([]byte{0x7f}, 16)
	types := slices.Concat([]byte{3, 0x60, 0, 0, 0x60, 0, 16}, values, []byte{0x60, 16}, values, []byte{0})
	code := slices.Concat([]byte{3}, function(bytes.Repeat([]byte{0x10, 1, 0x10, 2}, 60_000)...),
		function(bytes.Repeat([]byte{0x41, 0}, 16)...), function())
	return slices.Concat([]byte("\x00asm\x01\x00\x00\x00"), section(1, types...), section(3, 3, 0, 1, 2),
		exportStart, section(10, code...))
}

func openEngine(t *testing.T, dir string) *Engine {
	t.Helper()
	e, err := New(t.Context(), Config{CacheDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.Close(context.Background()) })
	return e
}

// A module that needs too much memory fails without harm to this process. After the second time, it
// isn't compiled again until the program changes.
func TestMemoryOfCompilerIsLimited(t *testing.T) {
	dir := t.TempDir()
	for _, want := range []string{"of memory: split", "of memory: split", "has failed 2 times on this node"} {
		e := openEngine(t, dir)
		e.childMemory = 256 * mib
		_, err := compileBytes(e, greedyModule())
		if _, invalid := errors.AsType[*InvalidModuleError](err); !invalid || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	e := openEngine(t, dir)
	e.childMemory = 256 * mib
	e.crashes.program = "a newer version"
	if _, err := compileBytes(e, greedyModule()); err == nil || strings.Contains(err.Error(), "has failed") {
		t.Errorf("a newer version doesn't try again: %v", err)
	}
	m, err := compileBytes(e, tiny(oneFunction, exportStart, emptyCode))
	if err != nil {
		t.Fatal(err)
	}
	m.Release()
}

// The third node of `wasmatrix dev --nodes 3` took the compilations of the others for crashes.
func TestEnginesWithOneCacheCompileAtTheSameTime(t *testing.T) {
	dir := t.TempDir()
	var work sync.WaitGroup
	defer work.Wait()
	for _, e := range []*Engine{openEngine(t, dir), openEngine(t, dir), openEngine(t, dir), openEngine(t, dir)} {
		work.Go(func() {
			m, err := compileBytes(e, tiny(oneFunction, exportStart, emptyCode))
			if err != nil {
				t.Error(err)
				return
			}
			m.Release()
		})
	}
}

func TestFullDiskIsNotBlamedOnTheModule(t *testing.T) {
	dir := t.TempDir()
	e := openEngine(t, dir)
	stores, err := filepath.Glob(filepath.Join(dir, "wazero-*"))
	if err != nil || len(stores) != 1 {
		t.Fatal(stores, err)
	}
	// Writing fails, as on a full disk.
	if err := errors.Join(os.RemoveAll(stores[0]), os.WriteFile(stores[0], nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	_, err = e.compileHere(t.Context(), func(context.Context) ([]byte, error) {
		return tiny(oneFunction, exportStart, emptyCode), nil
	}, true)
	if err == nil || !strings.Contains(err.Error(), "store the compiled code: ") {
		t.Error(err)
	}
}

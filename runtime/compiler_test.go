package runtime

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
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

func openEngine(t *testing.T, dir string) *Engine {
	t.Helper()
	e, err := New(t.Context(), Config{CacheDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.Close(context.Background()) })
	return e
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

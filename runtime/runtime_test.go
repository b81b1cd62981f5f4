//test:norace

package runtime

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// buffer is an io.Writer that a test can read while the guest still writes.
type buffer struct {
	mu   sync.Mutex // guards data
	data bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.data.Len() > mib { // drop the rest of a flood
		return len(p), nil
	}
	return b.data.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.data.String()
}

func newEngine(tb testing.TB) *Engine {
	tb.Helper()
	dir := filepath.Join(os.TempDir(), "wasmatrix-"+strconv.Itoa(os.Getuid()), testCache)
	e, err := New(context.Background(), Config{CacheDir: dir, BoundsChecks: os.Getenv("WASMATRIX_TEST_BOUNDS_CHECKS") != ""})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := e.Close(context.Background()); err != nil {
			tb.Error(err)
		}
	})
	return e
}

func compileBytes(e *Engine, module []byte) (*Module, error) {
	return e.Compile(context.Background(), hashOf(module), func(context.Context) ([]byte, error) { return module, nil })
}

func hashOf(module []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(module)) }

// run runs a guest with arguments and returns how it ended and what it printed.
func run(t *testing.T, e *Engine, m *Module, s Spec, args ...string) (Exit, string) {
	t.Helper()
	var out buffer
	s.Args = append([]string{"guest"}, args...)
	s.Stdout, s.Stderr = &out, &out
	if s.MemoryLimit == 0 {
		s.MemoryLimit = 64 * mib
	}
	i, err := e.Instantiate(t.Context(), m, s)
	if err != nil {
		t.Fatal(err)
	}
	return i.Run(t.Context()), out.String()
}

func TestFrameNamesHaveNoTypes(t *testing.T) {
	for line, want := range map[string]string{
		"\t.main.run(i32,i32) i32":          "main.run",
		"\t.main.(*server).serve(i64)":      "main.(*server).serve",
		"\t.$12() (i32,i64)":                "$12",
		"\twasi_snapshot.fd_write(i32) i32": "wasi_snapshot.fd_write",
		"something else":                    "something else",
	} {
		if got := frameName(line); got != want {
			t.Errorf("frameName(%q) = %q, want %q", line, got, want)
		}
	}
}

func leb(n uint32) []byte {
	var out []byte
	for {
		b := byte(n & 0x7f)
		if n >>= 7; n == 0 {
			return append(out, b)
		}
		out = append(out, b|0x80)
	}
}

func section(id byte, body ...byte) []byte {
	return append(append([]byte{id}, leb(uint32(len(body)))...), body...)
}

// tiny builds a module from sections. Type 0 is a function without parameters and results.
func tiny(sections ...[]byte) []byte {
	module := []byte("\x00asm\x01\x00\x00\x00")
	module = append(module, section(1, 1, 0x60, 0, 0)...) // func()
	for _, s := range sections {
		module = append(module, s...)
	}
	return module
}

var (
	oneFunction = section(3, 1, 0)
	emptyCode   = section(10, 1, 2, 0, 0x0b)
	exportStart = section(7, append([]byte{1, 6}, "_start\x00\x00"...)...)
)

// A memory that isn't exported is only known at instantiation.
func TestHiddenMemoryAboveTheLimitIsRefused(t *testing.T) {
	e := newEngine(t)
	m, err := compileBytes(e, tiny(oneFunction, section(5, append([]byte{1, 0}, leb(200)...)...), exportStart, emptyCode))
	if err != nil {
		t.Fatal(err)
	}
	defer m.Release()
	var tooBig *InvalidModuleError
	if _, err := e.Instantiate(t.Context(), m, Spec{MemoryLimit: mib}); !errors.As(err, &tooBig) ||
		!strings.Contains(err.Error(), "13MiB") {
		t.Fatalf("got %v, want an error that asks for 13MiB", err)
	}
}

func TestFailedCompilationIsRetried(t *testing.T) {
	e := newEngine(t)
	down := errors.New("the disk is gone")
	if _, err := e.Compile(t.Context(), "x", func(context.Context) ([]byte, error) { return nil, down }); !errors.Is(err, down) {
		t.Fatalf("got %v", err)
	}
	m, err := e.Compile(t.Context(), "x", func(context.Context) ([]byte, error) {
		return tiny(oneFunction, exportStart, emptyCode), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	m.Release()
}

func FuzzCompile(f *testing.F) {
	f.Add(tiny(oneFunction, exportStart, emptyCode))
	f.Add([]byte("\x00asm\x0d\x00\x01\x00"))
	f.Add([]byte{})
	e, err := New(context.Background(), Config{})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, module []byte) {
		m, err := compileBytes(e, module)
		var refused *InvalidModuleError
		switch {
		case err == nil:
			m.Release()
			if err := outline(module, 1+len(module)/3); err != nil {
				t.Fatalf("the module compiles, but Outline returns %v", err)
			}
		case !errors.As(err, &refused):
			t.Fatalf("got %v, want an InvalidModuleError", err)
		}
	})
}

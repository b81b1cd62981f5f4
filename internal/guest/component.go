package guest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Component turns a command for WASI preview 1, which another function of this package has built,
// into a component. It returns the path of the component.
func Component(tb testing.TB, module string) string {
	tb.Helper()
	path, err := BuildComponent(context.Background(), module, "")
	return must(tb, path, err)
}

// ComponentC builds a C file that imports functions of WASI 0.2. A file with the same name that
// ends in .wit describes which.
func ComponentC(tb testing.TB, file string) string {
	tb.Helper()
	path, err := BuildComponent(context.Background(), C(tb, file), strings.TrimSuffix(file, ".c")+".wit")
	return must(tb, path, err)
}

// WorldC is like [ComponentC], but returns the core module with a section that describes its world,
// as Rust builds it for the target wasm32-wasip1.
func WorldC(tb testing.TB, file string, flags ...string) string {
	tb.Helper()
	module := C(tb, file, flags...)
	path, err := withWasmTools("world", module, func(tool, out string) error {
		return run(exec.CommandContext(tb.Context(), "node", tool, "embed", module, out, strings.TrimSuffix(file, ".c")+".wit"))
	})
	return must(tb, path, err)
}

// Server returns the path of a component that listens through wasi:sockets. See testdata/server.c.
func Server(tb testing.TB, withSQLite bool) string {
	tb.Helper()
	path, err := BuildServer(context.Background(), withSQLite)
	return must(tb, path, err)
}

// BuildServer builds the guest of [Server].
func BuildServer(ctx context.Context, withSQLite bool) (string, error) {
	repo, err := root()
	if err != nil {
		return "", fmt.Errorf("guest server: %w", err)
	}
	source := filepath.Join(repo, "internal", "guest", "testdata", "server")
	var flags []string
	if withSQLite { // optimizing SQLite would take a minute
		flags = []string{"-DWITH_SQLITE", "-O0", "-Wl,-z,stack-size=1048576"}
	}
	module, err := BuildC(ctx, source+".c", flags...)
	if err != nil {
		return "", err
	}
	return BuildComponent(ctx, module, source+".wit")
}

// BuildComponent turns a module into a component. wit is a file that describes further imports, or
// empty.
func BuildComponent(ctx context.Context, module, wit string) (string, error) {
	return withWasmTools("component", module, func(tool, out string) error {
		args := []string{tool, "new", module, out}
		if wit != "" {
			args = append(args, wit)
		}
		return run(exec.CommandContext(ctx, "node", args...))
	})
}

// Texts translates all modules and components in text format (*.wat) in a directory. It returns the
// directory with the results (*.wasm).
func Texts(tb testing.TB, dir string) string {
	tb.Helper()
	path, err := BuildTexts(context.Background(), dir)
	return must(tb, path, err)
}

// BuildTexts is like [Texts], but returns an error.
func BuildTexts(ctx context.Context, dir string) (string, error) {
	return withWasmTools("component", dir, func(tool, out string) error {
		if err := os.Mkdir(out, 0o755); err != nil {
			return err
		}
		return run(exec.CommandContext(ctx, "node", tool, "parse", dir, out))
	})
}

// withWasmTools builds something from a file or directory, unless it is in the cache.
func withWasmTools(kind, from string, build func(tool, out string) error) (string, error) {
	repo, err := root()
	if err != nil {
		return "", fmt.Errorf("guest %s: %w", from, err)
	}
	tools := filepath.Join(repo, "internal", "guest", "testdata", "wasmtools")
	if _, err := os.Stat(filepath.Join(tools, "node_modules")); err != nil {
		return "", fmt.Errorf("%w: building components needs node and npm ci in %s; run make setup to install them", err, tools)
	}
	return cachedWith(kind, tools, from, func(_, _, out string) error { return build(filepath.Join(tools, "tool.mjs"), out) })
}

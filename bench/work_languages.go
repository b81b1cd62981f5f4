package main

import (
	"context"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

var (
	handlersInRust = []handler{
		{path: "/json", what: "Rust: 100 items as JSON, with serde"},
		{path: "/page", what: "Rust: a page from MiniJinja"},
	}
	handlersInPython = []handler{
		{path: "/", what: "Python: Flask's hello"},
		{path: "/json", what: "Python: 100 items as JSON"},
		{path: "/page", what: "Python: a page from Jinja"},
	}
)

// workInRust compares a component with the same one in wasmtime, and with the same app on axum.
func workInRust(b *bench) {
	const wasi = "wasm32-wasip2"
	if !hasRust(b, wasi) {
		return
	}
	built := buildRust(b, "--lib", "--target", wasi)
	buildRust(b, "--bin", "native")
	component := filepath.Join(built, wasi, "release", "work.wasm")
	servers := besideWasmtime(b, component, inNodes(b, component, []variant{reused}))
	native := startServer(b, exec.Command(filepath.Join(built, "release", "native")))
	compareServers(b, workTurn, handlersInRust, append(servers, server{"native", native}))
}

// hasRust reports whether Rust can build for a target.
func hasRust(b *bench, target string) bool {
	targets, err := exec.Command("rustup", "target", "list", "--installed").Output()
	has := strings.Contains(string(targets), target)
	if !has {
		b.Logf("  without Rust (%v): `rustup target add %s` installs what it needs", err, target)
	}
	return has
}

// buildRust builds a part of testdata/rust, and returns cargo's directory.
func buildRust(b *bench, flags ...string) string {
	source, built := filepath.Join(b.root, "bench", "testdata", "rust"), filepath.Join(b.root, "bin", ".bench", "rust")
	runIn(b, source, "cargo", append([]string{"build", "--quiet", "--locked", "--release", "--target-dir", built}, flags...)...)
	return built
}

// workInPython compares a component with the same one in wasmtime, and with the same app in
// gunicorn, with a worker for each core.
func workInPython(b *bench) {
	source, tools := filepath.Join(b.root, "bench", "testdata", "python"), filepath.Join(b.root, "bin", ".bench", "python")
	runIn(b, source, "python3", "-m", "venv", tools)
	runIn(b, source, filepath.Join(tools, "bin", "pip"), "install", "--quiet", "--requirement", "requirements.txt")
	packages := runIn(b, source, filepath.Join(tools, "bin", "python"), "-c", "import site; print(site.getsitepackages()[0])")
	component := b.built(guest.BuildPython(context.Background(), guest.PythonCompiler, filepath.Join(source, "app.py"),
		strings.TrimSpace(packages), filepath.Join(b.root, "examples", "chat", "py")))
	servers := besideWasmtime(b, component, inNodes(b, component, []variant{reused}, "--memory", "128MiB"))

	native := exec.Command(filepath.Join(tools, "bin", "gunicorn"), "--bind", "fd://"+strconv.Itoa(serverSocket),
		"--workers", strconv.Itoa(runtime.NumCPU()), "--log-level", "error", "--chdir", source, "app:app")
	servers = append(servers, server{"native", startServer(b, native)})
	b.Cleanup(func() { // a killed gunicorn would leave its workers behind
		_ = native.Process.Signal(syscall.SIGTERM) // it may have failed already
		_ = native.Wait()
	})
	compareServers(b, slowTurn, handlersInPython, servers)
}

// besideWasmtime adds wasmtime's server for a component, if it is installed.
func besideWasmtime(b *bench, component string, servers []server) []server {
	if url := wasmtimeServe(b, component); url != "" {
		return append(servers, server{"wasmtime", url})
	}
	return servers
}

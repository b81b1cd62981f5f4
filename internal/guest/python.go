package guest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// The packages that build components from programs in Python. Each contains another version of the
// engine.
const (
	PythonCompiler      = "componentize-py==0.25.1"
	OlderPythonCompiler = "componentize-py==0.24.0"
)

// interfaces is the directory with the interfaces of WASI, among the packages of npm.
const interfaces = "@bytecodealliance/jco/lib/wit/builtin/0.2.12"

// BuildPython builds a component from a handler of HTTP requests, with CPython as its engine. The
// first time, it installs the compiler with pip. The handler may import packages from the
// directories in paths. It returns the path of the component.
func BuildPython(ctx context.Context, compiler, file string, paths ...string) (string, error) {
	repo, err := root()
	if err != nil {
		return "", fmt.Errorf("guest %s: %w", file, err)
	}
	tools := filepath.Join(repo, "internal", "guest", "testdata", "python")
	programs := filepath.Join(tools, "venv", compiler, "bin")
	if _, err := os.Stat(filepath.Join(programs, "componentize-py")); err != nil {
		if err := run(exec.CommandContext(ctx, "python3", "-m", "venv", filepath.Dir(programs))); err != nil {
			return "", err
		}
		if err := run(exec.CommandContext(ctx, filepath.Join(programs, "pip"), "install", "--quiet", compiler)); err != nil {
			return "", err
		}
	}
	return cachedWith(compiler, filepath.Join(tools, "wit"), file, func(tmp, _, out string) error {
		packages := filepath.Join(repo, "internal", "guest", "testdata", "wasmtools", "node_modules")
		wit := filepath.Join(tmp, "wit")
		if err := os.CopyFS(filepath.Join(wit, "deps"), os.DirFS(filepath.Join(packages, interfaces))); err != nil {
			return err
		}
		if err := os.CopyFS(wit, os.DirFS(filepath.Join(tools, "wit"))); err != nil {
			return err
		}
		name := filepath.Base(file)
		args := []string{"-d", wit, "-w", "guest", "componentize", name[:len(name)-len(filepath.Ext(name))], "-o", out}
		for _, dir := range append([]string{filepath.Dir(file)}, paths...) {
			args = append(args, "-p", dir)
		}
		return run(exec.CommandContext(ctx, filepath.Join(programs, "componentize-py"), args...))
	})
}

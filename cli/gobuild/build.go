package gobuild

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// Kind is how a program runs.
type Kind int

// The kinds of programs.
const (
	Detect  Kind = iota // a Server if the program can start an http.Server, and else a Command
	Command             // main runs to its end
	Server              // the program answers HTTP requests
)

// ErrCompile is in the errors that go on with lines of the compiler's output.
var ErrCompile = errors.New("can't be built")

// Is reports whether a module is given as a directory, which must then have a Go program.
func Is(module string) bool {
	info, err := os.Stat(module)
	return err == nil && info.IsDir()
}

// Build compiles the program in a directory to a module. If the file target is up to date, it is
// kept. Errors that the user can correct have the code INVALID_REQUEST.
func Build(ctx context.Context, dir string, kind Kind, target string) (err error) {
	if !HasGoFiles(dir) {
		return invalid("%s is a directory without Go files: give a .wasm file, or the directory of a Go program", dir)
	}
	scratch, err := os.MkdirTemp("", "wasmatrix-go-")
	if err != nil {
		return fmt.Errorf("build %s: %w", dir, err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	if target, err = filepath.Abs(target); err != nil {
		return fmt.Errorf("build %s: %w", dir, err)
	}
	tool, err := findGo(ctx, dir, scratch)
	if err != nil {
		return err
	}
	files := overlay{}
	if err := replaceDrivers(ctx, tool, files); err != nil {
		return err
	}
	p, err := listProgram(ctx, tool, files)
	if err != nil {
		return err
	}
	if kind == Detect && !p.imports("net/http") {
		kind = Command
	}
	if err := compile(ctx, tool, files, p, kind != Command, target); err != nil || kind != Detect || p.handles {
		return err
	}
	module, err := os.ReadFile(target)
	if err != nil || bytes.Contains(module, []byte(serveFunction)) {
		return err
	}
	return compile(ctx, tool, files, p, false, target)
}

// serveFunction is in the table of a module's functions unless the linker has found it unused.
const serveFunction = "net/http.(*Server).Serve\x00"

func compile(ctx context.Context, tool *toolchain, drivers overlay, p *program, serves bool, target string) error {
	if p.handles && !serves {
		return invalid("%s calls wasmhttp.Handle, so it only answers requests: give it a route, such as --http /", tool.shown)
	}
	files := drivers.clone()
	if err := errors.Join(hookStdlib(tool, files, p), addGlue(tool, files, p, serves)); err != nil {
		return err
	}
	args := []string{"-o", target, "-trimpath", "-buildvcs=false"} // the same source gives the same hash
	if serves {
		args = append(args, "-buildmode=c-shared")
	}
	_, err := tool.runWith(ctx, files, "build", append(args, ".")...)
	if failure, ok := errors.AsType[*failure](err); ok {
		return invalid("%s %w:\n%s", tool.shown, ErrCompile, explain(p, failure.output))
	}
	return err
}

// HasGoFiles reports whether a directory has source in Go.
func HasGoFiles(dir string) bool {
	entries, _ := os.ReadDir(dir) // it may be a file
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) == ".go" {
			return true
		}
	}
	return false
}

// Sources returns the directory whose files the program in dir is built from: that of its module.
func Sources(dir string) string {
	dir, _ = filepath.Abs(dir) // if there is no working directory, the build says so
	for root := dir; ; root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			return root
		}
		if root == filepath.Dir(root) {
			return dir
		}
	}
}

func invalid(format string, args ...any) error {
	return rpc.Errorf(rpc.InvalidRequest, format, args...)
}

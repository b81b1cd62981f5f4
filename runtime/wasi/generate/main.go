package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// tools has the version of jco with which the tests build their guests.
const tools = "internal/guest/testdata/wasmtools/node_modules/@bytecodealliance"

var wasiVersions = []string{"0.2.12", "0.3.0"}

// encoder prints a component that imports everything in the world of a directory.
const encoder = `
const { componentEmbed, componentNew } = await import('./jco-transpile/dist/wasm-tools.js');
process.on('uncaughtException', (e) => { console.error(e.message); process.exit(1); });
process.stdout.write(await componentNew(await componentEmbed({ witPath: process.argv[1], dummy: true }), []));`

func main() {
	check := flag.Bool("check", false, "write nothing, and fail if a file is out of date")
	flag.Parse()
	if err := generate(context.Background(), *check); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1) //nolint:forbidigo // this is main
	}
}

func generate(ctx context.Context, check bool) error {
	dirs, err := filepath.Glob("runtime/wasi/*/wit")
	if err != nil || len(dirs) == 0 {
		return errors.Join(err, errors.New("found no runtime/wasi/*/wit; run `make generate` in the root of the repository"))
	}
	for _, dir := range dirs {
		component, err := encode(ctx, dir)
		if err != nil {
			return fmt.Errorf("encode %s: %w", dir, err)
		}
		file, fresh := filepath.Join(filepath.Dir(dir), "interfaces.wasm"), importsOf(component)
		committed, err := os.ReadFile(file)
		switch {
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return err
		case bytes.Equal(committed, fresh):
			continue
		case check:
			return fmt.Errorf("%s is out of date; run `make generate`", file)
		}
		if err := os.WriteFile(file, fresh, 0o644); err != nil { //nolint:gosec // it is source code
			return err
		}
	}
	return nil
}

// encode returns a component that imports everything in the world of a directory.
func encode(ctx context.Context, dir string) (component []byte, err error) {
	all, err := os.MkdirTemp("", "wit-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(all)) }()
	if err := errors.Join(os.CopyFS(all, os.DirFS(dir)), copyWASI(filepath.Join(all, "deps"))); err != nil {
		return nil, err
	}
	var messages strings.Builder
	node := exec.CommandContext(ctx, "node", "--input-type=module", "--eval", encoder, all) //nolint:gosec // our own directory
	node.Dir, node.Stderr = tools, &messages
	if component, err = node.Output(); err != nil {
		return nil, fmt.Errorf("%w: %s", err, strings.ReplaceAll(messages.String(), all, dir))
	}
	return component, nil
}

// copyWASI copies the packages of all versions of WASI into a directory.
func copyWASI(to string) error {
	for _, version := range wasiVersions {
		from := filepath.Join(tools, "jco/lib/wit/builtin", version)
		packages, err := os.ReadDir(from)
		if err != nil {
			return err
		}
		for _, p := range packages {
			if err := os.CopyFS(filepath.Join(to, p.Name()+"-"+version), os.DirFS(filepath.Join(from, p.Name()))); err != nil {
				return err
			}
		}
	}
	return nil
}

// importsOf returns the sections of a component before its first core module. They hold the imports
// and their types.
func importsOf(component []byte) []byte {
	const coreModule = 1
	r := wasmbin.Reader{Bytes: component, At: wasmbin.HeaderSize}
	for r.More() && r.Rest()[0] != coreModule {
		r.Byte()
		r.Sized()
	}
	return component[:r.At]
}

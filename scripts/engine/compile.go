package main

import (
	"context"
	"crypto/rand"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"strings"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/experimental"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"
	"golang.org/x/sync/errgroup"
)

//go:embed c
var ownFiles embed.FS

const (
	sources = "/" + crate + "/quickjs"
	// EMSCRIPTEN makes the interpreter a switch. In WebAssembly, a computed goto costs a second table.
	compile = "clang -cc1 -triple wasm32-unknown-wasip1 -target-cpu generic -emit-obj -O2 -mrelocation-model static " +
		"-fvisibility=hidden -fno-signed-char -fgnuc-version=4.2.1 -DNDEBUG -DEMSCRIPTEN -D_GNU_SOURCE -DBUILDING_QJS_SHARED " +
		"-DQUICKJS_NG_BUILD -isystem /usr/include -isystem /usr/include/wasm32-wasip1 -I " + sources + " "
	libraries = " /usr/lib/wasm32-wasip1/libc.a /usr/lib/wasm32-unknown-wasip1/libclang_rt.builtins.a"
)

// commands has the stages of the build. The commands of a stage run at the same time.
var commands = [][]string{{
	compile + "/c/engine.c -o /engine.o",
	compile + sources + "/dtoa.c -o /dtoa.o",
	compile + "/c/regexp.c -o /regexp.o",
	compile + sources + "/libunicode.c -o /unicode.o",
}, {
	"wasm-ld -o /engine.wasm --entry _initialize --export-dynamic --export=malloc --export=free --strip-debug " +
		"/usr/lib/wasm32-wasip1/crt1-reactor.o /engine.o /dtoa.o /regexp.o /unicode.o" + libraries,
}}

// recipe returns everything that the engine's bytes depend on.
func recipe() []byte {
	all := fmt.Append(nil, crateSum, clangSum, commands, edits)
	_ = fs.WalkDir(ownFiles, "c", func(name string, _ fs.DirEntry, _ error) error { // reading embedded files can't fail
		content, _ := ownFiles.ReadFile(name) // a directory has none
		all = append(append(all, name...), content...)
		return nil
	})
	return all
}

// build downloads the packages, and returns the engine.
func build(ctx context.Context) (_ []byte, err error) {
	dir, err := os.MkdirTemp("", "wasmatrix-engine-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	hooks, err := readHooks(ownFiles, shortPaths)
	if err != nil {
		return nil, err
	}
	if err := download(ctx, dir); err != nil {
		return nil, err
	}
	if err := changeSources(dir, hooks); err != nil {
		return nil, err
	}
	fmt.Fprintln(os.Stderr, "compiling the engine for JavaScript; this takes one or two minutes, once")
	if err := runClang(ctx, wazero.NewRuntimeConfig(), dir, commands); err != nil {
		return nil, err
	}
	return os.ReadFile(dir + "/engine.wasm")
}

// changeSources adds our files to the downloads in dir, and changes the engine's source.
func changeSources(dir string, hooks []hook) error {
	err := errors.Join(os.CopyFS(dir, ownFiles), insertHooks(dir+sources, hooks))
	for _, e := range edits {
		err = errors.Join(err, e.apply(dir+sources))
	}
	return err
}

// runClang runs the stages with dir as their root.
func runClang(ctx context.Context, config wazero.RuntimeConfig, dir string, stages [][]string) (err error) {
	module, err := os.ReadFile(dir + "/package/gen/llvm.core.wasm")
	if err != nil {
		return err
	}
	r := wazero.NewRuntimeWithConfig(ctx, config)
	defer func() { err = errors.Join(err, r.Close(ctx)) }()
	wasi_snapshot_preview1.MustInstantiate(ctx, r)
	workers := min(runtime.NumCPU(), 4)
	llvm, err := r.CompileModule(experimental.WithCompilationWorkers(ctx, workers), module)
	if err != nil {
		return fmt.Errorf("compile Clang: %w", err)
	}
	for _, stage := range stages {
		var running errgroup.Group
		running.SetLimit(workers)
		for _, command := range stage {
			running.Go(func() error { return runCommand(ctx, r, llvm, dir, command) })
		}
		if err := running.Wait(); err != nil {
			return err
		}
	}
	return nil
}

func runCommand(ctx context.Context, r wazero.Runtime, llvm wazero.CompiledModule, dir, command string) error {
	config := wazero.NewModuleConfig().WithName("").WithStderr(os.Stderr).WithRandSource(rand.Reader).
		WithFSConfig(wazero.NewFSConfig().WithDirMount(dir, "/")).WithArgs(strings.Fields("llvm " + command)...)
	run, err := r.InstantiateModule(ctx, llvm, config)
	if err != nil {
		return fmt.Errorf("%s: %w", command, err)
	}
	return run.Close(ctx)
}

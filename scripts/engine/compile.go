package main

import (
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/experimental"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"
)

var (
	//go:embed c/engine.c
	engineUnit []byte
	//go:embed c/regexp.c
	regexpUnit []byte
	//go:embed c/await.c
	awaitPart []byte
)

const (
	sources = "/" + crate + "/quickjs"
	// EMSCRIPTEN makes the interpreter a switch. In WebAssembly, a computed goto costs a second table.
	compile = "clang -cc1 -triple wasm32-unknown-wasip1 -target-cpu generic -emit-obj -O2 -mrelocation-model static " +
		"-fvisibility=hidden -fno-signed-char -fgnuc-version=4.2.1 -DNDEBUG -DEMSCRIPTEN -D_GNU_SOURCE -DBUILDING_QJS_SHARED " +
		"-DQUICKJS_NG_BUILD -isystem /usr/include -isystem /usr/include/wasm32-wasip1 -I " + sources + " "
)

var commands = []string{
	compile + "/engine.c -o /engine.o",
	compile + sources + "/dtoa.c -o /dtoa.o",
	compile + "/regexp.c -o /regexp.o",
	compile + sources + "/libunicode.c -o /unicode.o",
	"wasm-ld -o /engine.wasm --entry _initialize --export-dynamic --export=malloc --export=free --strip-debug " +
		"/usr/lib/wasm32-wasip1/crt1-reactor.o /engine.o /dtoa.o /regexp.o /unicode.o /usr/lib/wasm32-wasip1/libc.a " +
		"/usr/lib/wasm32-unknown-wasip1/libclang_rt.builtins.a",
}

// recipe returns everything that the engine's bytes depend on.
func recipe() []byte {
	return fmt.Append(nil, crateSum, clangSum, commands, edits, engineUnit, regexpUnit, awaitPart)
}

// build downloads the packages, and returns the engine.
func build(ctx context.Context) (_ []byte, err error) {
	dir, err := os.MkdirTemp("", "wasmatrix-engine-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := download(ctx, dir); err != nil {
		return nil, err
	}
	for name, source := range map[string][]byte{"engine.c": engineUnit, "regexp.c": regexpUnit, "await.c": awaitPart} {
		err = errors.Join(err, os.WriteFile(dir+"/"+name, source, 0o600))
	}
	for _, e := range edits {
		err = errors.Join(err, e.apply(dir+sources))
	}
	if err != nil {
		return nil, err
	}
	fmt.Fprintln(os.Stderr, "compiling the engine for JavaScript; this takes about two minutes, once")
	if err := runClang(ctx, dir); err != nil {
		return nil, err
	}
	return os.ReadFile(dir + "/engine.wasm")
}

// runClang runs the commands with dir as their root.
func runClang(ctx context.Context, dir string) (err error) {
	module, err := os.ReadFile(dir + "/package/gen/llvm.core.wasm")
	if err != nil {
		return err
	}
	r := wazero.NewRuntime(ctx)
	defer func() { err = errors.Join(err, r.Close(ctx)) }()
	wasi_snapshot_preview1.MustInstantiate(ctx, r)
	llvm, err := r.CompileModule(experimental.WithCompilationWorkers(ctx, min(runtime.NumCPU(), 4)), module)
	if err != nil {
		return fmt.Errorf("compile Clang: %w", err)
	}
	config := wazero.NewModuleConfig().WithName("").WithStderr(os.Stderr).WithRandSource(rand.Reader).
		WithFSConfig(wazero.NewFSConfig().WithDirMount(dir, "/"))
	for _, command := range commands {
		run, err := r.InstantiateModule(ctx, llvm, config.WithArgs(strings.Fields("llvm "+command)...))
		if err == nil {
			err = run.Close(ctx)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", command, err)
		}
	}
	return nil
}

package guest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// GoFlags are the GOFLAGS of the Makefile. Builds that have them share Go's cache.
const GoFlags = "-trimpath -gcflags=all=-dwarf=false"

// BuildGo builds the Go package in dir with GOOS=wasip1.
func BuildGo(ctx context.Context, dir string, flags ...string) (string, error) {
	version, err := output(ctx, "go", "version")
	if err != nil {
		return "", err
	}
	return cached(version+strings.Join(flags, " "), "go", dir, func(_, _, out string) error {
		cmd := exec.CommandContext(ctx, "go", append(append([]string{"build", "-o", out}, flags...), ".")...)
		cmd.Dir = dir
		// The compiler is faster with more memory.
		cmd.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm", "CGO_ENABLED=0", "GOFLAGS=-buildvcs=false "+GoFlags, "GOGC=400")
		return run(cmd)
	})
}

// BuildC builds a C file with clang and wasi-libc. It doesn't link the compiler's runtime library,
// which some distributions don't package for WebAssembly.
func BuildC(ctx context.Context, file string, flags ...string) (string, error) {
	version, err := output(ctx, "clang", "--version")
	if err != nil {
		return "", fmt.Errorf("%w: building C guests needs clang, lld and wasi-libc; run make setup to install them", err)
	}
	return cached(version+strings.Join(flags, " "), "c", file, func(_, sdk, out string) error {
		return run(exec.CommandContext(ctx, "clang", append(
			[]string{"--target=wasm32-wasi", "-O2", "-I", sdk, "-nodefaultlibs", "-lc", "-o", out, file}, flags...,
		)...))
	})
}

const rustTarget = "wasm32-wasip1"

// BuildRust builds a Rust file and the crate wasmatrix with rustc. Neither has dependencies.
func BuildRust(ctx context.Context, file string, flags ...string) (string, error) {
	if err := checkRust(ctx); err != nil {
		return "", err
	}
	version, err := output(ctx, "rustc", "--version")
	if err != nil {
		return "", err
	}
	compile := func(args ...string) error {
		args = append([]string{"--edition", "2024", "-O", "-D", "warnings", "--target", rustTarget}, args...)
		return run(exec.CommandContext(ctx, "rustc", args...))
	}
	return cached(version+" with names"+strings.Join(flags, " "), "rust", file, func(tmp, sdk, out string) error {
		crate, err := cached(version, "rust", filepath.Join(sdk, "src"), func(_, _, out string) error {
			return compile("--crate-type", "rlib", "--crate-name", "wasmatrix", "-o", out, filepath.Join(sdk, "src", "lib.rs"))
		})
		if err != nil {
			return err
		}
		library := filepath.Join(tmp, "libwasmatrix.rlib") // rustc insists on the name
		if err := os.Symlink(crate, library); err != nil {
			return err
		}
		return compile(append([]string{"-C", "strip=debuginfo", "--extern", "wasmatrix=" + library, "-o", out, file}, flags...)...)
	})
}

// checkRust returns an error unless rustc has the standard library for WASI.
func checkRust(ctx context.Context) error {
	libraries, err := output(ctx, "rustc", "--print", "target-libdir", "--target", rustTarget)
	if err == nil {
		_, err = os.Stat(strings.TrimSpace(libraries))
	}
	if err != nil {
		return fmt.Errorf("building Rust guests needs rustc with the target %s; run make setup: %w", rustTarget, err)
	}
	return nil
}

// BuildAssemblyScript builds an AssemblyScript file with the compiler version in
// sdk/as/package.json.
func BuildAssemblyScript(ctx context.Context, file string, flags ...string) (string, error) {
	repo, err := root()
	if err != nil {
		return "", err
	}
	modules := filepath.Join(repo, "sdk", "as", "node_modules")
	asc := filepath.Join(modules, ".bin", "asc")
	// This file contains the version. Running asc --version takes a second.
	version, err := os.ReadFile(filepath.Join(modules, "assemblyscript", "package.json"))
	if err != nil {
		return "", fmt.Errorf(
			"%w: building AssemblyScript guests needs node, npm and npm ci in sdk/as; run make setup to install them",
			err,
		)
	}
	return cached(string(version)+strings.Join(flags, " "), "as", file, func(tmp, sdk, out string) error {
		// Sources import the package by its name, as after npm install.
		if err := os.Symlink(sdk, filepath.Join(tmp, "wasmatrix")); err != nil {
			return err
		}
		// Without V8's optimizing compiler, asc takes half the time and writes the same module.
		return run(exec.CommandContext(ctx, "node", append([]string{
			"--liftoff-only", asc, file, "--path", tmp, "-O", "--runtime", "incremental", "--exportStart", "_start", "--use",
			"abort=~lib/wasmatrix/assembly/wasi/abort", "-o", out,
		}, flags...)...))
	})
}

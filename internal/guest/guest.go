package guest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// Go builds the Go package in dir and returns the path of the module. Like the functions for other
// languages, it adds the flags to those of the compiler.
func Go(tb testing.TB, dir string, flags ...string) string {
	tb.Helper()
	path, err := BuildGo(context.Background(), dir, flags...)
	return must(tb, path, err)
}

// C builds a C file and returns the path of the module.
func C(tb testing.TB, file string, flags ...string) string {
	tb.Helper()
	path, err := BuildC(context.Background(), file, flags...)
	return must(tb, path, err)
}

// Rust builds a Rust file and returns the path of the module.
func Rust(tb testing.TB, file string, flags ...string) string {
	tb.Helper()
	path, err := BuildRust(context.Background(), file, flags...)
	return must(tb, path, err)
}

// AssemblyScript builds an AssemblyScript file and returns the path of the module.
func AssemblyScript(tb testing.TB, file string, flags ...string) string {
	tb.Helper()
	path, err := BuildAssemblyScript(context.Background(), file, flags...)
	return must(tb, path, err)
}

// Actor builds a guest that executes the commands in its arguments, and returns the path of the
// module. See testdata/actor.c.
func Actor(tb testing.TB) string {
	tb.Helper()
	path, err := BuildActor(context.Background())
	return must(tb, path, err)
}

// BuildActor builds the guest of [Actor].
func BuildActor(ctx context.Context) (string, error) {
	repo, err := root()
	if err != nil {
		return "", fmt.Errorf("guest actor: %w", err)
	}
	return BuildC(ctx, filepath.Join(repo, "internal", "guest", "testdata", "actor.c"))
}

// root returns the root directory of the repository, which contains the working directory.
func root() (string, error) {
	out, err := output(context.Background(), "go", "env", "GOMOD")
	if err != nil {
		return "", fmt.Errorf("find the repository: %w", err)
	}
	return filepath.Dir(strings.TrimSpace(out)), nil
}

func must(tb testing.TB, path string, err error) string {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
	return path
}

// cached returns the module for the sources at path and their SDK. It builds the module if it isn't
// in the cache.
func cached(compiler, sdk, path string, build func(tmp, sdk, out string) error) (string, error) {
	repo, err := root()
	if err != nil {
		return "", fmt.Errorf("guest %s: %w", path, err)
	}
	return cachedWith(compiler, filepath.Join(repo, "sdk", sdk), path, build)
}

// cachedWith is like cached, but sdk is a path.
func cachedWith(compiler, sdk, path string, build func(tmp, sdk, out string) error) (string, error) {
	key, err := keyOf(compiler, sdk, path)
	if err != nil {
		return "", fmt.Errorf("guest %s: %w", path, err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	dir := filepath.Join(cache, "wasmatrix-test-guests")
	kept := filepath.Join(dir, key+".wasm")
	if _, err := os.Stat(kept); err == nil {
		return kept, nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", fmt.Errorf("guest %s: %w", path, err)
	}
	// Packages are tested in parallel, so each build needs its own directory.
	tmp, err := os.MkdirTemp(dir, "build-")
	if err != nil {
		return "", fmt.Errorf("guest %s: %w", path, err)
	}
	defer func() { _ = os.RemoveAll(tmp) }()
	out := filepath.Join(tmp, "guest.wasm")
	if err := build(tmp, sdk, out); err != nil {
		return "", fmt.Errorf("guest %s: %w", path, err)
	}
	// The result may be a directory, which can't replace the same one from a build that was faster.
	if err := os.Rename(out, kept); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", fmt.Errorf("guest %s: %w", path, err)
	}
	return kept, nil
}

// keyOf hashes the compiler version and all files at both paths.
func keyOf(compiler, sdk, path string) (string, error) {
	h := sha256.New()
	h.Write([]byte(compiler))
	hash := func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && entry.Name() == "node_modules":
			return fs.SkipDir
		case entry.IsDir():
			return nil
		}
		content, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		fmt.Fprintf(h, "%s %d\n", filepath.Base(file), len(content))
		h.Write(content)
		return nil
	}
	err := errors.Join(filepath.WalkDir(sdk, hash), filepath.WalkDir(path, hash))
	name := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
	return name + "-" + hex.EncodeToString(h.Sum(nil))[:16], err
}

// outputs holds the results of output.
var outputs sync.Map

// output asks a tool about itself. It remembers the answer, because tests look up their guests
// hundreds of times, and starting a compiler takes much longer than the rest of a lookup.
func output(ctx context.Context, name string, args ...string) (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", fmt.Errorf("run %s: %w", name, err)
	}
	key := fmt.Sprintln(dir, os.Getenv("PATH"), name, args)
	if known, ok := outputs.Load(key); ok {
		return known.(string), nil
	}
	out, err := exec.CommandContext(ctx, name, args...).Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", name, strings.Join(args, " "), err)
	}
	outputs.Store(key, string(out))
	return string(out), nil
}

func run(cmd *exec.Cmd) error {
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w", strings.Join(cmd.Args, " "), errors.Join(err, errors.New(said.String())))
	}
	return nil
}

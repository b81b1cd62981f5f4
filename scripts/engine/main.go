package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// embedded is the directory that package quickjs embeds. Its file sha256 has the checksum of the
// engine, which is also the name of the engine's file.
const embedded = "runtime/js/quickjs/built"

func main() {
	optional := flag.Bool("optional", false, "print a note if the engine can't be built, and don't fail")
	flag.Parse()
	cache, err := os.UserCacheDir()
	if err != nil { // there is no home directory
		cache = "bin/.cache"
	}
	switch err := install(context.Background(), embedded, filepath.Join(cache, "wasmatrix-engine")); {
	case err == nil:
	case *optional:
		reason, _, _ := strings.Cut(err.Error(), "\n")
		fmt.Fprintf(os.Stderr, "note: building with the older engine for JavaScript: %s; `make engine` tries again\n", reason)
	default:
		fmt.Fprintln(os.Stderr, "build the engine for JavaScript:", err)
		os.Exit(1) //nolint:forbidigo // this is main
	}
}

// install leaves the pinned engine in dir, and no other one.
func install(ctx context.Context, dir, cache string) error {
	pinned, err := os.ReadFile(filepath.Join(dir, "sha256"))
	if err != nil {
		return err
	}
	sum := strings.TrimSpace(string(pinned))
	target, stamp := filepath.Join(dir, sum+".wasm"), filepath.Join(dir, ".recipe")
	// A changed recipe must prove that it still gives the pinned bytes.
	_, otherRecipe := readChecked(stamp, checksum(recipe()))
	if _, otherEngine := readChecked(target, sum); otherRecipe == nil && otherEngine == nil {
		return nil
	}
	earlier, err := filepath.Glob(filepath.Join(dir, "*.wasm"))
	for _, file := range earlier {
		err = errors.Join(err, os.Remove(file))
	}
	if err != nil {
		return err
	}
	cached := filepath.Join(cache, checksum(recipe())+".wasm")
	engine, err := readChecked(cached, sum)
	if err != nil {
		if engine, err = build(ctx); err != nil {
			return err
		}
		if err := cmp.Or(os.MkdirAll(cache, 0o700), atomicfile.Write(cached, engine)); err != nil {
			fmt.Fprintln(os.Stderr, "note: other clones will compile the engine again:", err)
		}
	}
	if got := checksum(engine); got != sum {
		return fmt.Errorf("the result has the checksum %s; if you have changed the engine, write that to %s/sha256", got, dir)
	}
	return errors.Join(atomicfile.Write(target, engine), atomicfile.Write(stamp, recipe()))
}

func checksum(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// readChecked returns an error if a file has another checksum.
func readChecked(path, sum string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if got := checksum(content); err == nil && got != sum {
		return nil, fmt.Errorf("%s has the checksum %s instead of %s", path, got, sum)
	}
	return content, err
}

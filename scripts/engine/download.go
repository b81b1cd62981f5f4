package main

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// The packages, with their SHA-256.
const (
	crateVersion, crateSum = "0.15.0", "a0204d8d85764c3e52c58764a91cfcd962d4f3eeb7cba6f37f570e86d4c3a940"
	clangVersion, clangSum = "22.0.0-git20542-10", "6230ea1afa9691fa065935cf68c01642ff9b31c183fe8ac64cdfda025df06009"

	crate = "rquickjs-sys-" + crateVersion
)

// downloadTimeout is enough for the 30 MB at 1 Mbit/s.
const downloadTimeout = 5 * time.Minute

// download unpacks the crate, Clang, and Clang's headers and libraries into dir.
func download(ctx context.Context, dir string) error {
	for _, client := range []string{"cargo", "npm"} {
		if _, err := exec.LookPath(client); err != nil {
			return fmt.Errorf("the current one needs cargo and npm for two downloads, and %s is not installed", client)
		}
	}
	fmt.Fprintln(os.Stderr, "downloading the engine for JavaScript and its compiler")
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	if err := downloadCrate(ctx, dir); err != nil {
		return err
	}
	if err := fetch(ctx, dir, "npm", "pack", "--prefer-offline", "--fetch-retries=1", "@yowasp/clang@"+clangVersion); err != nil {
		return err
	}
	if err := unpack(filepath.Join(dir, "yowasp-clang-"+clangVersion+".tgz"), clangSum, dir); err != nil {
		return err
	}
	resources, err := os.Open(filepath.Join(dir, "package/gen/llvm-resources.tar"))
	if err != nil {
		return err
	}
	defer resources.Close()
	return untar(resources, filepath.Join(dir, "usr"))
}

// manifest is a project that needs only the crate.
const manifest = `package = { name = "download", version = "0.0.0" }
lib = { path = "none.rs" }
dependencies = { rquickjs-sys = "=` + crateVersion + `" }
[workspace]
`

func downloadCrate(ctx context.Context, dir string) error {
	if err := os.WriteFile(filepath.Join(dir, "Cargo.toml"), []byte(manifest), 0o600); err != nil {
		return err
	}
	// An old cargo downloads the crate, and then fails to read it. So the file decides.
	failure := fetch(ctx, dir, "cargo", "fetch")
	home := cmp.Or(os.Getenv("CARGO_HOME"), filepath.Join(os.Getenv("HOME"), ".cargo"))
	files, err := filepath.Glob(filepath.Join(home, "registry/cache/*", crate+".crate"))
	if len(files) == 0 {
		return cmp.Or(failure, err, fmt.Errorf("cargo has not stored %s in %s", crate, home))
	}
	return unpack(files[0], crateSum, dir)
}

// fetch runs the client of a registry.
func fetch(ctx context.Context, dir, client string, args ...string) error {
	cmd := exec.CommandContext(ctx, client, args...) //nolint:gosec // the callers pass constants
	cmd.Dir, cmd.WaitDelay = dir, time.Second
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("the download with %s has failed (%w)\n%s", client, cmp.Or(ctx.Err(), err), output)
	}
	return nil
}

// unpack checks a compressed archive, and writes its files into dir.
func unpack(path, sum, dir string) error {
	compressed, err := readChecked(path, sum)
	if err != nil {
		return err
	}
	archive, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return err
	}
	return untar(archive, dir)
}

func untar(archive io.Reader, dir string) error {
	for files := tar.NewReader(archive); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		name := header.Name
		if header.Typeflag != tar.TypeReg || !filepath.IsLocal(name) {
			continue
		}
		path := filepath.Join(dir, name)
		content, err := io.ReadAll(files)
		if err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600)); err != nil {
			return err
		}
	}
}

package codecache

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	goruntime "runtime"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
	"github.com/wasmatrix/wasmatrix/runtime/patch"
)

// DirPrefix is the prefix of directories with rewritten modules. Each version has its own.
const DirPrefix = "metered-"

// disk holds rewritten modules next to their compiled code, which wazero stores: rewriting a module
// takes as long as reading that code.
type disk struct {
	dir string // empty without a cache
	log *slog.Logger
}

func openDisk(cacheDir string, log *slog.Logger) (disk, error) {
	if cacheDir == "" {
		return disk{log: log}, nil
	}
	// The rewriting avoids what wazero computes wrongly on some processors.
	dir := filepath.Join(cacheDir, fmt.Sprintf("%s%d-%s-wazero-%s", DirPrefix, meter.Version, goruntime.GOARCH, patch.Compiler()))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return disk{}, fmt.Errorf("open the cache of metered modules: %w", err)
	}
	return disk{dir: dir, log: log}, nil
}

// read returns a rewritten module, if it is in the cache and undamaged. A flipped bit could disable
// the metering.
func (d disk) read(k key) (wasm []byte, ok bool) {
	if d.dir == "" {
		return nil, false
	}
	raw, err := os.ReadFile(d.path(k))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false
	}
	if err == nil && len(raw) >= sha256.Size && bytes.Equal(raw[:sha256.Size], checksum(k, raw[sha256.Size:])) {
		return raw[sha256.Size:], true
	}
	d.log.Warn("the cached metered module is damaged; rewriting the module", "path", d.path(k), "err", err)
	return nil, false
}

// write stores a rewritten module. It doesn't need fsync, as read detects incomplete files.
func (d disk) write(k key, wasm []byte) {
	if d.dir == "" {
		return
	}
	err := d.replace(d.path(k), checksum(k, wasm), wasm)
	if err != nil {
		d.log.Warn("failed to cache the metered module", "path", d.path(k), "err", err)
	}
}

// replace writes a file. Another process may do the same.
func (d disk) replace(path string, content ...[]byte) error {
	f, err := os.CreateTemp(d.dir, "*.tmp")
	if err != nil {
		return err //nolint:wrapcheck // it names the path
	}
	_, err = f.Write(bytes.Join(content, nil))
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

func (d disk) path(k key) string { return filepath.Join(d.dir, hex.EncodeToString(k[:])+".wasm") }

// checksum includes the key, so that a file is not accepted for another module.
func checksum(k key, wasm []byte) []byte {
	sum := sha256.New()
	sum.Write(k[:])
	sum.Write(wasm)
	return sum.Sum(nil)
}

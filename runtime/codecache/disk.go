package codecache

import (
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	goruntime "runtime"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
	"github.com/wasmatrix/wasmatrix/runtime/patch"
)

// DirPrefix is the prefix of directories with rewritten modules. They are cached, too, because
// rewriting a module takes as long as reading its compiled code.
const DirPrefix = "metered-"

// disk is a directory of files that can be made again. Each ends with a checksum, and a damaged
// one counts as missing.
type disk struct {
	dir    string // empty without a cache
	suffix string // of the names of files
	log    *slog.Logger
}

// openDisk opens the directory for this rewriting, compiler and platform. So a node never runs code
// from before a correction of the rewriting or the compiler.
func openDisk(cacheDir, prefix string, log *slog.Logger) (disk, error) {
	if cacheDir == "" {
		return disk{log: log}, nil
	}
	version := fmt.Sprintf("%d-%s-%s-%s", meter.Version, patch.Compiler(), goruntime.GOARCH, goruntime.GOOS)
	dir := filepath.Join(cacheDir, prefix+version)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return disk{}, fmt.Errorf("open the cache of compiled code: %w", err)
	}
	return disk{dir: dir, log: log}, nil
}

// read returns the content of a file, if it exists and is undamaged.
func (d disk) read(k key) (content []byte, ok bool) {
	f, ok := d.open(k)
	if !ok {
		return nil, false
	}
	defer f.Close()
	content = make([]byte, f.left)
	_, err := io.ReadFull(f, content)
	return content, d.usable(k, err)
}

// open opens a file, if it exists and is undamaged.
func (d disk) open(k key) (_ *checkedFile, ok bool) {
	if d.dir == "" {
		return nil, false
	}
	f, err := openChecked(d.path(k), k)
	return f, d.usable(k, err)
}

// usable reports whether a file was read without an error, and logs damage.
func (d disk) usable(k key, err error) bool {
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.log.Warn("a file in the cache of compiled code is damaged; making it again", "path", d.path(k), "err", err)
	}
	return err == nil
}

// write replaces a file. Another process may do the same. It doesn't need fsync, as read detects
// incomplete files.
func (d disk) write(k key, content io.Reader) error {
	finish, err := d.stage(k, content)
	if err != nil {
		return err
	}
	return finish(true)
}

// stage writes a temporary file. finish gives the file its name, or deletes it.
func (d disk) stage(k key, content io.Reader) (finish func(keep bool) error, err error) {
	if d.dir == "" {
		return func(bool) error { return nil }, nil
	}
	f, err := createTemp(d.dir)
	if err != nil {
		return nil, err
	}
	sum := newChecksum(k)
	if _, err = io.Copy(io.MultiWriter(f, sum), content); err == nil {
		_, err = f.Write(sum.Sum(nil))
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, errors.Join(err, os.Remove(f.Name()))
	}
	return func(keep bool) error {
		if !keep {
			return os.Remove(f.Name())
		}
		if err := os.Rename(f.Name(), d.path(k)); err != nil {
			return errors.Join(err, os.Remove(f.Name()))
		}
		return nil
	}, nil
}

func createTemp(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil { // people delete caches while nodes run
		return nil, err
	}
	return os.CreateTemp(dir, "*.tmp")
}

func (d disk) path(k key) string { return filepath.Join(d.dir, hex.EncodeToString(k[:])+d.suffix) }

// newChecksum includes the key, so that a file is not accepted for another module. The polynomial
// differs from that of wazero's checksum inside the content, which would cancel it out.
func newChecksum(k key) hash.Hash32 {
	sum := crc32.NewIEEE()
	sum.Write(k[:])
	return sum
}

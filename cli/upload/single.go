package upload

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// packMount packs what a guest gets at one path. Nodes mount only directories, and merge them. So a
// single file and empty directories are put into a temporary directory first.
func packMount(c *client.Client, d spec.Directory, how files.Packing) (*File, error) {
	if d.Name == "" && d.Empty == nil {
		file, _, err := packDirectory(c, d.Dir, how)
		return file, err
	}
	shown := cmp.Or(d.Dir, "empty directories")
	dir, err := os.MkdirTemp("", "wasmatrix-files-*")
	if err != nil {
		return nil, fmt.Errorf("pack %s: %w", shown, err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // it only has a copy
	if d.Name != "" {
		err = copyFile(d.Dir, filepath.Join(dir, d.Name))
	}
	for _, name := range d.Empty {
		err = errors.Join(err, os.MkdirAll(filepath.Join(dir, name), 0o700))
	}
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "pack %s: %w", shown, err)
	}
	file, _, err := packDirectory(c, dir, how)
	if err == nil {
		file.Shown = shown
	}
	return file, err
}

// copyFile copies a file with its time of modification.
func copyFile(source, target string) error {
	from, err := os.Open(source)
	if err != nil {
		return err
	}
	defer from.Close()
	info, err := from.Stat()
	if err != nil {
		return err
	}
	if info.Size() >= MaxModule {
		return fmt.Errorf("the file must be smaller than %s: keep it in a volume or a blob", output.Size(MaxModule))
	}
	to, err := os.Create(target)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close(), os.Chtimes(target, info.ModTime(), info.ModTime()))
}

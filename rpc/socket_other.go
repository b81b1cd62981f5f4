//go:build !linux || portable

package rpc

import (
	"fmt"
	"os"
	"path/filepath"
)

// withAlias calls do with a short path that leads to a directory.
func withAlias(dir string, do func(alias string) error) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	private, err := os.MkdirTemp("/tmp", "wasmatrix-") // $TMPDIR may be too long itself
	if err != nil {
		return fmt.Errorf("the path is too long for a socket, so it needs a link: %w; choose a shorter data directory", err)
	}
	defer os.RemoveAll(private) //nolint:errcheck // the socket works even if the link stays
	alias := filepath.Join(private, "dir")
	if err := os.Symlink(dir, alias); err != nil {
		return err
	}
	return do(alias)
}

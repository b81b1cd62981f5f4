//go:build !portable

package rpc

import (
	"fmt"
	"os"
)

// withAlias calls do with a short path that leads to a directory. It creates no file, because a
// container may have no place for one.
func withAlias(dir string, do func(alias string) error) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return do(fmt.Sprintf("/proc/self/fd/%d", f.Fd()))
}

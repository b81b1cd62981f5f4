//go:build !linux || portable

package atomicfile

import "os"

// Free does nothing on this system.
func Free(*os.File, int64, int64) {}

// BeginFlush does nothing on this system.
func BeginFlush(*os.File, int64, int64) {}

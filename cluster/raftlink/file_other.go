//go:build !linux || portable

package raftlink

import "os"

// quicklyInPlace reports false, since only Linux has a quicker way than Stat.
func quicklyInPlace(*os.File) (size int64, ok bool) { return 0, false }

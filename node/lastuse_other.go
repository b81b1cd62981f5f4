//go:build !linux || portable

package node

import (
	"io/fs"
	"time"
)

// lastUse returns when a file was last written.
func lastUse(f fs.FileInfo) time.Time { return f.ModTime() }

//go:build !unix

package disk

import "io/fs"

// diskSpace returns 0, since it is not available on this system.
func diskSpace(string) (free, size uint64) { return 0, 0 }

// Taken returns the size of a file.
func Taken(file fs.FileInfo) int64 { return file.Size() }

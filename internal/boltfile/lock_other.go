//go:build !unix

package boltfile

import "os"

// unlock does nothing, because closing the file releases its lock.
func unlock(*os.File) error { return nil }

//go:build !unix

package disk

// diskSpace returns 0, since it is not available on this system.
func diskSpace(string) (free, size uint64) { return 0, 0 }

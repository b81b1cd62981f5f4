//go:build !linux || portable

package runtime

// yieldCore does nothing: it is only known to help on Linux.
func yieldCore() {}

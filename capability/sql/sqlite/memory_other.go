//go:build !unix

package sqlite

// forbid does nothing here, so a statement ends with its current step.
func forbid([]byte) {}

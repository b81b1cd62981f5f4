//go:build unix

package sqlite

import "golang.org/x/sys/unix"

// forbid makes every access to mapped memory fail.
func forbid(memory []byte) error { return unix.Mprotect(memory, unix.PROT_NONE) }

//go:build unix

package sqlite

import "golang.org/x/sys/unix"

// forbid makes every access to mapped memory fail.
func forbid(memory []byte) {
	_ = unix.Mprotect(memory, unix.PROT_NONE) // if it fails, the statement ends with its current step
}

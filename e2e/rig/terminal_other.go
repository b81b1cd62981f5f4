//go:build !linux

package rig

import (
	"os"

	"github.com/creack/pty"
)

// openTerminal returns both ends of a new terminal.
func openTerminal() (keys, line *os.File, err error) { return pty.Open() }

package exit

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// Exit codes.
const (
	Done      = 0
	Failed    = 1
	Usage     = 2
	Different = 3 // deploy --plan --exit-code has found differences
	Unsettled = 4 // an app may run neither as before nor as requested
	// Removed tells systemd not to restart a removed or revoked node. It is EX_CONFIG.
	Removed = 78
)

// Error ends a command with the exit code of a guest, or by a signal. It is an error, so that
// everything is cleaned up first.
type Error struct {
	Code   int
	Signal syscall.Signal // 0 if no signal ended the command
}

func (e *Error) Error() string {
	if e.Signal != 0 {
		return "ended by the signal " + e.Signal.String()
	}
	return fmt.Sprintf("the guest ended with exit code %d", e.Code)
}

// End returns the exit code. After a signal it ends the process by that signal, as if it had not
// been caught: a shell ends its loop then.
func (e *Error) End() int {
	if e.Signal == 0 {
		if e.Code&0xff == 0 { // the system keeps only these bits, and 0 means success
			return Failed
		}
		return e.Code
	}
	signal.Reset(e.Signal)
	if self, err := os.FindProcess(os.Getpid()); err == nil && self.Signal(e.Signal) == nil {
		<-time.After(time.Second) // the signal arrives earlier
	}
	return 128 + int(e.Signal)
}

//go:build unix

package deploy

import (
	"context"
	"os/exec"
	"syscall"
)

// shellCommand returns a command that runs a script until a line fails. It has a session of its
// own, so that ctx ends all its processes, and a prompt for a password fails instead of hanging.
func shellCommand(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/bin/sh", "-ec", script) //nolint:gosec // the user's own build command
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	return cmd
}

package deploy

import (
	"context"
	"os/exec"
	"strings"
	"syscall"
)

// shellCommand returns a command that runs a script until a line fails.
func shellCommand(ctx context.Context, script string) *exec.Cmd {
	lines := strings.FieldsFunc(script, func(r rune) bool { return r == '\n' })
	cmd := exec.CommandContext(ctx, "cmd")
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd /S /C "` + strings.Join(lines, "&& ") + `"`} // cmd has its own quoting
	return cmd
}

package cli

import (
	"errors"
	"fmt"
	"os/exec"
)

func exitCode(err error) string {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return fmt.Sprint(exit.ExitCode())
	}
	return err.Error()
}

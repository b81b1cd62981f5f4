package exec

import (
	"errors"
	"syscall"
)

var ErrNotFound = errors.New(wasiErrNotFound.Error() + ": " + syscall.WasmatrixNoPrograms)

func LookPath(file string) (string, error) {
	if syscall.WasmatrixIsProgram(file) {
		return syscall.WasmatrixExecutable(), nil
	}
	return wasiLookPath(file)
}

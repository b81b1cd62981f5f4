//go:build !wasip1

package stream

import (
	"errors"
	"os"
)

func open(int32, string) (*os.File, error) { return nil, errors.ErrUnsupported }

func closeWrite(uintptr) error { return errors.ErrUnsupported }

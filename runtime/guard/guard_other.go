//go:build !linux || !amd64 || portable

package guard

import "errors"

var errPlatform = errors.New("guard pages need Linux on amd64")

func mostSpaces() (int64, error) { return 0, errPlatform }
func reserve() ([]byte, error)   { return nil, errPlatform }
func allow([]byte, bool) error   { return errPlatform }
func release([]byte)             {}

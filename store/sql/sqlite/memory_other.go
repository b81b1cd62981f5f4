//go:build !unix

package sqlite

import "errors"

// forbid can't protect memory here.
func forbid([]byte) error { return errors.ErrUnsupported }

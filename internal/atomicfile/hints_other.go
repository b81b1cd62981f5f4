//go:build !linux

package content

import "os"

func beginFlush(*os.File, int64, int64) {}

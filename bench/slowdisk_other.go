//go:build !linux

package main

import (
	"errors"
	"io"
	"time"
)

var errNoSlowDisk = errors.New("simulated disks are only supported on Linux")

func serveSlowDisk(string, io.Reader, io.Writer) error { return errNoSlowDisk }

// slowDiskOf aborts the measurement.
func slowDiskOf(b *bench, _ time.Duration) string {
	b.Fatal(errNoSlowDisk)
	return ""
}

//go:build unix

package store

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// A directory takes no objects while less than a fifth of its disk is free, within these limits.
// That is twice the reserve at which voters refuse the data of guests, because they may use the
// same disk.
const (
	leastReserve = 128 << 20
	mostReserve  = 2 << 30
)

func checkSpace(dir string) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return err
	}
	free, size := disk.Bavail*uint64(disk.Bsize), disk.Blocks*uint64(disk.Bsize)
	if reserve := max(leastReserve, min(mostReserve, size/5)); size > 0 && free < reserve {
		return fmt.Errorf("its disk has %d MiB free, and backups leave %d MiB; make room there", free>>20, reserve>>20)
	}
	return nil
}

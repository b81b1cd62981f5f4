//go:build unix

package destination

import (
	"io/fs"
	osuser "os/user"
	"strconv"
	"syscall"
)

// ownerIn returns the name of the owner of a file, or the user's id if it has no name.
func ownerIn(info fs.FileInfo) string {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return someone
	}
	id := strconv.FormatUint(uint64(stat.Uid), 10)
	if owner, err := osuser.LookupId(id); err == nil {
		return owner.Username
	}
	return "user " + id
}

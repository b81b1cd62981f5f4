package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/wasmatrix/wasmatrix/backup/store"
)

// howToAllow ends the errors about directories that the node's systemd unit doesn't allow.
const howToAllow = "use s3://, or allow a directory with the commands in docs/reference/continuous-backups.md#a-directory"

// checkLasting returns an error if the node's files in a store would vanish when the node stops.
func (s Sources) checkLasting(top store.Store) error {
	if !s.UnderSystemd {
		return nil
	}
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // systemd needs /proc
	if dir := temporaryMount(top, string(mounts)); dir != "" {
		return fmt.Errorf("the files in %s end with the node's process or with a reboot; %s", dir, howToAllow)
	}
	return nil
}

// temporaryMount returns the directory for temporary files that has a store, if that is the unit's
// own or in memory. Otherwise, or if another disk is mounted below it, it returns "".
func temporaryMount(top store.Store, mountinfo string) string {
	deepest, temporary := "", false
	for line := range strings.Lines(mountinfo) {
		before, after, _ := strings.Cut(line, " - ")
		mount := strings.Fields(before) // with the source as the fourth field, and the target as the fifth
		if len(mount) > 4 && len(mount[4]) >= len(deepest) && store.Within(top, mount[4]) {
			deepest, temporary = mount[4], strings.Contains(mount[3], "/systemd-private-") || strings.HasPrefix(after, "tmpfs ")
		}
	}
	if !temporary || !slices.Contains([]string{"/tmp", "/var/tmp", "/dev/shm"}, deepest) {
		return ""
	}
	return deepest
}

// explainDenied adds the likely cause to the error of a directory that can't be written.
func (s Sources) explainDenied(err error) error {
	if s.UnderSystemd && (errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission)) {
		return fmt.Errorf("%w; its systemd unit lets it write only to its data directory: %s", err, howToAllow)
	}
	return err
}

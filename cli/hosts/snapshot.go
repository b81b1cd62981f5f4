package hosts

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
)

// snapshotDir has the snapshots from before upgrades. Only root can enter it.
const snapshotDir = "/var/lib/wasmatrix-snapshots"

// keepSnapshot is [ownCommand] with a first argument, the file for its output. That may take a
// quarter of the free space, since a node shortens its history when the disk fills up.
const keepSnapshot = `file=$1 dir=${1%/*}; shift
	umask 077; mkdir -p "$dir"; trap 'rm -f "$dir/partial"' EXIT
	(ulimit -f "$(df -Pk "$dir" | awk 'NR == 2 { printf "%.0f", $4 / 2 }')"; ` + ownCommand + `) >"$dir/partial"
	sync "$dir/partial"; mv "$dir/partial" "$file"`

// save saves a snapshot. The old version writes it, so that it can restore it, too. It has the
// cluster's data and keys, so it stays on a host, unless the user wants it here or the host lacks
// room.
func (u *upgrade) save(ctx context.Context) error {
	if u.c.Bool("no-snapshot") {
		return nil
	}
	h := cmp.Or(find(u.hosts, func(h *host) bool { return h != u.broken && u.pending(h) }), u.hosts[len(u.hosts)-1])
	command := []string{h.program(), h.dataDir, "operator", "snapshot", "save", "-"}
	path, name := u.c.String("snapshot"), time.Now().UTC().Format("before-upgrade-20060102-150405.snapshot")
	if _, err := os.Lstat(path); err == nil || path == "-" { // it may be from before an upgrade that has stopped
		return fmt.Errorf("--snapshot %s: name a file that doesn't exist", path)
	}
	u.say(h, "saving a snapshot")
	if path == "" {
		_, err := h.shell.Output(ctx, h.open(h.program())+keepSnapshot, append([]string{snapshotDir + "/" + name}, command...)...)
		if err == nil {
			u.snapshot, u.snapshotHost = snapshotDir+"/"+name, h.target
			u.say(h, "saved it there as %s", u.snapshot)
			return nil
		}
		if !strings.Contains(err.Error(), syscall.EFBIG.Error()) {
			return h.failed(err)
		}
		u.say(h, "it has too little room for the snapshot; saving it on this machine")
		if path, err = besideLogin(name); err != nil {
			return err
		}
	}
	file, err := localfile.Save(ctx, u.c.IO, path, func(ctx context.Context, file *localfile.Output) error {
		return h.shell.Run(ctx, strings.NewReader(""), file, h.open(h.program())+ownCommand, command...)
	})
	if err != nil {
		return h.failed(err)
	}
	u.snapshot = path
	u.say(h, "saved %s on this machine as %s; it has the cluster's data and keys, unencrypted", output.Size(file.Size), path)
	return nil
}

// dropOldSnapshots deletes the snapshots that have been on the hosts for over 30 days.
func (u *upgrade) dropOldSnapshots(ctx context.Context) {
	const drop = `if [ -d "$1" ]; then find "$1" -name 'before-upgrade-*.snapshot' -mtime +30 -delete; fi`
	err := each(u.hosts, func(h *host) error {
		_, err := h.shell.Output(ctx, drop, snapshotDir)
		return err
	})
	if err != nil {
		u.c.IO.Remark("could not delete the old snapshots of %s", err)
	}
}

// besideLogin returns a private path. The working directory may get committed or deployed.
func besideLogin(name string) (string, error) {
	login, err := destination.SessionPath()
	if err == nil {
		err = os.MkdirAll(filepath.Dir(login), 0o700)
	}
	return filepath.Join(filepath.Dir(login), name), err
}

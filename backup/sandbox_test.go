package backup

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/backup/store"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestOnlyPrivateAndVolatileDirectoriesAreTemporary(t *testing.T) {
	const mounts = `1 0 8:1 / / ro - ext4 /dev/sda1 rw
2 1 8:2 / /var/tmp rw - ext4 /dev/sda2 rw
3 2 8:2 /systemd-private-1-wasmatrix.service-a/tmp /var/tmp rw - ext4 /dev/sda2 rw
4 3 0:9 / /var/tmp/nfs rw - nfs4 a:/backup rw
5 1 0:8 / /tmp rw,nosuid shared:3 - tmpfs none rw
`
	for dir, want := range map[string]string{"/var/tmp": "/var/tmp", "/tmp/a": "/tmp", "/var/tmp/nfs/a": "", "/var/tmp2": ""} {
		top, err := store.Open(&pb.BackupStorage{Url: "file://" + dir})
		if got := temporaryMount(top, mounts); got != want || err != nil {
			t.Errorf("%s: got %q and %v, want %q", dir, got, err, want)
		}
	}
}

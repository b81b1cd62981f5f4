package backup

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/uuid"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A later leader may run under systemd, although the one that has started the backup didn't.
func TestNodeUnderSystemdWritesNoBackupIntoMemory(t *testing.T) {
	const want = "end with the node's process or with a reboot"
	c := newWorld(t)
	s := c.service()
	s.cfg.UnderSystemd = true
	dir := "/dev/shm/" + uuid.NewString()
	t.Cleanup(func() { c.must(os.RemoveAll(dir)) })
	at := &pb.BackupStorage{Url: "file://" + dir}
	_, err := s.StartBackup(t.Context(), &pb.StartBackupRequest{
		Id: uuid.NewString(), Storage: at, Recipient: c.settings.GetRecipient(),
	})
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("the start has returned %v", err)
	}
	c.settings.Storage = at
	if _, err := newWriter(s.cfg.Sources, job{settings: c.settings}, nil); !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("the writer has returned %v", err)
	}
}

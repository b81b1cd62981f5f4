//go:build all

package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability/blob/blobtest"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func blobKeys(n *rig.Node) (keys []string) {
	var all []api.Blob
	n.JSON(&all, "blob", "ls", "photos")
	for _, b := range all {
		keys = append(keys, b.Key)
	}
	return keys
}

// copyBlobs saves or restores a snapshot, and checks which buckets of blobs it names.
func copyBlobs(t *testing.T, n *rig.Node, want string, args ...string) {
	t.Helper()
	var got struct {
		Buckets []any
		Blobs   []struct{ Blobs int }
		Kept    []struct{ Name string } `json:"kept_blobs"`
	}
	n.JSON(&got, append([]string{"operator", "snapshot"}, args...)...)
	if fmt.Sprint(got.Blobs, got.Kept) != want || len(got.Buckets) > 0 {
		t.Errorf("snapshot %v: got %+v, want %s", args, got, want)
	}
}

func TestRestoreReplacesNewerBlobsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	n, file := product.Form(t, 1).Any(), filepath.Join(t.TempDir(), "backup")
	large := blobtest.Content(1, 3<<20)
	before := storeBlob(t, n, "b", large, "--metadata", "by=ada", "--content-type", "image/png")
	storeBlob(t, n, "d", nil)
	copyBlobs(t, n, "[{2}] []", "save", file)

	n.JSON(new(any), "blob", "rm", "photos", "d")
	copyBlobs(t, n, "[{2}] []", "restore", file)
	hasBlob(t, n, "d", nil)

	for _, key := range []string{"a", "b", "c", "e"} {
		storeBlob(t, n, key, []byte("newer"))
	}
	copyBlobs(t, n, "[] [{photos}]", "restore", file)
	hasBlob(t, n, "b", []byte("newer"))
	n.JSON(new(any), "provider", "update", "blob", "--set", "quota=1KiB")
	copyBlobs(t, n, "[{2}] []", "restore", "--overwrite", file)
	if after := hasBlob(t, n, "b", large); !reflect.DeepEqual(after, before) || fmt.Sprint(blobKeys(n)) != "[b d]" {
		t.Errorf("the bucket has %v, and b is %+v instead of %+v", blobKeys(n), after, before)
	}

	spoilBlobCopy(t, n, large)
	refusesBlob(t, n.CLI("operator", "snapshot", "save", file), "can't restore blob blob/photos/b")
	inspect := exec.CommandContext(t.Context(), product.Client, "operator", "snapshot", "inspect", file+".damaged")
	said, err := inspect.CombinedOutput()
	if err == nil || !strings.Contains(string(said), "1 blob, 0 keys") || !strings.Contains(string(said), "has a good copy") {
		t.Errorf("inspect has said %s: %v", said, err)
	}
}

func TestBackupBringsBlobsToNewHosts(t *testing.T) {
	t.Parallel()
	old, url := product.Form(t, 1).Any(), "file://"+t.TempDir()
	first, second := blobtest.Content(1, 5<<20), blobtest.Content(2, 100)
	storeBlob(t, old, "first", first)
	storeBlob(t, old, "deleted", second)
	_, key := startBackup(old, url)
	waitGood(t, old, time.Now())
	storeBlob(t, old, "second", second[1:])
	old.JSON(new(any), "blob", "rm", "photos", "deleted")
	verifies(t, old, "--backup-key", key)
	old.Kill()

	n := product.New(t).Node("new")
	n.Start("--bootstrap-from", url, "--backup-key", key, "--join-token", "")
	rig.Wait(t, "the restore", 2*time.Minute, func() error {
		return rig.Want("its end", strings.Contains(n.Log(), "restored the snapshot"), true)
	})
	hasBlob(t, n, "first", first)
	if hasBlob(t, n, "second", second[1:]); len(blobKeys(n)) != 2 {
		t.Errorf("the bucket has %v", blobKeys(n))
	}
}

func TestBlobsAreRefusedUntilAllNodesAreUpgraded(t *testing.T) {
	t.Parallel()
	released, _ := buildReleased(t, releasedWithData)
	c := released.Form(t, 1)
	old, upgraded := c.Any(), c.Node("upgraded")
	upgraded.Install(product)
	upgraded.Start("--join", old.IP)
	c.WaitFormed(2)
	refusesBlob(t, upgraded.CLI("blob", "put", "photos", "a", blobFile(t, nil)), "upgrade all nodes first")
	upgraded.JSON(new(any), "operator", "snapshot", "save", filepath.Join(t.TempDir(), "backup"))

	old.Kill()
	old.Install(product)
	old.Restart()
	waitProvider(t, upgraded, "blob", "running")
	storeBlob(t, upgraded, "a", []byte("a"))
	rig.Wait(t, "the standby's copy", time.Minute, func() error { return hasBlobCopy(upgraded, []byte("a")) })
}

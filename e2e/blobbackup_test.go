//go:build all

package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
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
	tells(t, n, 1, "blob/photos.*has kept its own data", "operator", "snapshot", "restore", file)
	copyBlobs(t, n, "[] [{photos}]", "restore", "--overwrite=false", file)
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

func TestBackupThatLacksABlobIsRestoredOnlyOnRequest(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	url, key := startBackup(n, "file://"+t.TempDir())
	waitGood(t, n, time.Now())
	storeBlob(t, n, "lost", blobtest.Content(1, 1<<20))
	query(t, n, "shop", "CREATE TABLE photos(key); INSERT INTO photos VALUES ('lost')")
	verifies(t, n, "--backup-key", key)
	n.JSON(new(any), "backup", "stop")
	if err := os.RemoveAll(strings.TrimPrefix(url, "file://") + "/blobs"); err != nil {
		t.Fatal(err)
	}
	n.JSON(new(any), "sql", "--delete", "shop", "--yes")
	restore := []string{"operator", "snapshot", "restore", url, "--backup-key", key}
	tells(t, n, 1, `lacks the content of blob "lost".*--complete; --incomplete`, restore...)
	tells(t, n, 0, "", append(restore, "--complete")...)
	if listed := n.CLI("sql", "--list").Stdout; strings.Contains(listed, "shop") {
		t.Errorf("the row of the lost blob is back: %s", listed)
	}

	fresh := product.New(t).Node("new")
	bootstrap := []string{"--bootstrap-from", url, "--backup-key", key, "--join-token", ""}
	fresh.Start(bootstrap...)
	if fresh.WaitExit(time.Minute) == 0 || !strings.Contains(fresh.Log(), "--bootstrap-incomplete restores") {
		t.Errorf("the node has logged %s", fresh.Log())
	}
	fresh.Start(append(bootstrap, "--bootstrap-incomplete")...)
	rig.Wait(t, "the row", time.Minute, func() error { return fresh.TryJSON(new(any), "sql", "shop", "SELECT * FROM photos") })
}

func TestSnapshotThatIsNotFromOneMomentFails(t *testing.T) {
	t.Parallel()
	n, file := product.Form(t, 1).Any(), filepath.Join(t.TempDir(), "mixed")
	query(t, n, "archive", "CREATE TABLE t(a); INSERT INTO t VALUES (randomblob(2000000))") // more than a pipe holds
	query(t, n, "shop", "CREATE TABLE t(a)")
	save, said := n.Command(t.Context(), "operator", "snapshot", "save", "--timeout", "2m", "-"), &strings.Builder{}
	save.Stderr = said
	pipe, err := save.StdoutPipe()
	if err != nil || save.Start() != nil {
		t.Fatalf("can't start the save: %v", err)
	}
	content := bufio.NewReader(pipe)
	if _, err := content.Peek(1); err != nil {
		t.Fatal(err)
	}
	began := time.Now().Format(time.RFC3339Nano)
	query(t, n, "shop", "INSERT INTO t VALUES ('later')")
	n.JSON(new(any), "app", "erase-history", "shop", "--yes")
	rig.Wait(t, "the erasure", time.Minute, func() error {
		return rig.Want("the exit code", n.CLI("app", "restore", "shop", "--to", began, "--plan").Code, 1)
	})
	saved, err := io.ReadAll(content)
	if err = errors.Join(err, os.WriteFile(file, saved, 0o600)); err != nil {
		t.Fatal(err)
	}
	if save.Wait() == nil || !strings.Contains(said.String(), "can't restore the data as of one moment") {
		t.Errorf("the save has said %q", said)
	}
	tells(t, n, 1, "one moment; --incomplete", "app", "restore", "shop", "--from", file, "--yes")
	query(t, n, "shop", "DELETE FROM t")
	tells(t, n, 1, "isn't from one moment", "operator", "snapshot", "restore", "--overwrite", file)
	wantRows(t, n, "shop", "SELECT count(*) FROM t", "[[0]]")
	tells(t, n, 0, "", "operator", "snapshot", "restore", "--overwrite", "--incomplete", file)
}

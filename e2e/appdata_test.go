//go:build all

package e2e

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func deployPosts(t *testing.T, n *rig.Node) {
	t.Helper()
	n.JSON(new(any), "deploy", "--timeout", "2m", filepath.Join("stories", "testdata", "board"))
	waitServes(t, n, "/api/store/old", "stored")
}

// tells runs a command, and checks its exit code and a pattern in its notes and errors.
func tells(t *testing.T, n *rig.Node, code int, pattern string, args ...string) (match []string) {
	t.Helper()
	r := n.CLI(append(args, "--timeout", "2m", "-o", "table")...)
	if match = regexp.MustCompile("(?s)" + pattern).FindStringSubmatch(r.Stderr); r.Code != code || match == nil {
		t.Fatalf("%v: exit code %d, %s%s; want %d and %q", args, r.Code, r.Stdout, r.Stderr, code, pattern)
	}
	return match
}

func TestDataOfAnAppIsRestoredClonedDeletedAndErased(t *testing.T) {
	t.Parallel()
	n := product.WithJavaScript(t).Form(t, 1).Any()
	deployPosts(t, n)
	tells(t, n, 0, "", "queue", "send", "--delay", "1h", "board/posts", "later")
	tells(t, n, 0, "", "stop", "board.worker")
	query(t, n, "other", "CREATE TABLE t(v)")
	then := time.Now().Format(time.RFC3339Nano)
	query(t, n, "other", "DROP TABLE t")
	query(t, n, "board.later", "CREATE TABLE t(v)")
	query(t, n, "board", "INSERT INTO wasmatrix_migrations (name, version, checksum) VALUES ('2.sql', 2, '')")
	waitServes(t, n, "/api/store/new", "stored")

	tells(t, n, 1, "undone.*2.sql.*1 job that waited.*blobs and keys.*app restore board.*--yes",
		"sql", "--restore", "board", "--to", then)
	tells(t, n, 1, "rows now.*board.later: delete.*table t: 0 rows.*delete .*new.*undone.*2.sql.*1 job that waited.*--yes",
		"app", "restore", "board", "--to", then)
	tells(t, n, 1, "had no replicated data", "app", "restore", "board", "--to", "1h", "--yes")
	undo := tells(t, n, 0, `--to (\S+)`, "app", "restore", "board", "--to", then, "--yes")[1]
	hasPost(t, n, "old")
	if blobs := n.CLI("blob", "ls", "board").Stdout; strings.Contains(blobs, "new") ||
		strings.Contains(n.CLI("ps").Stdout, "worker") {
		t.Errorf("the later blob is there, or the stopped worker runs: %s", blobs)
	}
	tells(t, n, 0, "", "app", "restore", "board", "--to", undo, "--yes")
	hasPost(t, n, "new")

	tells(t, n, 0, "", "app", "clone", "board", "staging")
	tells(t, n, 1, "has data", "app", "clone", "board", "staging")
	if got := query(t, n, "staging", "SELECT 'jobs=' || count(*) FROM wasmatrix_jobs"); !strings.Contains(got, "jobs=0") {
		t.Errorf("the copy has %s", got)
	}
	tells(t, n, 0, "", "app", "rm", "staging", "--data", "--yes")
	tells(t, n, 0, "stays.*2 blobs in board.*database board", "app", "rm", "board")
	undo = tells(t, n, 0, `--to (\S+)`, "app", "rm", "board", "--data", "--yes")[1]
	tells(t, n, 1, "--yes", "app", "restore", "board", "--to", undo)
	for _, app := range []string{"board", "staging"} {
		tells(t, n, 1, "--yes", "app", "erase-history", app)
		tells(t, n, 0, "", "app", "erase-history", app, "--yes")
	}
	tells(t, n, 1, "no trace of such an app", "app", "erase-history", "bord", "--yes")
	tells(t, n, 0, "", "kv", "put", "shop", "key", "--value", "1") // it has no database
	tells(t, n, 0, "", "app", "rm", "shop", "--data", "--yes")
	tells(t, n, 0, "", "app", "erase-history", "shop", "--yes")
	n.Kill() // the log brings the changes back
	n.Restart()
	rig.Wait(t, "the contents of the blobs to go", 3*time.Minute, func() error {
		left, err := filepath.Glob(filepath.Join(n.DataDir, "blobs", "??", "*"))
		return errors.Join(err, rig.Want("their number", len(left), 0))
	})
	tells(t, n, 1, "reaches back only", "app", "restore", "board", "--to", undo, "--yes")
	tells(t, n, 0, "", "sql", "--restore", "other", "--to", then, "--yes")
}

func TestAppStaysStoppedAfterAnInterruptedRestore(t *testing.T) {
	t.Parallel()
	n := product.WithJavaScript(t).Form(t, 1).Any()
	deployPosts(t, n)
	then := time.Now().Format(time.RFC3339Nano)
	conn, err := n.Connect()
	if err == nil {
		defer conn.Close()
		pause := &pb.StartReleaseRequest{ReleaseId: uuid.NewString(), App: "board", Pause: true}
		_, err = pb.NewAppServiceClient(conn).StartRelease(t.Context(), pause)
	}
	if err != nil {
		t.Fatal(err)
	}
	n.Kill()
	n.Restart()
	rig.Wait(t, "the pause", time.Minute, func() error {
		running, err := n.TryPS()
		return errors.Join(err, rig.Want("instances", len(running), 0), answerHas(n, "/api/load/old", "503"))
	})
	tells(t, n, 1, "app restore board", "deploy", filepath.Join("stories", "testdata", "board"))
	tells(t, n, 0, "", "app", "restore", "board", "--to", then, "--yes")
	hasPost(t, n, "old")
}

// The worker of the host that stayed away was forgotten, and its jobs waited for ever.
//
//test:nightly
func TestReleaseIsCompletedAfterABlackoutInWhichAHostDies(t *testing.T) {
	t.Parallel()
	c := product.WithJavaScript(t).Form(t, 3)
	waitVoters(t, c, 3)
	deployPosts(t, c.Any())
	tells(t, c.Any(), 0, "", "stop", "board.page")
	away := c.Get(c.Any().Inspect("board.worker").NodeName)
	for _, fail := range []func(*rig.Node){(*rig.Node).Pause, (*rig.Node).Kill} {
		for _, n := range c.Nodes() {
			fail(n)
		}
	}
	for _, n := range c.Nodes() {
		if n != away {
			n.Restart()
		}
	}
	complete := func() error {
		all, err := c.Any().TryPS()
		counts := map[string]int{}
		for _, i := range all {
			counts[i.Name]++
		}
		return errors.Join(err, rig.Want("the instances", fmt.Sprint(counts), "map[board.api:3 board.worker:1]"))
	}
	rig.Wait(t, "the repair", 3*time.Minute, complete)
	worker := c.Any().Inspect("board.worker")
	away.Restart()
	rig.WaitReady(t, c.Nodes()...)
	rig.Wait(t, "the end of the surplus", time.Minute, complete)
	if err := rig.Want("the worker's node", c.Any().Inspect("board.worker").NodeName, worker.NodeName); err != nil {
		t.Error(err)
	}
}

// The node's copy of the backup took the room that the data needed.
//
//test:nightly
func TestBackupIsRestoredOnADiskWithoutRoomForASecondCopy(t *testing.T) {
	t.Parallel()
	disk, err := rig.NewVolume(t, filepath.Join(t.TempDir(), "disk"), 220<<20)
	if err != nil {
		t.Skip(err)
	}
	old, url, photo := product.Form(t, 1).Any(), "file://"+t.TempDir(), filepath.Join(t.TempDir(), "photo")
	if err := os.WriteFile(photo, bytes.Repeat([]byte(rand.Text()), 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, bucket := range []string{"a", "b", "c", "d", "e", "f"} {
		tells(t, old, 0, "", "blob", "put", bucket, "photo", photo)
	}
	query(t, old, "shop", "CREATE TABLE t AS SELECT value, zeroblob(1000) FROM generate_series(1, 70000)")
	var backup struct{ Key string }
	old.JSON(&backup, "backup", "start", url)
	rig.Wait(t, "the backup", 3*time.Minute, func() error { return old.CLI("backup", "verify", "--backup-key", backup.Key).Err() })
	want := old.CLI("blob", "ls").Stdout

	n := product.New(t).NodeOn("new", rig.Host{DataDir: disk.Path()})
	n.Start("--bootstrap-from", url, "--backup-key", backup.Key)
	rig.Wait(t, "a part of the database", 3*time.Minute, func() error {
		files, err := filepath.Glob(filepath.Join(n.DataDir, "databases", "*", "files", "*.db"))
		return errors.Join(err, rig.Want("files", len(files), 1))
	})
	n.Kill()
	n.Restart()
	waitRestored(t, n)
	got := query(t, n, "shop", "SELECT count(*) || (SELECT * FROM pragma_integrity_check) FROM t")
	if blobs := n.CLI("blob", "ls").Stdout; !strings.Contains(got, "70000ok") || blobs != want {
		t.Errorf("the new cluster has %s and %s", got, blobs)
	}
}

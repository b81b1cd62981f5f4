//go:build all

package e2e

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// snapshotInfo is the output of snapshot save, inspect and restore.
type snapshotInfo struct {
	MetadataOnly bool `json:"metadata_only"`
	Tokens       int
	Buckets      []struct {
		Name string
		Keys int
	}
	Databases     []struct{ Name string }
	KeptBuckets   []struct{ Name string } `json:"kept_buckets"`
	KeptDatabases []struct{ Name string } `json:"kept_databases"`
}

func (s snapshotInfo) String() string {
	return fmt.Sprint(s.Buckets, s.Databases, " kept ", s.KeptBuckets, s.KeptDatabases)
}

func snapshot(t *testing.T, n *rig.Node, want string, args ...string) (info snapshotInfo) {
	t.Helper()
	if n.JSON(&info, append([]string{"operator", "snapshot"}, args...)...); info.String() != want {
		t.Errorf("snapshot %v: %s, want %s", args, info, want)
	}
	return info
}

// stores runs a guest with the bucket "notes" until it has printed these lines.
func stores(t *testing.T, n *rig.Node, calls string, lines ...string) {
	t.Helper()
	id := runStoring(t, n, "notes", strings.Fields(calls)...)
	for _, line := range lines {
		waitPrinted(t, n, id, line, 0)
	}
}

// nightly runs the script of docs/reference/snapshots.md on the host of a node.
func nightly(t *testing.T, n *rig.Node, dir string) error {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("..", "docs", "reference", "snapshots.md"))
	script := regexp.MustCompile("(?s)## Every night.*?```sh\n(.*?)```").FindSubmatch(page)
	bin := t.TempDir()
	if err == nil {
		err = os.Symlink(product.Client, filepath.Join(bin, "wasmatrix"))
	}
	if err != nil || script == nil {
		t.Fatalf("no script: %v", err)
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-c", string(script[1]))
	cmd.Env = []string{"PATH=" + bin + ":/usr/bin:/bin", "BACKUP_DIR=" + dir, "WASMATRIX_DATA_DIR=" + n.DataDir}
	if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 { // cron mails any output
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func TestNightlyBackupBringsEverythingToNewHosts(t *testing.T) {
	t.Parallel()
	old := product.Form(t, 3)
	waitVoters(t, old, 3)
	via := old.Followers()[0]
	var admin, join struct{ Token string }
	via.JSON(&admin, "token", "create", "--name", "mia", "--role", "admin")
	via.JSON(&join, "join-token")
	revoked := createToken(t, via, "revoked")
	via.JSON(&struct{}{}, "token", "revoke", "revoked")
	stores(t, via, "set a 1 set b 2", "set b = 2")
	query(t, via, "shop", "CREATE TABLE t(a); INSERT INTO t VALUES (zeroblob(3000000)), ('x')")
	query(t, via, "blog", "CREATE TABLE posts(a)")

	dir := t.TempDir()
	ancient := filepath.Join(dir, "2001-01-01.snapshot")
	if err := os.WriteFile(ancient, nil, 0o600); err != nil || os.Chtimes(ancient, time.Time{}, time.Unix(1e9, 0)) != nil {
		t.Fatal(err)
	}
	if err := nightly(t, via, dir); err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*"))
	if len(files) != 1 || files[0] == ancient {
		t.Fatalf("the backups are %v", files)
	}
	for _, n := range old.Nodes() {
		n.Kill()
	}

	c := product.New(t)
	first := c.Node("new1")
	first.Start("--bootstrap-from", files[0], "--join-token", "")
	for _, name := range []string{"new2", "new3"} {
		c.Node(name).Start("--join", first.IP, "--join-token", join.Token)
	}
	c.WaitFormed(3)
	waitVoters(t, c, 3)
	via = c.Followers()[0]
	if r := via.CLIAs(admin.Token, "operator", "snapshot", "restore", files[0]); r.Code != 0 || r.Stderr != "" {
		t.Fatalf("restore with the old token: %v %s", r.Err(), r.Stderr)
	}
	if via.CLIAs(revoked, "ps").Err() == nil {
		t.Error("a revoked token works again")
	}
	for _, n := range c.Nodes() { // the data is on their disks, and they don't need the file any more
		n.Kill()
	}
	if err := os.Remove(files[0]); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes() {
		n.Restart()
	}
	c.WaitFormed(3)
	stores(t, via, "get a get b set c 3", "get a = 1", "get b = 2", "set c = 3")
	wantRows(t, via, "shop", "INSERT INTO t VALUES ('yz'); SELECT length(a) FROM t", "[[3000000],[1],[2]]")
	if err := via.CLIAs(admin.Token, "sql", "blog", "SELECT * FROM posts").Err(); err != nil {
		t.Error(err)
	}
}

func TestRestoreOverwritesNewerDataOnlyOnRequest(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	dir := t.TempDir()
	file, small := filepath.Join(dir, "backup"), filepath.Join(dir, "small")
	snapshot(t, n, "[] [] kept [] []", "save", file) // before the groups exist
	stores(t, n, "set a 1 set b 2", "set b = 2")
	query(t, n, "shop", "CREATE TABLE t(a); INSERT INTO t VALUES (1)")
	query(t, n, "blog", "CREATE TABLE t(a); INSERT INTO t VALUES (7)")
	snapshot(t, n, "[{notes 2}] [{blog} {shop}] kept [] []", "save", file)
	if !snapshot(t, n, "[] [] kept [] []", "save", "--metadata-only", small).MetadataOnly {
		t.Error("--metadata-only has saved data")
	}
	stores(t, n, "set a 10 delete b set c 30", "set c = 30")
	query(t, n, "shop", "INSERT INTO t VALUES (2)")
	n.JSON(&struct{}{}, "sql", "--delete", "--yes", "blog")
	n.JSON(&struct{}{}, "provider", "start", "kv", "--id", "later")

	good, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	flipped := bytes.Clone(good)
	flipped[len(good)-100] ^= 1
	for want, content := range map[string][]byte{"truncated": good[:len(good)-1], "damaged": flipped} {
		if err := os.WriteFile(small, content, 0o600); err != nil {
			t.Fatal(err)
		}
		mustRefuse(t, n, want, "operator", "snapshot", "restore", "--overwrite", small)
	}
	n.JSON(&struct{}{}, "provider", "inspect", "later")

	snapshot(t, n, "[] [] kept [] []", "restore", "--metadata-only", file)
	snapshot(t, n, "[] [{blog}] kept [{notes}] [{shop}]", "restore", "--overwrite=false", file)
	stores(t, n, "get a get b get c", "get a = 10", "get b ! -6", "get c = 30")
	wantRows(t, n, "shop", "SELECT a FROM t", "[[1],[2]]")
	wantRows(t, n, "blog", "SELECT a FROM t", "[[7]]")

	n.JSON(&struct{}{}, "provider", "update", "sql", "--set", "quota=1KiB")
	snapshot(t, n, "[{notes 2}] [{blog} {shop}] kept [] []", "restore", "--overwrite", file)
	stores(t, n, "get a get b get c", "get a = 1", "get b = 2", "get c ! -6")
	wantRows(t, n, "shop", "SELECT a FROM t", "[[1]]")
}

// The file may have only half a megabyte, so the command fails in the middle of the database.
func TestFailedSaveLeavesTheEarlierFile(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	query(t, n, "shop", "CREATE TABLE t(a); INSERT INTO t VALUES (randomblob(2000000))")
	dir := t.TempDir()
	file := filepath.Join(dir, "backup")
	if err := os.WriteFile(file, []byte("earlier"), 0o600); err != nil {
		t.Fatal(err)
	}
	save := n.Command(t.Context(), "operator", "snapshot", "save", file)
	limited := exec.CommandContext(t.Context(), "sh", append([]string{"-c", `ulimit -f 1000; exec "$@"`, "sh"}, save.Args...)...)
	limited.Env = save.Env
	out, err := limited.CombinedOutput()
	files, _ := filepath.Glob(filepath.Join(dir, "*"))
	content, _ := os.ReadFile(file)
	if err == nil || !bytes.Contains(out, []byte("file too large")) || len(files) != 1 || string(content) != "earlier" {
		t.Errorf("%v: %s\nfiles: %v, with %.20q", err, out, files, content)
	}
}

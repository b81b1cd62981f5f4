//go:build all

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// deployWithPage deploys an app with a static page at /APP, and further components.
func deployWithPage(t *testing.T, n *rig.Node, app, page string, components ...string) {
	t.Helper()
	dir := t.TempDir()
	components = append(components, "site: {static: site, http: /"+app+"}")
	if err := os.CopyFS(dir, fstest.MapFS{
		"site/page":      {Data: []byte(page)},
		"wasmatrix.yaml": {Data: fmt.Appendf(nil, "app: %s\nid: test\ncomponents:\n  %s\n", app, strings.Join(components, "\n  "))},
	}); err != nil {
		t.Fatal(err)
	}
	n.JSON(new(any), "deploy", "--timeout", "1m", filepath.Join(dir, "wasmatrix.yaml"))
}

// inspects checks the exit code and a text in the output of `operator snapshot inspect`.
func inspects(t *testing.T, code int, want string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), product.Client, append([]string{"operator", "snapshot", "inspect"}, args...)...)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !bytes.Contains(out, []byte(want)) {
		t.Errorf("inspect: %v: %s, want %q", err, out, want)
	}
}

func waitServes(t *testing.T, n *rig.Node, path, want string) {
	t.Helper()
	rig.Wait(t, path, time.Minute, func() error { return answerHas(n, path, "200 "+want) })
}

func waitLogged(t *testing.T, n *rig.Node, text string) {
	t.Helper()
	rig.Wait(t, n.Name+" to log "+text, time.Minute, func() error {
		return rig.Want("the line", strings.Contains(n.Log(), text), true)
	})
}

// waitRestored waits until a node has deleted its unencrypted copy of the snapshot.
func waitRestored(t *testing.T, n *rig.Node) {
	t.Helper()
	waitLogged(t, n, "restored the snapshot")
	rig.Wait(t, "the copy of the snapshot to be deleted", time.Minute, func() error {
		_, err := os.Stat(filepath.Join(n.DataDir, "bootstrap.snapshot"))
		return rig.Want("its absence", errors.Is(err, fs.ErrNotExist), true)
	})
}

// One component fits only the last of the new hosts.
func TestEncryptedSnapshotBringsAppsToNewHosts(t *testing.T) {
	t.Parallel()
	old := product.Form(t, 1, "--label", "disk=fast").Any()
	old.JSON(new(any), "secret", "set", "key", planted)
	stores(t, old, "set a 1", "set a = 1")
	query(t, old, "shop", "CREATE TABLE t(a); INSERT INTO t VALUES ('a row to hide')")
	for _, page := range []string{"first", "second"} {
		deployWithPage(t, old, "shop", page,
			fmt.Sprintf("vault: {module: %q, http: /vault, secret: {KEY: key}, constraint: disk=fast}",
				guest.C(t, filepath.Join("testdata", "secret.c"))),
			fmt.Sprintf(`reader: {module: %q, args: [bucket, notes, get, a, forever], capability: {kv: [kv:read, "kv:bucket:notes"]}}`,
				caller(t)))
	}
	var join struct{ Token string }
	var saved, other struct{ Key string }
	file := filepath.Join(t.TempDir(), "snapshot")
	old.JSON(&join, "join-token")
	old.JSON(&other, "operator", "snapshot", "save", "--encrypt", "new", file)
	old.JSON(&saved, "operator", "snapshot", "save", "--encrypt", "new", file)
	if raw, err := os.ReadFile(file); err != nil || bytes.Contains(raw, []byte("a row to hide")) {
		t.Errorf("the file is not encrypted: %v", err)
	}
	inspects(t, 0, "1 app, 1 key and 1 database", "--backup-key", saved.Key, file)
	old.Kill()

	c := product.New(t)
	first := c.Node("new1")
	for key, want := range map[string]string{"": "give its key with --backup-key", other.Key: "encrypted for another key"} {
		inspects(t, 1, want, "--backup-key", key, file)
		first.Start("--bootstrap-from", file, "--backup-key", key, "--join-token", "")
		if code := first.WaitExit(time.Minute); code == 0 || !strings.Contains(first.Log(), want) {
			t.Errorf("the agent exits with %d, and doesn't say %q", code, want)
		}
	}
	first.Start("--bootstrap-from", file, "--backup-key", saved.Key, "--join-token", "")
	waitRestored(t, first)
	waitLogged(t, first, "waits until the nodes have room")
	c.Node("new2").Start("--join", first.IP, "--join-token", join.Token)
	c.Node("new3").Start("--join", first.IP, "--join-token", join.Token, "--label", "disk=fast")
	c.WaitFormed(3)
	waitVoters(t, c, 3)
	via := c.Get("new2")
	waitServes(t, via, "/shop/page", "second")
	waitServes(t, via, "/vault?show", backwards(planted))
	waitPrinted(t, via, "shop.reader", "get a = 1", 0)
	wantRows(t, via, "shop", "SELECT a FROM t", `[["a row to hide"]]`)

	via.JSON(new(any), "operator", "raft", "transfer", "--metadata-only") // the next leader must know that the restore ended
	via.JSON(new(any), "app", "rollback", "--timeout", "1m", "shop")
	waitServes(t, via, "/shop/page", "first")
	var app api.App
	if via.JSON(&app, "app", "inspect", "shop"); len(app.Releases) != 4 {
		t.Errorf("after two deploys, a restore and a rollback, the app is %+v", app)
	}
	settings, err := exec.CommandContext(t.Context(), product.Client, "agent", "--check-config", "--data-dir", first.DataDir,
		"--backup-key", saved.Key).CombinedOutput()
	if err != nil || strings.Contains(first.Log()+string(settings), saved.Key) {
		t.Errorf("the key is shown in the log or in the settings: %v: %s", err, settings)
	}
}

func TestKilledBootstrapContinuesWithoutItsFile(t *testing.T) {
	t.Parallel()
	old := product.Form(t, 1).Any()
	stores(t, old, "set a 1", "set a = 1")
	query(t, old, "early", "CREATE TABLE t(a); INSERT INTO t VALUES (1)")
	query(t, old, "large", "CREATE TABLE t(a); INSERT INTO t VALUES (randomblob(4000000)), (randomblob(4000000))")
	deployWithPage(t, old, "shop", "first")
	file := filepath.Join(t.TempDir(), "snapshot")
	old.JSON(new(any), "operator", "snapshot", "save", file)
	old.Kill()

	n := product.New(t).Node("new")
	n.Start("--bootstrap-from", file, "--join-token", "")
	for _, step := range []string{"restoring the snapshot", "loaded a database"} {
		waitLogged(t, n, step)
		n.Kill()
		if err := os.RemoveAll(file); err != nil {
			t.Fatal(err)
		}
		n.Restart()
	}
	waitServes(t, n, "/shop/page", "first")
	wantRows(t, n, "large", "SELECT sum(length(a)) FROM t", "[[8000000]]")
	wantRows(t, n, "early", "SELECT a FROM t", "[[1]]")
	stores(t, n, "get a", "get a = 1")
	var app api.App
	if n.JSON(&app, "app", "inspect", "shop"); len(app.Releases) != 2 {
		t.Errorf("after a deploy and a restore, the app is %+v", app)
	}
}

// In bf415049, --bootstrap-from restores only the tokens, so scripts then restore a file.
func TestFirstRestoreTakesThePlaceOfTheBootstrap(t *testing.T) {
	t.Parallel()
	old := product.Form(t, 1).Any()
	var files []string
	for version := range 3 {
		old.JSON(new(any), "secret", "set", "key", fmt.Sprint("value-", version))
		stores(t, old, fmt.Sprint("set a ", version), fmt.Sprint("set a = ", version))
		for _, name := range []string{"busy", "gone", "idle"} {
			query(t, old, name, fmt.Sprintf("DROP TABLE IF EXISTS t; CREATE TABLE t AS SELECT %d", version))
		}
		if version == 2 {
			old.JSON(new(any), "sql", "--delete", "--yes", "gone")
		}
		files = append(files, filepath.Join(t.TempDir(), "snapshot"))
		old.JSON(new(any), "operator", "snapshot", "save", files[version])
	}
	old.Kill()

	n := product.New(t).Node("new")
	n.Start("--bootstrap-from", files[1], "--join-token", "")
	waitRestored(t, n)
	query(t, n, "busy", "INSERT INTO t VALUES (7)")
	snapshot(t, n, "[{notes 1}] [{idle}] kept [] [{busy}]", "restore", "--overwrite=false", files[2])
	snapshot(t, n, "[] [] kept [{notes}] [{busy} {gone} {idle}]", "restore", "--overwrite=false", files[0])
	wantRows(t, n, "busy", "SELECT * FROM t", "[[1],[7]]")
	wantRows(t, n, "idle", "SELECT * FROM t", "[[2]]")
	stores(t, n, "get a", "get a = 2")
	vault := n.Run("--secret", "KEY=key", guest.C(t, filepath.Join("testdata", "secret.c")), "--", "3600000")[0]
	waitPrinted(t, n, vault.InstanceID, backwards("value-2"), 0)
}

func TestDamagedDatabaseDoesNotStopTheOthers(t *testing.T) {
	t.Parallel()
	old := product.Form(t, 1).Any()
	for _, name := range []string{"bank", "blog", "shop"} {
		query(t, old, name, "CREATE TABLE t(a); INSERT INTO t VALUES ('row of "+name+"')")
		deployWithPage(t, old, name, "page of "+name,
			fmt.Sprintf("api: {module: %q, schedule: '@yearly', capability: {sql: [sql:read]}}", caller(t)))
	}
	good := filepath.Join(t.TempDir(), "snapshot")
	snapshot(t, old, "[] [{bank} {blog} {shop}] kept [] []", "save", good)
	spoilOnDisk(t, old, "bank")
	mustRefuse(t, old, good+".damaged has everything else, but can't restore database sql/bank",
		"operator", "snapshot", "save", good)
	inspects(t, 0, "3 apps, 0 keys and 3 databases", good)
	old.Kill()
	bad := spoilInSnapshot(t, good+".damaged", "blog")
	for _, want := range []string{"database sql/bank (it could not be saved", "database sql/blog (it is damaged"} {
		inspects(t, 1, want, bad)
	}

	n := product.New(t).Node("new")
	n.Start("--bootstrap-from", bad, "--join-token", "")
	waitRestored(t, n)
	waitServes(t, n, "/shop/page", "page of shop")
	wantRows(t, n, "shop", "SELECT a FROM t", `[["row of shop"]]`)
	for _, name := range []string{"bank", "blog"} {
		waitLogged(t, n, "database sql/"+name)
		mustRefuse(t, n, "APP_NOT_FOUND", "app", "inspect", name) // it would serve an empty database
		mustRefuse(t, n, "app "+name+" (it needs database sql/"+name, "operator", "snapshot", "restore", bad)
	}
	snapshot(t, n, "[] [{bank} {blog}] kept [] [{shop}]", "restore", "--overwrite=false", good)
	waitServes(t, n, "/bank/page", "page of bank")
	wantRows(t, n, "bank", "SELECT a FROM t", `[["row of bank"]]`)
}

// spoilOnDisk changes a row in the file of a database.
func spoilOnDisk(t *testing.T, n *rig.Node, name string) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(n.DataDir, "databases", "group-*", "files", "sql."+name+".*.db"))
	if len(files) != 1 {
		t.Fatalf("the files of %s are %v", name, files)
	}
	raw, err := os.ReadFile(files[0])
	if err == nil {
		err = os.WriteFile(files[0], bytes.ReplaceAll(raw, []byte("row of"), []byte("ROW OF")), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// spoilInSnapshot copies a snapshot without keys, and clears the last page of a database. All
// checksums are right, as in files of versions that didn't notice damage.
func spoilInSnapshot(t *testing.T, from, name string) string {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	raw, err := os.ReadFile(from)
	must(err)
	f, err := snapshotfile.Open(bytes.NewReader(raw), int64(len(raw)))
	must(err)
	var spoiled bytes.Buffer
	w, err := snapshotfile.NewWriter(&spoiled, f.Snapshot)
	must(err)
	for _, o := range f.Omissions {
		must(w.Omit(o.GetWhat(), o.GetWhy()))
	}
	for _, m := range f.Modules {
		must(w.Module(m.GetModuleHash(), m.GetSizeBytes()))
		for piece, unread := range m.Content() {
			_, err := w.Write(piece)
			must(errors.Join(unread, err))
		}
	}
	for _, d := range f.Databases {
		must(w.Database(d.GetProviderId(), d.GetName(), d.GetOwner(), d.GetSizeBytes()))
		for piece, unread := range d.Content() {
			if d.GetName() == name {
				clear(piece[len(piece)-4096:])
			}
			_, err := w.Write(piece)
			must(errors.Join(unread, err))
		}
	}
	must(w.End())
	path := filepath.Join(t.TempDir(), "spoiled")
	must(os.WriteFile(path, spoiled.Bytes(), 0o600))
	return path
}

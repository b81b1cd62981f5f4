//go:build all

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/pebble"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

const (
	// releasedWithData is the first released commit with databases, apps, secrets and certificates.
	releasedWithData = "bf415049"
	shopHost         = "shop.example.test"
)

// shop is a cluster of that commit with data of each kind.
type shop struct {
	*acmeCluster

	old            rig.Product
	appFile        string
	admin, revoked string // tokens
	serial         string // of the certificate
	backup         string
	keys, rows     *writer
}

// Clients write keys and rows while the nodes stop.
//
//test:long
func TestFormat2OpensWithAppsDatabasesSecretsAndCertificates(t *testing.T) {
	t.Parallel()
	old, source := buildReleased(t, releasedWithData)
	old = old.Precompiled(t, "run", "--http", "/", notesOf(t, source))
	s := &shop{acmeCluster: formACME(t, old, 3, pebble.Config{}), old: old}
	waitVoters(t, s.Cluster, 3)
	s.fill(t, source)
	s.keys, s.rows = startWriter(t, s.Nodes(), s.writeKey), startWriter(t, s.Nodes(), s.writeRow)
	s.check(t, "before the upgrade")

	upgradeAll(t, s.Cluster, product)
	waitVoters(t, s.Cluster, 3)
	s.check(t, "after the upgrade")
	s.keys.stop()
	s.rows.stop()
	s.hasAllWrites(t)
	s.hasGoodCopies(t)
	s.changes(t)
	s.restores(t)
}

func (s *shop) fill(t *testing.T, source string) {
	t.Helper()
	notes := notesOf(t, source)
	s.appFile, s.backup = filepath.Join(t.TempDir(), "wasmatrix.yaml"), filepath.Join(t.TempDir(), "backup")
	app := fmt.Sprintf(`app: shop
components:
  notes: {module: %[2]q, http: %[1]s/notes, count: 2, capability: {kv: [kv:read, kv:write]}}
  vault: {module: %[3]q, http: %[1]s/vault, count: 2, secret: {KEY: key}, env: "V=${V}"}
`, shopHost, notes, guest.C(t, filepath.Join("testdata", "secret.c")))
	if err := os.WriteFile(s.appFile, []byte(app), 0o600); err != nil {
		t.Fatal(err)
	}
	n := s.Any()
	s.authority.Name(n.IP, shopHost)
	s.serve(shopHost)
	s.serial = s.waitServed(shopHost)
	n.JSON(new(any), "secret", "set", "key", planted)
	for _, version := range []string{"V=1", "V=2"} {
		n.JSON(new(any), "deploy", "--timeout", "2m", "--set", version, s.appFile)
	}
	var admin struct{ Token string }
	n.JSON(&admin, "token", "create", "--name", "mia", "--role", "admin")
	s.admin, s.revoked = admin.Token, createToken(t, n, "revoked")
	n.JSON(new(any), "token", "revoke", "revoked")
	stores(t, n, "set a 1", "set a = 1")
	query(t, n, "shop", "CREATE TABLE t(id INTEGER PRIMARY KEY)")
	query(t, n, "archive", "CREATE TABLE t(a); INSERT INTO t VALUES (randomblob(2000000))") // nobody writes to it later
	n.JSON(new(any), "operator", "snapshot", "save", s.backup)
}

// ask sends a request to the app, and returns an error unless the answer contains a text.
func (s *shop) ask(via *rig.Node, method, path, body, want string) error {
	req, err := http.NewRequest(method, "https://"+shopHost+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := s.client(via).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode != http.StatusOK || !strings.Contains(string(got), want)) {
		err = fmt.Errorf("%s through %s: %s %s, want %s", path, via.Name, resp.Status, got, want)
	}
	return err
}

func (s *shop) writeKey(via *rig.Node, id int) error {
	return s.ask(via, http.MethodPut, fmt.Sprint("/notes/n", id), strconv.Itoa(id), "")
}

func (s *shop) writeRow(via *rig.Node, id int) error {
	out, err := exec.Command(s.old.Client, "sql", "--addr", via.RPC(), "--token", s.admin, "--timeout", "5s",
		"shop", fmt.Sprintf("INSERT INTO t VALUES (%d)", id)).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// check fails the test unless writes succeed, and each node serves what fill has stored.
func (s *shop) check(t *testing.T, when string) {
	t.Helper()
	s.keys.waitForMore(t, "keys "+when)
	s.rows.waitForMore(t, "rows "+when)
	if serial := s.waitServed(shopHost); serial != s.serial {
		t.Errorf("%s, the certificate is %s instead of %s", when, serial, s.serial)
	}
	for _, n := range s.Nodes() {
		s.waitSecret(t, n, planted)
		if err := n.CLIAs(s.admin, "app", "inspect", "shop").Err(); err != nil {
			t.Errorf("%s, a user asks %s for the app: %v", when, n.Name, err)
		}
		if n.CLIAs(s.revoked, "ps").Err() == nil {
			t.Errorf("%s, %s accepts a revoked token", when, n.Name)
		}
	}
	wantRows(t, s.Any(), "archive", "SELECT length(a) FROM t", "[[2000000]]")
}

func (s *shop) waitSecret(t *testing.T, via *rig.Node, value string) {
	t.Helper()
	rig.Wait(t, "the secret through "+via.Name, time.Minute, func() error {
		return s.ask(via, http.MethodGet, "/vault?show", "", backwards(value))
	})
}

// hasAllWrites checks that no acknowledged write is lost.
func (s *shop) hasAllWrites(t *testing.T) {
	t.Helper()
	for _, id := range s.keys.acknowledged() {
		rig.Wait(t, "an acknowledged key", time.Minute, func() error {
			return s.ask(s.Nodes()[id%3], http.MethodGet, fmt.Sprint("/notes/n", id), "", fmt.Sprintf(`"%d"`, id))
		})
	}
	var rows [][1]int
	if err := json.Unmarshal([]byte(query(t, s.Any(), "shop", "SELECT id FROM t")), &rows); err != nil {
		t.Fatal(err)
	}
	for _, id := range s.rows.acknowledged() {
		if !slices.Contains(rows, [1]int{id}) {
			t.Errorf("row %d is lost", id)
		}
	}
	wantRows(t, s.Any(), "archive", "PRAGMA integrity_check", `[["ok"]]`)
}

// hasGoodCopies checks that the migrated copies are equal, and that none was taken for damaged and
// replaced.
func (s *shop) hasGoodCopies(t *testing.T) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), product.Client, "operator", "verify", "--addr", s.Any().Addr()).CombinedOutput()
	if err != nil {
		t.Errorf("verify: %v: %s", err, out)
	}
	for _, n := range s.Nodes() {
		for line := range strings.Lines(n.Log()) {
			if strings.Contains(line, "damaged") {
				t.Errorf("%s logs %s", n.Name, line)
			}
		}
	}
}

// changes checks that old data can be changed.
func (s *shop) changes(t *testing.T) {
	t.Helper()
	n := s.Any()
	n.JSON(new(any), "app", "rollback", "--timeout", "2m", "shop")
	n.JSON(new(any), "deploy", "--timeout", "2m", "--set", "V=3", s.appFile)
	var app api.App
	if n.JSON(&app, "app", "inspect", "shop"); len(app.Releases) != 4 {
		t.Errorf("after two releases in each version, the app is %+v", app)
	}
	n.JSON(new(any), "secret", "set", "--timeout", "2m", "key", "another")
	s.waitSecret(t, n, "another")
	s.wantAccepted(pebble.Finalize, 1)
}

// restores checks that the old version's snapshot works on a new host.
func (s *shop) restores(t *testing.T) {
	t.Helper()
	for _, n := range s.Nodes() {
		n.Kill()
	}
	c := product.New(t)
	n := c.Node("new")
	n.Start("--bootstrap-from", s.backup, "--join-token", "")
	c.WaitFormed(1)
	if err := n.CLIAs(s.admin, "operator", "snapshot", "restore", s.backup).Err(); err != nil {
		t.Fatal(err)
	}
	stores(t, n, "get a", "get a = 1")
	wantRows(t, n, "archive", "SELECT length(a) FROM t", "[[2000000]]")
	vault := n.Run("--secret", "KEY=key", guest.C(t, filepath.Join("testdata", "secret.c")), "--", "3600000")[0]
	waitPrinted(t, n, vault.InstanceID, backwards(planted), 0)
}

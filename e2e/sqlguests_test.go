//go:build all

package e2e

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// Instances whose names were the same up to the first dot, such as example.com and example.org,
// shared a database. The guests run on all nodes, one of which is no voter.
func TestOnlyComponentsOfAnAppShareADatabase(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	module, file := guest.C(t, filepath.Join("testdata", "sqlcaller.c")), filepath.Join(t.TempDir(), "wasmatrix.yaml")
	app := "app: shop\ncomponents:\n"
	for _, n := range c.Nodes() {
		app += fmt.Sprintf("  %s: {module: %q, args: [sql], http: /%[1]s, count: 2, capability: {sql: [sql:read, sql:write]}}\n",
			n.Name, module)
	}
	if err := os.WriteFile(file, []byte(app), 0o600); err != nil {
		t.Fatal(err)
	}
	first, second := c.Nodes()[0], c.Nodes()[1]
	first.JSON(new(any), "deploy", "--timeout", "1m", file)
	awaitSQL(t, first, "1", "SELECT 1")
	wantSQL(t, first, "7", "CREATE TABLE t AS SELECT 7 AS a", "SELECT a FROM t")
	awaitSQL(t, second, "7", "SELECT a FROM t")
	wantRows(t, first, "shop", "SELECT a FROM t", "[[7]]")
	first.JSON(new(any), "update", "--env", "A=b", "shop."+second.Name)
	awaitSQL(t, second, "7", "SELECT a FROM t")

	first.JSON(new(any), "stop", "shop."+second.Name)
	first.Run("--name", "shop.example", "--http", "/"+second.Name, "--count", "2", "--capability", "sql=sql:read,sql:write",
		module, "--", "sql")
	awaitSQL(t, second, "0", "SELECT count(*) FROM sqlite_schema")
	wantSQL(t, second, "8", "CREATE TABLE t AS SELECT 8 AS a", "SELECT a FROM t")
	wantRows(t, first, "shop.example", "SELECT a FROM t", "[[8]]")
}

// The survivor without a vote used to get no more transactions, so they were lost with the voter.
func TestLastOfThreeHostsHasTheDatabases(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3, "--min-voters", "1")
	waitVoters(t, c, 3)
	query(t, c.Any(), "shop", "CREATE TABLE t AS SELECT 'three hosts' AS a")
	waitReplicas(t, c, "sql")
	query(t, c.Any(), "shop", "PRAGMA user_version = 1")
	c.Followers()[0].Kill()
	waitVoters(t, c, 1)
	voter, standby := c.Leader(), c.Followers()[0]
	waitLoggedTimes(t, c, "a replica loses its vote", 1)
	query(t, standby, "shop", "UPDATE t SET a = 'two hosts'")
	const applied = "wasmatrix_sql_replica_applied_index"
	index := metric(t, voter, applied)
	rig.Wait(t, "the copy", time.Minute, func() error {
		query(t, voter, "shop", "PRAGMA user_version = 2") // tells the standby what is committed
		return rig.Want("applied", metric(t, standby, applied) >= index, true)
	})
	voter.Kill()
	recoverOn(t, standby)
	wantRows(t, standby, "shop", "SELECT a FROM t", `[["two hosts"]]`)
}

func TestVoterWithADamagedLogGetsTheDatabasesAgain(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	n, other := c.Followers()[0], c.Leader()
	dir := filepath.Join(n.DataDir, "databases")
	query(t, other, "shop", "CREATE TABLE t AS SELECT 'the old row' AS a")
	waitCopy(t, n, other, "the old row")
	n.Kill()
	segment := firstMatch(dir + "/*/log/*.log")
	log, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	log[50]++ // in the first entry
	if err := os.WriteFile(segment, log, 0o600); err != nil {
		t.Fatal(err)
	}
	n.Restart()
	rig.Wait(t, "a write through the damaged node", time.Minute, func() error {
		return n.CLI("sql", "shop", "UPDATE t SET a = 'the new row'").Err()
	})
	waitCopy(t, n, other, "the new row")
}

// Raft refused the new node forever, because the old one had its address.
func TestReinstalledHostGetsTheDatabases(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	other := c.Leader()
	query(t, other, "shop", "CREATE TABLE t AS SELECT 'the old row' AS a")
	for _, n := range c.Followers() {
		waitCopy(t, n, other, "the old row")
	}
	n := c.Followers()[0]
	other.JSON(new(any), "node", "revoke", n.Name)
	n.Kill()
	if err := os.RemoveAll(n.DataDir); err != nil {
		t.Fatal(err)
	}
	n.Start("--join", other.IP)
	waitCopy(t, n, other, "the old row")
}

// waitCopy waits until a node's file of the database shop contains a text.
func waitCopy(t *testing.T, n, via *rig.Node, text string) {
	t.Helper()
	rig.Wait(t, "a copy with "+text+" on "+n.Name, time.Minute, func() error {
		if err := via.CLI("sql", "shop", "PRAGMA user_version = 1").Err(); err != nil { // tells the followers what is committed
			return err
		}
		content, err := os.ReadFile(firstMatch(n.DataDir + "/databases/*/files/sql.shop.*.db"))
		return cmp.Or(err, rig.Want("found", bytes.Contains(content, []byte(text)), true))
	})
}

// firstMatch returns the first file that matches a pattern, or else the pattern.
func firstMatch(pattern string) string {
	paths, _ := filepath.Glob(pattern) // the patterns are valid
	return append(paths, pattern)[0]
}

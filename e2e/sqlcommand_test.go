//go:build all

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
)

// query runs statements with `wasmatrix sql`, and returns the rows of the last one as JSON.
func query(t *testing.T, n *rig.Node, database, statements string) string {
	t.Helper()
	r := n.CLI("sql", "--timeout", "1m", database, statements)
	lines := strings.Split(strings.TrimSpace(r.Stdout), "\n")
	var last struct{ Rows json.RawMessage }
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &last); err != nil || r.Code != 0 {
		t.Fatalf("%s through %s: %v, %v", statements, n.Name, r.Err(), err)
	}
	return string(last.Rows)
}

func wantRows(t *testing.T, n *rig.Node, database, statements, want string) {
	t.Helper()
	if got := query(t, n, database, statements); got != want {
		t.Errorf("%s through %s: %s, want %s", statements, n.Name, got, want)
	}
}

func sqlite3(t *testing.T, file, statements string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "sqlite3", file, statements).CombinedOutput()
	if err != nil {
		t.Fatalf("sqlite3 %s: %v: %s", statements, err, out)
	}
	return strings.TrimSpace(string(out))
}

// One node doesn't vote, and the metadata gets another leader than the databases.
func TestDatabasesAreCopiedThroughEveryNode(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 4)
	waitVoters(t, c, 3)
	query(t, c.Any(), "shop", "CREATE TABLE t(node, filler)")
	c.Any().JSON(&struct{}{}, "operator", "raft", "transfer", "--metadata-only")
	for at, n := range c.Nodes() {
		file := filepath.Join(t.TempDir(), "shop.db")
		query(t, n, "shop", "BEGIN; INSERT INTO t VALUES ('sql', randomblob(400000)); COMMIT")
		n.JSON(&struct{}{}, "sql", "--dump", "shop", file)
		got := sqlite3(t, file, "PRAGMA integrity_check; INSERT INTO t VALUES ('file', 0); SELECT count(*) FROM t")
		if want := fmt.Sprint("ok\n", 2*at+2); got != want {
			t.Errorf("the copy through %s: %q, want %q", n.Name, got, want)
		}
		mustRefuse(t, n, "add --yes", "sql", "--load", "shop", file)
		n.JSON(&struct{}{}, "sql", "--load", "--yes", "shop", file)
		wantRows(t, n, "shop", "SELECT count(*) FROM t", fmt.Sprintf("[[%d]]", 2*at+2))

		if err := os.Truncate(file, 300_000); err != nil {
			t.Fatal(err)
		}
		if e := n.CLI("sql", "--load", "--yes", "shop", file).Reported(); e == nil || e.Code != "INVALID_REQUEST" {
			t.Errorf("loading half a file through %s: %v", n.Name, e)
		}
		var listed []struct{ Name string }
		if err := n.GetJSON("/v1/databases", &listed); err != nil || fmt.Sprint(listed) != "[{shop}]" {
			t.Errorf("the API of %s lists %v: %v", n.Name, listed, err)
		}
	}
	moveAllLeaders(t, c)
	wantRows(t, c.Any(), "shop", "SELECT count(*) FROM t", "[[8]]")
}

// moveAllLeaders lets the voters take turns in leading the databases, and asks each node once. It
// repeats a transfer, since a busy machine may cause an election.
func moveAllLeaders(t *testing.T, c *rig.Cluster) {
	t.Helper()
	for at, asked := range c.Nodes() {
		rig.Wait(t, "a transfer through "+asked.Name, time.Minute, func() error {
			status, err := asked.TryStatus()
			if err != nil || len(status.Voters) == 0 {
				return errors.Join(err, errors.New("no voters are known"))
			}
			to := c.Get(status.Voters[at%len(status.Voters)])
			if r := asked.CLI("operator", "raft", "transfer", "--to", to.Name, "-o", "json"); !strings.Contains(r.Stdout, `"databases"`) {
				return fmt.Errorf("the command says %+v", r)
			}
			leads, err := to.Metric("wasmatrix_sql_replica_is_leader")
			return errors.Join(err, rig.Want("the metric of "+to.Name, leads, 1))
		})
	}
}

//test:nightly
func TestSQLCommandWorksWithOtherServers(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	for server, routine := range map[*sqlserver.Server]string{
		sqlserver.Postgres(t): "CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN 7; END; $$;",
		sqlserver.MariaDB(t):  "CREATE FUNCTION f() RETURNS int DETERMINISTIC BEGIN RETURN 7; END;",
	} {
		id := server.Scheme
		n.JSON(&struct{}{}, "provider", "start", "sql", "--id", id, "--backend", server.URL(sqlserver.Database))
		waitProvider(t, n, id, "running")
		r := n.CLI("sql", "--provider", id, sqlserver.Database, routine+`
			CREATE TABLE t(a int);
			BEGIN; INSERT INTO t VALUES (f()); COMMIT;
			SELECT a FROM t;
			.tables`)
		if r.Code != 0 || !strings.Contains(r.Stdout, `"rows":[[7]]`) || !strings.Contains(r.Stdout, `"rows":[["t"]]`) {
			t.Errorf("%s: %v\n%s", id, r.Err(), r.Stdout)
		}
		mustRefuse(t, n, "use the tools of that server", "sql", "--provider", id, "--dump", sqlserver.Database, "x.db")
	}
}

func TestViewersAndTheAuditLogSeeNoData(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	var viewer, operator struct{ Token string }
	n.JSON(&viewer, "token", "create", "--name", "vera", "--role", "viewer")
	n.JSON(&operator, "token", "create", "--name", "otto", "--role", "operator")
	file := filepath.Join(t.TempDir(), "shop.db")
	for _, args := range [][]string{
		{"sql", "shop", "CREATE TABLE t(a); INSERT INTO t VALUES ('hunter2')"}, {"sql", "--dump", "shop", file},
		{"sql", "--load", "--yes", "blog", file}, {"sql", "blog", "SELECT * FROM t"}, {"sql", "--delete", "--yes", "shop"},
	} {
		if e := n.CLIAs(viewer.Token, args...).Reported(); e == nil || e.Code != "PERMISSION_DENIED" {
			t.Errorf("a viewer runs %v: %v", args, e)
		}
		if err := n.CLIAs(operator.Token, args...).Err(); err != nil {
			t.Errorf("an operator runs %v: %v", args, err)
		}
	}
	if n.CLIAs(operator.Token, "sql", "blog", "hunter2").Code != 1 {
		t.Error("a wrong statement succeeds")
	}
	rows := 100_000
	rig.Wait(t, "a slow statement", time.Minute, func() error {
		query(t, n, "blog", fmt.Sprintf("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < %d) "+
			"SELECT count(*), 'hunter2' /* hunter2 */ FROM n", rows))
		rows *= 2
		listed := n.CLIAs(viewer.Token, "sql", "--list").Stdout
		if strings.Contains(listed, "hunter2") {
			t.Errorf("a viewer sees %s", listed)
		}
		return rig.Want("whether it is listed", strings.Contains(listed, "WHERE i < ?) SELECT count(*), ? FROM n"), true)
	})
	log, err := os.ReadFile(filepath.Join(n.DataDir, "audit.log"))
	if err != nil || strings.Contains(string(log)+n.Log(), "hunter2") {
		t.Fatalf("%v: a log has a statement: %s", err, log)
	}
	for entry, want := range map[string]int{
		"ChangeDatabase shop": 1, "ChangeDatabase blog": 0, "UseDatabase blog": 3, "DumpDatabase shop": 1, "LoadDatabase blog": 1,
		"DeleteDatabase shop": 1,
	} {
		method, database, _ := strings.Cut(entry, " ")
		line := fmt.Sprintf(`\"otto\" with role operator","method":%q,"target":"provider_id=sql database=%s"`, method, database)
		if got := strings.Count(string(log), line); got != want {
			t.Errorf("the audit log has %s %d times, want %d:\n%s", entry, got, want, log)
		}
	}
}

func TestQuorumRecoveryKeepsTheDatabases(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 4)
	waitVoters(t, c, 3)
	query(t, c.Any(), "shop", "CREATE TABLE t(v); INSERT INTO t VALUES ('before')")
	rig.Wait(t, "three replicas to have the row", time.Minute, func() error {
		query(t, c.Any(), "other", "PRAGMA user_version = 1") // tells the followers what is committed
		copies := 0
		for _, n := range c.Nodes() {
			files, _ := filepath.Glob(filepath.Join(n.DataDir, "databases", "*", "files", "sql.other.*.db")) // the pattern is valid
			copies += len(files)
		}
		return rig.Want("the copies", copies, 3)
	})
	left, _ := loseQuorum(t, c)
	recoverOn(t, left)
	c.WaitFormed(2)
	for _, n := range c.Running() {
		rig.Wait(t, "the databases to have a leader", time.Minute, func() error { return n.CLI("sql", "shop", "SELECT 1").Err() })
		wantRows(t, n, "shop", "REPLACE INTO t(rowid, v) VALUES (2, 'after'); SELECT v FROM t", `[["before"],["after"]]`)
	}
}

// The first leader answers before it has created the providers. --load and --list then said that
// no provider has the id "sql".
func TestSQLWaitsForTheProviderOfANewCluster(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "shop.db")
	sqlite3(t, file, "CREATE TABLE t(a)")
	n := product.New(t).Node("n1")
	n.Start()
	var all sync.WaitGroup
	for at := range 4 {
		name := fmt.Sprint("shop", at)
		for _, args := range [][]string{{"--load", name, file}, {"--list", "--provider", "sql"}, {name + "-b", "SELECT 1"}} {
			all.Go(func() {
				if err := n.CLI(append([]string{"sql", "--timeout", "1m"}, args...)...).Err(); err != nil {
					t.Errorf("%v: %v", args, err)
				}
			})
		}
	}
	all.Wait()
	mustRefuse(t, n, "no provider has the id", "sql", "--timeout", "1h", "--provider", "other", "--list")
}

//test:nightly
func TestCSVIsImportedCompletelyOrNotAtAll(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	file := filepath.Join(t.TempDir(), "rows.csv")
	write := func(content string) {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	query(t, n, "shop", `CREATE TABLE staff(id INTEGER PRIMARY KEY, boss REFERENCES staff,
		name TEXT NOT NULL UNIQUE ON CONFLICT FAIL, state TEXT NOT NULL DEFAULT 'new', twice AS (2 * id))`)
	rows := []byte("id,boss,name,state,twice\n")
	for id := 1; id <= 5000; id++ { // several statements, and all rows refer to the last one
		rows = fmt.Appendf(rows, "%d,5000,name %[1]d,,0\n", id)
	}
	for last, want := range map[string]string{
		"5001,,name 7,,": "line 5002: .*UNIQUE constraint failed: staff.name",
		"5001,,,,":       "line 5002: .*NOT NULL constraint failed: staff.name",
		"5001,6000,x,,":  `line 5002, column "boss": FOREIGN KEY .* no row with id = 6000`,
		"many,,x,,":      `line 5002, column "id": "many" is not a number`,
	} {
		write(string(rows) + last)
		e := n.CLI("sql", "--import", "shop", "staff", file).Reported()
		if e == nil || !regexp.MustCompile(want+".*nothing was imported").MatchString(e.Message) {
			t.Errorf("%s: %v, want %s", last, e, want)
		}
		wantRows(t, n, "shop", "SELECT count(*) FROM staff", "[[0]]")
	}
	write(string(rows))
	n.JSON(&struct{}{}, "sql", "--import", "shop", "staff", file)
	wantRows(t, n, "shop", "SELECT count(*), max(twice), min(state) FROM staff", `[[5000,10000,"new"]]`)

	const columns = `(i INTEGER, r REAL, "t"", '" TEXT, b BLOB, x);`
	query(t, n, "shop", "CREATE TABLE a"+columns+`CREATE TABLE "b'"""`+columns+`
		INSERT INTO a VALUES (-9223372036854775808, 0.1 + 0.2, '007', x'', '1,5'), (NULL, -1e999, '', x'00ff', 1.234),
			(1, 1e21, 'a"''),' || char(13, 10, 0) || '\ä', NULL, 'x''00'''), (2, 2, NULL, x'01', 12), (3, NULL, ' ', NULL, '12');
		WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 500)
		INSERT INTO a(r) SELECT random() * pow(10, i - 270) FROM n`)
	write(n.CLI("sql", "-o", "csv", "shop", "SELECT * FROM a").Stdout)
	for table, same := range map[string]string{`b'"`: "*", "new": `i, r, "t"", '", b`} {
		n.JSON(&struct{}{}, "sql", "--import", "shop", table, file)
		from := "SELECT " + same + " FROM "
		wantRows(t, n, "shop", from+`"`+strings.ReplaceAll(table, `"`, `""`)+`"`, query(t, n, "shop", from+"a"))
	}
}

// INSERT OR REPLACE deleted the rows that referred to the replaced one.
func TestShellAndConsoleKeepTheChildRowsThatSQLiteKeeps(t *testing.T) {
	t.Parallel()
	n, dir := product.Form(t, 1).Any(), t.TempDir()
	const (
		schema = `DROP TABLE IF EXISTS subscriptions; DROP TABLE IF EXISTS plans;
			CREATE TABLE plans (id INTEGER PRIMARY KEY ON CONFLICT REPLACE, name UNIQUE ON CONFLICT REPLACE);
			CREATE TABLE subscriptions (plan REFERENCES plans ON DELETE CASCADE);
			INSERT INTO plans VALUES (1, 'a'); INSERT INTO subscriptions VALUES (1);`
		replace, count = "INSERT OR REPLACE INTO plans VALUES (1, 'b');", "SELECT count(*) FROM subscriptions"
	)
	addToApp(t, dir, map[string]string{
		"wasmatrix.yaml": "{app: shop, migrations: sql, components: {page: {static: public, http: /}}}", "public/index.html": "shop",
		"sql/1_a.sql": schema, "same.csv": "id,name\n1,c\n", "other.csv": "id,name\n2,c\n",
	})
	tells(t, n, 0, "", "deploy", dir)
	token, err := n.Token("operator")
	if err != nil {
		t.Fatal(err)
	}
	visit := func(page string, form url.Values) string {
		return askConsole(t, n, http.Header{"Authorization": {"Bearer " + token.Reveal()}}, "shop/"+page, form)
	}
	for _, script := range []string{
		replace, "DELETE FROM plans;", "PRAGMA foreign_keys = ON;" + replace, "BEGIN; PRAGMA foreign_keys = ON;" + replace + "COMMIT;",
	} {
		script = schema + script + count
		want := sqlite3(t, ":memory:", script)
		wantRows(t, n, "shop", script, "[["+want+"]]")
		visit("sql?in=sql/shop", url.Values{"sql": {script}, "confirmed": {"yes"}})
		wantRows(t, n, "shop", count, "[["+want+"]]")
	}

	query(t, n, "shop", schema+"CREATE TABLE tags (name); CREATE TABLE notes (tag REFERENCES tags (name))") // an invalid key
	tells(t, n, 0, "", "sql", "--import", "shop", "plans", filepath.Join(dir, "same.csv"))
	tells(t, n, 1, "1 row without a parent", "sql", "--import", "shop", "plans", filepath.Join(dir, "other.csv"))
	row := editLink.FindStringSubmatch(visit("tables?in=sql/shop&table=plans", nil))[1]
	deletion := filled(visit(row, nil), url.Values{"do": {"delete"}, "confirmed": {"yes"}})
	if got := visit(row, deletion); !strings.Contains(got, "would also delete or change other rows (1)") {
		t.Errorf("deleting the parent in the console gives %.3000s", got)
	}
	wantRows(t, n, "shop", "SELECT name FROM plans JOIN subscriptions ON id = plan", `[["c"]]`)
}

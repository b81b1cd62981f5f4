package migrate

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// database is a replicated database. Each call gets a connection of its own, as in a node.
type database struct {
	t   *testing.T
	sql capability.SQL
}

func open(t *testing.T, setup string) database {
	t.Helper()
	t.Parallel()
	d := database{t, sqltest.Open(t)}
	d.query(setup)
	return d
}

func (d database) with(do func(Run) error) error {
	conn := d.sql.Connect("app", false)
	defer conn.Close()
	return do(func(s capability.Statement) (capability.Result, error) { return conn.Run(d.t.Context(), s) })
}

func (d database) query(text string) (rows string) {
	d.t.Helper()
	if err := d.with(func(run Run) error {
		all, err := run.rows(text)
		rows = fmt.Sprint(all)
		return err
	}); err != nil {
		d.t.Fatalf("%s: %v", text, err)
	}
	return rows
}

func (d database) want(text, rows string) {
	d.t.Helper()
	if got := d.query(text); got != rows {
		d.t.Errorf("%s: %s, want %s", text, got, rows)
	}
}

// file returns a migration whose name begins with a number.
func file(name string) *pb.Migration {
	digits, _, _ := strings.Cut(name, "_")
	version, _ := strconv.ParseInt(digits, 10, 64)
	return &pb.Migration{Name: name, Version: version, Checksum: "sum of " + name, DrizzleHash: "hash", DrizzleTime: 1000 * version}
}

// apply applies a migration with a statement in each line.
func (d database) apply(name, script string) error {
	_, err := d.notes(name, script)
	return err
}

// notes is like apply, and returns the notes.
func (d database) notes(name, script string) (notes []string, err error) {
	req := &pb.ApplyMigrationRequest{Migration: file(name), Adopt: script == ""}
	for line := range strings.Lines(script) {
		req.Statements = append(req.Statements, &pb.MigrationStatement{Text: line, Line: uint32(len(req.GetStatements()) + 1)})
	}
	err = d.with(func(run Run) (err error) {
		notes, err = Apply(run, req)
		return err
	})
	return notes, err
}

func (d database) plan(files ...*pb.Migration) (text string) {
	if err := d.with(func(run Run) error {
		resp, err := Plan(run, &pb.PlanMigrationsRequest{Migrations: files})
		text = fmt.Sprint(resp.GetPending(), resp.GetAdopted())
		return err
	}); err != nil {
		return err.Error()
	}
	return text
}

const family = `CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT);
CREATE TABLE photos (user INTEGER REFERENCES users ON DELETE CASCADE);
INSERT INTO users VALUES (1, 'a'), (2, 'b'); INSERT INTO photos VALUES (1), (2)`

func TestMigrationRunsOnceHoweverManyAskForIt(t *testing.T) {
	d := open(t, "CREATE TABLE runs (n)")
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			if err := d.apply("1_a", "INSERT INTO runs VALUES (1)"); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	d.want("SELECT count(*) FROM runs", "[[1]]")
	if got := d.plan(file("1_a"), file("2_b")); got != "[2_b] []" {
		t.Errorf("the plan is %s", got)
	}
}

func TestFailedMigrationLeavesNothing(t *testing.T) {
	d := open(t, family)
	err := d.apply("1_a", "DELETE FROM photos\nCREATE TABLE more (n)\nINSERT INTO none VALUES (1)")
	if failure, _ := errors.AsType[*Failure](err); failure == nil || failure.Line != 3 {
		t.Errorf("got %v", err)
	}
	d.want("SELECT count(*) FROM photos UNION ALL SELECT count(*) FROM sqlite_schema", "[[2] [2]]")
}

func TestChangedAndRenamedMigrationsAreErrors(t *testing.T) {
	d := open(t, family)
	if err := d.apply("1_a", "DELETE FROM photos"); err != nil {
		t.Fatal(err)
	}
	edited := file("1_a")
	edited.Checksum = "other"
	for want, files := range map[string][]*pb.Migration{
		"1_a has changed": {edited}, "1_b has the number or the content of 1_a": {file("1_b")},
		"[1_b] []": {file("1_a"), file("1_b")}, "[2_b] []": {file("2_b")},
	} {
		if got := d.plan(files...); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRebuildingATableKeepsTheRowsThatReferToIt(t *testing.T) {
	const copied = "CREATE TABLE `new` (id INTEGER PRIMARY KEY)\nINSERT INTO new SELECT id FROM users\n" +
		"DROP TABLE `users`;\nALTER TABLE `new` RENAME TO `users`;\n"
	for name, script := range map[string]string{
		"plain": copied, "drizzle": "PRAGMA foreign_keys=OFF;\n" + copied + "PRAGMA foreign_keys=ON;",
		"d1": "PRAGMA defer_foreign_keys = true;\n" + copied,
		"aside": `ALTER TABLE "users" RENAME TO old;
CREATE TABLE IF NOT EXISTS users(id INTEGER PRIMARY KEY);
INSERT INTO users SELECT id FROM old;
DROP TABLE old;`,
	} {
		t.Run(name, func(t *testing.T) {
			d := open(t, family)
			if err := d.apply("1_a", script); err != nil {
				t.Fatal(err)
			}
			d.want("SELECT user FROM photos", "[[1] [2]]")
			if err := d.apply("2_b", "DELETE FROM users WHERE id = 1"); err != nil {
				t.Fatal(err)
			}
			d.want("SELECT user FROM photos", "[[2]]")
		})
	}
}

func TestRebuildThatLosesParentsFails(t *testing.T) {
	d := open(t, family+"; PRAGMA foreign_keys = OFF; INSERT INTO photos VALUES (9)")
	const script = "CREATE TABLE new (id INTEGER PRIMARY KEY)\nINSERT INTO new SELECT id FROM users WHERE id >= %d\n" +
		"DROP TABLE users\nALTER TABLE new RENAME TO users"
	if err := d.apply("1_a", fmt.Sprintf(script, 2)); !strings.Contains(fmt.Sprint(err), "1 rows of photos would refer to missing") {
		t.Errorf("got %v", err)
	}
	if err := d.apply("1_a", fmt.Sprintf(script, 1)); err != nil {
		t.Errorf("a reference that was broken before fails the migration: %v", err)
	}
}

func TestTablesOfOtherToolsAreAdoptedAndKeptUpToDate(t *testing.T) {
	for name, tool := range map[string]struct{ setup, query, want string }{
		"goose": {
			`CREATE TABLE goose_db_version (id INTEGER PRIMARY KEY AUTOINCREMENT, version_id INTEGER, is_applied INTEGER, tstamp);
			INSERT INTO goose_db_version (version_id, is_applied) VALUES (0, 1), (1, 1), (3, 1), (4, 1), (4, 0)`,
			"SELECT version_id, is_applied FROM goose_db_version WHERE id > 5", "[[4 1] [2 1]]",
		},
		"golang-migrate": {
			`CREATE TABLE schema_migrations (version uint64, dirty bool); CREATE UNIQUE INDEX one ON schema_migrations (version);
			INSERT INTO schema_migrations VALUES (3, false)`,
			"SELECT * FROM schema_migrations", "[[4 0]]",
		},
		"dbmate": {
			"CREATE TABLE schema_migrations (version varchar(128) PRIMARY KEY); INSERT INTO schema_migrations VALUES ('1'), ('3')",
			"SELECT version FROM schema_migrations ORDER BY 1", "[[1] [2] [3] [4]]",
		},
		"d1": {
			"CREATE TABLE d1_migrations (id INTEGER PRIMARY KEY, name TEXT UNIQUE); " +
				"INSERT INTO d1_migrations VALUES (1, '1_a'), (2, '3_c')",
			"SELECT name FROM d1_migrations WHERE id > 2 ORDER BY id", "[[4_d] [2_b]]",
		},
		"drizzle": {
			`CREATE TABLE __drizzle_migrations (id SERIAL PRIMARY KEY, hash text NOT NULL, created_at numeric);
			INSERT INTO __drizzle_migrations (hash, created_at) VALUES ('x', 1000), ('y', 3000.0)`,
			"SELECT hash, created_at FROM __drizzle_migrations WHERE rowid > 2", "[[hash 4000] [hash 2000]]",
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := open(t, tool.setup)
			if got := d.plan(file("1_a"), file("3_c"), file("4_d")); got != "[4_d] [1_a 3_c]" {
				t.Fatalf("the plan is %s", got)
			}
			if err := errors.Join(d.apply("1_a", ""), d.apply("3_c", ""), d.apply("4_d", "SELECT 1")); err != nil {
				t.Fatal(err)
			}
			if got := d.plan(file("1_a"), file("2_b"), file("3_c"), file("4_d")); got != "[2_b] []" {
				t.Errorf("with a file from another branch, the plan is %s", got)
			}
			if err := d.apply("2_b", "SELECT 1"); err != nil {
				t.Fatal(err)
			}
			d.want(tool.query, tool.want)
		})
	}
}

func TestDirtyDatabaseIsRefused(t *testing.T) {
	d := open(t, "CREATE TABLE schema_migrations (version, dirty); INSERT INTO schema_migrations VALUES (3, true)")
	if got := d.plan(file("1_a")); !strings.Contains(got, "dirty version 3") {
		t.Errorf("got %s", got)
	}
}

func TestLenientSyntaxLastsForOneMigration(t *testing.T) {
	d := open(t, "CREATE TABLE log (n); INSERT INTO log VALUES (1), (2), (3)")
	const script = `CREATE TABLE users (role TEXT DEFAULT "guest" CHECK (role IN ("guest", "admin")));
		ALTER TABLE users ADD name TEXT; INSERT INTO users VALUES ("admin", "Ada"); DELETE FROM log ORDER BY n LIMIT 2;`
	if err := d.apply("1_strict.sql", script); err == nil {
		t.Error("a migration without the pragma has accepted text in double quotes")
	}
	if err := d.apply("1_lenient.sql", capability.LenientSyntax+script); err != nil {
		t.Fatal(err)
	}
	d.want("SELECT role, name, n FROM users, log", "[[admin Ada 3]]")
	if err := d.apply("2_strict.sql", `UPDATE users SET name = "title";`); err == nil {
		t.Error("the pragma has outlasted its migration")
	}
}

func TestToolsKnowMigrationsByTheirOwnKeys(t *testing.T) {
	for name, c := range map[string]struct{ setup, ran, next string }{
		"version 0": {"schema_migrations AS SELECT 0 AS version, 0 AS dirty", "000_a.up.sql", "001_b.up.sql"},
		"Diesel":    {"__diesel_schema_migrations AS SELECT '20260105' AS version", "2026-01-05_a/up.sql", "2026-01-06_b/up.sql"},
		"Prisma": {
			"_prisma_migrations (id, checksum, migration_name, finished_at, rolled_back_at); " +
				"INSERT INTO _prisma_migrations VALUES (1, '', '1_a', 5, NULL), (2, '', '2_b', NULL, 6)",
			"1_a/migration.sql", "2_b/migration.sql",
		},
		"Drizzle's baseline": {"__drizzle_migrations AS SELECT 'x' AS hash, 1500 AS created_at", "1_a", "2_b"},
		"sql-migrate":        {"gorp_migrations AS SELECT '1_a' AS id, 0 AS applied_at", "1_a", "2_b"},
		"sqlx":               {"_sqlx_migrations AS SELECT 1 AS version, 1 AS success", "1_a", "2_b"},
		"Flyway":             {"flyway_schema_history AS SELECT 'V1__a' AS script, 1 AS success", "V1__a", "V2__b"},
	} {
		t.Run(name, func(t *testing.T) {
			d := open(t, "CREATE TABLE "+c.setup)
			if got := d.plan(file(c.ran), file(c.next)); got != "["+c.next+"] ["+c.ran+"]" {
				t.Errorf("the plan is %s", got)
			}
			if err := d.apply(c.next, "SELECT 1"); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestFilesOfOneYearAreDifferentMigrations(t *testing.T) {
	d := open(t, "CREATE TABLE schema_migrations (version)")
	if err := d.apply("2026_01_05_a", "SELECT 1"); err != nil {
		t.Fatal(err)
	}
	if got := d.plan(file("2026_03_09_b")); got != "[2026_03_09_b] []" {
		t.Errorf("the plan is %s", got)
	}
}

func TestRecordOfAnEarlierVersionStaysWithItsUndoScripts(t *testing.T) {
	d := open(t, createTable+"; INSERT INTO "+table+" (name, version, checksum) VALUES ('1_down', 1, 'x')")
	var resp *pb.PlanMigrationsResponse
	err := d.with(func(run Run) (err error) {
		resp, err = Plan(run, &pb.PlanMigrationsRequest{Migrations: []*pb.Migration{file("1_up")}, Skipped: []string{"1_down"}})
		return err
	})
	err = errors.Join(err, d.apply("1_up", "SELECT 1"))
	if err != nil || fmt.Sprint(resp.GetPending(), resp.GetSkippedButRecorded()) != "[1_up] [1_down]" {
		t.Errorf("got %v, %v", resp, err)
	}
	d.want("SELECT name FROM "+table, "[[1_down] [1_up]]")
}

func TestRebuildKeepsViewsAndNamesLostTriggers(t *testing.T) {
	d := open(t, family+`; CREATE VIEW names AS SELECT name FROM users;
		CREATE TRIGGER audit AFTER INSERT ON users BEGIN SELECT 1; END; CREATE TRIGGER old AFTER INSERT ON users BEGIN SELECT 1; END;
		CREATE TRIGGER touch AFTER INSERT ON photos BEGIN UPDATE users SET id = id; END`)
	const script = "DROP TRIGGER old;\nCREATE TABLE new (id INTEGER PRIMARY KEY CHECK (new.id > 0), %s)\n" +
		"INSERT INTO new SELECT * FROM users\nDROP TABLE users\nALTER TABLE new RENAME TO users"
	if err := d.apply("1_a", fmt.Sprintf(script, "title")); !strings.Contains(fmt.Sprint(err), "view names: no such column") {
		t.Errorf("a rebuild that breaks a view: %v", err)
	}
	notes, err := d.notes("1_a", fmt.Sprintf(script, "name"))
	if err != nil || len(notes) != 1 || !strings.Contains(notes[0], "audit") {
		t.Errorf("got %q, %v", notes, err)
	}
	d.want("SELECT * FROM names UNION ALL SELECT name FROM sqlite_schema WHERE type = 'trigger'", "[[a] [b] [touch]]")
}

func TestMigrationCannotCommitAPartOfItself(t *testing.T) {
	d := open(t, family)
	if d.apply("1_a", "DELETE FROM photos\nCOMMIT\nINSERT INTO none VALUES (1)") == nil {
		t.Error("the migration has succeeded")
	}
	d.want("SELECT count(*) FROM photos", "[[2]]")
}

// Two deploys may both have planned it.
func TestOtherMigrationWithTheSameNameDoesNotCountAsApplied(t *testing.T) {
	d := open(t, family)
	if err := d.apply("1_a", "DELETE FROM photos"); err != nil {
		t.Fatal(err)
	}
	d.query("UPDATE " + table + " SET checksum = 'other'")
	if _, refused := errors.AsType[*Failure](d.apply("1_a", "DELETE FROM users")); !refused {
		t.Error("the second migration was not refused")
	}
}

//go:build all

package stories

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

const (
	prices      = "wasmatrix sql -o csv shop 'SELECT * FROM items'"
	undoCommand = `wasmatrix sql --restore shop --to \S+`
)

func TestRowsWithoutARecordOfMigrationsStopTheDeploy(t *testing.T) {
	p := newProject(t)
	p.hasPage()
	p.has("sql/1_a.sql", "CREATE TABLE IF NOT EXISTS items (price); ALTER TABLE items RENAME TO old;",
		"sql/2_b.sql", "\nUPDATE old SET price = price * 100; ALTER TABLE old RENAME TO items;",
		"sql/3_c.sql", "ALTER TABLE items ADD note;")
	p.types("wasmatrix sql shop 'CREATE TABLE items (price); INSERT INTO items VALUES (5)'", 0, "")
	p.types("wasmatrix deploy --plan", 0, "2_b.sql:2 deletes or changes rows of items")
	p.types("wasmatrix deploy", 1, "2_b.sql:2 … --baseline … --yes")
	undo := p.types("wasmatrix deploy --yes", 0, undoCommand)
	p.types(prices, 0, "^price,note\n500,\n$")
	p.types(undo+" --yes && wasmatrix deploy --baseline 2_c.sql", 2, "0 databases have such a migration")
	p.types("wasmatrix deploy --baseline sql/2_b.sql && "+prices, 0, "price,note\n5,\n$")
	p.has("sql/4_items_down.sql", "DROP TABLE items;")
	p.types("wasmatrix deploy --yes", 2, "4_items_down.sql:1:1: by its name, this may be an undo script")
}

func TestUndoReachesBackBeforeAllTriesOfADeploy(t *testing.T) {
	p := newProject(t)
	p.hasPage()
	p.has("sql/1.sql", "CREATE TABLE items (price);")
	first := p.types("wasmatrix deploy -o json", 0, `wasmatrix sql --restore shop --to [^"]+`)
	p.has("sql/2.sql", "INSERT INTO items VALUES (5);")
	p.types("wasmatrix deploy", 0, "Release 1 keeps running")
	p.has("sql/3.sql", "UPDATE items SET price = 6;", "sql/4.sql", "DELETE FORM items;", "public/index.html", "new")
	undo := p.types(deployUntried, 1, undoCommand)
	p.types(deployUntried+" -o json", 1, undo)
	p.has("sql/4.sql", "DELETE FROM items;")
	_, moment, _ := strings.Cut(undo, "--to ")
	p.types("wasmatrix deploy", 0, undo+` … app restore shop --to `+moment+` --with-release … Release 2`)
	p.types("wasmatrix deploy", 0, "^shop runs like this already")
	p.types("wasmatrix sql --restore shop --to 'before release 2' --yes && "+prices, 0, "price\n6\n$")
	p.types(undo+" --yes && "+prices, 0, "price\n5\n$")
	p.types(first+" --yes && "+prices, 1, "no such table")
}

func TestMigrationCanBeWrittenWhileDevRuns(t *testing.T) {
	t.Parallel()
	p := project{t: t, dir: t.TempDir()}
	p.hasPage()
	p.has("sql/1_a.sql", "CREATE TABLE a (x);", "sql/2_b.sql", "-- Migration number: 0002\n")
	env := []string{"HOME=" + t.TempDir(), "WASMATRIX_DATA_DIR=" + filepath.Join(t.TempDir(), "data")}
	dev := exec.CommandContext(t.Context(), product.Client, "dev", "--no-open", p.dir)
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	must(t, err)
	dev.Env, dev.Stdout, dev.Stderr = env, output, output
	must(t, dev.Start())
	defer func() { must(t, errors.Join(dev.Process.Signal(os.Interrupt), dev.Wait(), output.Close())) }()
	rig.Wait(t, "dev to run the app", patience, func() error {
		text, err := os.ReadFile(output.Name())
		return errors.Join(err, contains(string(text), "is running"))
	})
	selects := func(statement, want string) {
		t.Helper()
		rig.Wait(t, statement, patience, func() error {
			cmd := exec.CommandContext(t.Context(), product.Client, "sql", "-o", "csv", "shop", statement)
			cmd.Env = env
			out, err := cmd.CombinedOutput()
			return errors.Join(err, rig.Want("the output", string(out), want))
		})
	}
	selects("INSERT INTO a VALUES (7)", "")
	p.has("sql/2_b.sql", "CREATE TABLE b (y);")
	selects("SELECT * FROM a LEFT JOIN b", "x,y\n7,\n")
	p.has("sql/2_b.sql", "CREATE TABLE b (y, z);")
	selects("SELECT * FROM a LEFT JOIN b", "x,y,z\n7,,\n")
	p.has("sql/1_a.sql", "CREATE TABLE a (w);")
	selects("SELECT * FROM a, b", "w,y,z\n")
}

// realTool is a program that migrates the file tool.db.
type realTool struct {
	install, migrate string
	record           string   // selects what it knows about its migrations
	names            []string // of four migrations, in its order
	form             string   // of a file with a statement
	ignored          []string // the names of other files
}

var realTools = map[string]realTool{
	"goose": {
		install: "go install -tags no_clickhouse,no_libsql,no_mssql,no_mysql,no_postgres,no_vertica,no_ydb " +
			"github.com/pressly/goose/v3/cmd/goose@v3.30.2",
		migrate: "./goose -dir sql sqlite3 tool.db up", record: "SELECT version_id, is_applied FROM goose_db_version",
		names: []string{"1_a.sql", "002_b.sql", "9_c.sql", "10_d.sql"}, form: "-- +goose Up\n%s\n-- +goose Down\nDROP TABLE log;",
		ignored: []string{"old/11_e.sql"},
	},
	"golang-migrate": {
		install: "go install -tags sqlite github.com/golang-migrate/migrate/v4/cmd/migrate@v4.19.0",
		migrate: "./migrate -path sql -database sqlite://tool.db up", record: "SELECT * FROM schema_migrations",
		names: []string{"0_a.up.sql", "2_b.up.sql", "9_c.up.sql", "10_d.up.sql"}, form: "%s",
		ignored: []string{"2_b.down.sql", "seed.sql", "11_e.sql"},
	},
	"Drizzle": {
		install: "npm install drizzle-orm@0.45.4 @libsql/client@0.15.15",
		migrate: `node -e "require('drizzle-orm/libsql/migrator').migrate(require('drizzle-orm/libsql').drizzle('file:tool.db'), ` +
			`{ migrationsFolder: 'sql' })"`,
		record: "SELECT hash, created_at FROM __drizzle_migrations",
		names:  []string{"0000_a.sql", "0001_b.sql", "0002_z.sql", "0002_c.sql"}, form: "%s", ignored: []string{"0001_dropped.sql"},
	},
	"wrangler": {
		install: "npm install wrangler@4.173.1",
		migrate: "npx wrangler d1 migrations apply DB --local && rm -f tool.db && " +
			"sqlite3 .wrangler/state/v3/d1/*/[0-9a-f]*.sqlite '.backup tool.db'",
		record: "SELECT id, name FROM applied", names: []string{"9_a/m.sql", "10_b/m.sql", "11_c10/m.sql", "11_c9/m.sql"}, form: "%s",
		ignored: []string{"reset.sql", "9_a/other.sql"},
	},
}

//test:large
func TestLargeWeFinishWhatTheRealToolsHaveBegun(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("it installs four tools; set WASMATRIX_TEST_LARGE=1")
	}
	for name, tool := range realTools {
		t.Run(name, func(t *testing.T) {
			p := newProject(t)
			local := func(typed string) string {
				cmd := p.command(typed)
				cmd.Env, cmd.Stderr = append(os.Environ(), "GOBIN="+p.dir, "WRANGLER_SEND_METRICS=false", "CI=true"), t.Output()
				out, err := cmd.Output()
				must(t, err)
				return string(out)
			}
			p.has("package.json", "{}", "a.js", "export default { fetch() {} }", "wrangler.json", `{"name": "shop", "main": "a.js",
				"d1_databases": [{"binding": "DB", "database_name": "shop", "database_id": "1",
				"migrations_dir": "sql", "migrations_table": "applied", "migrations_pattern": "sql/*/m.sql"}]}`)
			if local(tool.install); name != "wrangler" {
				p.hasPage()
			}
			for _, file := range tool.ignored {
				p.has("sql/"+file, "DELETE FROM log;")
			}
			var journal []string
			for n, file := range tool.names {
				statement := fmt.Sprintf("INSERT INTO log VALUES ('%s');", file)
				if n == 0 {
					statement = "CREATE TABLE log (name);"
				}
				p.has("sql/"+file, fmt.Sprintf(tool.form, statement))
				journal = append(journal, fmt.Sprintf(`{"tag": %q, "when": %d}`, strings.TrimSuffix(file, ".sql"), 1000+n))
				if name == "Drizzle" {
					p.has("sql/meta/_journal.json", `{"entries": [`+strings.Join(journal, ",")+"]}")
				}
				if n == 1 {
					local(tool.migrate)
				}
			}
			p.types("wasmatrix sql --load shop tool.db && wasmatrix deploy && wasmatrix sql --dump shop ours.db", 0, "has run 2 of the")
			local(tool.migrate)
			query := " 'SELECT * FROM log; " + tool.record + "'"
			got, want := local("sqlite3 ours.db"+query), local("sqlite3 tool.db"+query)
			if got != want || !strings.Contains(got, tool.names[3]) {
				t.Errorf("we have:\n%sand the tool has:\n%s", got, want)
			}
		})
	}
}

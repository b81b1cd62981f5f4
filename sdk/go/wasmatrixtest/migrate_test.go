package wasmatrixtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

// INSERT OR REPLACE in a file of goose deleted the rows that referred to the replaced one.
func TestMigrationsHaveTheForeignKeysOfTheirTool(t *testing.T) {
	const (
		replace, remove = "INSERT OR REPLACE INTO plans VALUES (1);\n", "DELETE FROM plans;\n"
		on, off         = "PRAGMA foreign_keys = ON;\n", "PRAGMA foreign_keys = OFF;\n"
		goose           = "-- +goose Up\n"
		kept, deleted   = "1", "0"
		refused         = "add the line `-- foreign keys: o"
	)
	for n, c := range []struct{ file, text, beside, want string }{
		{"1_a.sql", goose + replace, "", kept},
		{"1_a.sql", goose + remove, "", kept},
		{"1_a.sql", goose + on + remove, "", kept},
		{"1_a.sql", "-- +goose NO TRANSACTION\n" + goose + on + remove, "", deleted},
		{"1_a.sql", "-- +goose NO TRANSACTION\n" + goose + replace + "PRAGMA foreign_keys = 1;", "", kept},
		{"1_a.sql", "-- foreign keys: on\n" + goose + remove, "", deleted},
		{"1_a.sql", "-- migrate:up\n" + on + remove, "", kept},
		{"1_a.sql", "-- migrate:up transaction:false\n" + on + remove, "", deleted},
		{"1_a.sql", "-- +migrate Up\n" + remove, "", kept},
		{"1_a.up.sql", remove, "", kept},
		{"1_a.up.sql", "COMMIT;\n" + on + "BEGIN;\n" + remove, "", deleted},
		{"V1__a.sql", remove, "", kept},
		{"1_a.up.sql", replace, "../Cargo.toml=sqlx = '0.8'", deleted},
		{"1_a/migration.sql", replace, "", deleted},
		{"1_a/migration.sql", off + remove + on, "", kept},
		{"1_a/migration.sql", off + remove + on, "1_a/snapshot.json={}", refused},
		{"1_a.sql", remove, `meta/_journal.json={"entries":[{"tag":"1_a"}]}`, deleted},
		{"1_a/up.sql", replace, "", kept},
		{"1_a/up.sql", on + remove, "", refused},
		{"1_a.sql", replace, "", kept},
		{"1_a.sql", remove, "", refused},
		{"1_a.sql", "CREATE TABLE t (n REFERENCES subscriptions (plan));\n" + replace, "", refused},
		{"1_a.sql", on + remove, "", deleted},
		{"1_a.sql", "BEGIN;\n" + on + replace + "COMMIT;", "", kept},
		{"1_a.sql", off + remove, "", kept},
		{"1_a.sql", "-- foreign keys: off\n" + remove, "", kept},
	} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			dir, files := t.TempDir(), fstest.MapFS{"sql/" + c.file: {Data: []byte(c.text)}}
			if name, content, ok := strings.Cut(c.beside, "="); ok {
				files[filepath.Join("sql", name)] = &fstest.MapFile{Data: []byte(content)}
			}
			must(0, os.CopyFS(dir, files))
			e := Start(t, Config{Grants: []string{"sql=sql:read,sql:write"}})
			must(e.DB("sql").Exec(`CREATE TABLE plans (id INTEGER PRIMARY KEY); INSERT INTO plans VALUES (1);
				CREATE TABLE subscriptions (plan REFERENCES plans ON DELETE CASCADE); INSERT INTO subscriptions VALUES (1)`))
			var got string
			err := e.migrate(filepath.Join(dir, "sql"))
			if err == nil {
				err = e.DB("sql").QueryRow("SELECT count(*) FROM subscriptions").Scan(&got)
			}
			if got != c.want && (c.want != refused || !strings.Contains(fmt.Sprint(err), refused)) {
				t.Errorf("%s with %q: got %q, %v; want %s", c.file, c.text, got, err, c.want)
			}
		})
	}
}

// An invalid foreign key of another table ended the check, and the migration left orphans.
func TestPlainMigrationFailsIfItsForeignKeysCannotBeChecked(t *testing.T) {
	dir := t.TempDir()
	must(0, os.WriteFile(filepath.Join(dir, "1_a.sql"), []byte("DELETE FROM tags;"), 0o600))
	e := Start(t, Config{Grants: []string{"sql=sql:read,sql:write"}})
	must(e.DB("sql").Exec("CREATE TABLE tags (name); CREATE TABLE notes (tag REFERENCES tags (name))"))
	if err := e.migrate(dir); !strings.Contains(fmt.Sprint(err), "can't check the foreign keys: foreign key mismatch") {
		t.Error(err)
	}
}

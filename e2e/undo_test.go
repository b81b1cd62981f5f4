//go:build all

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

var undoHint = regexp.MustCompile(`to undo this: wasmatrix (.*)`)

// undoneBy runs a command, and returns the one that it names to undo it.
func undoneBy(t *testing.T, n *rig.Node, args ...string) []string {
	t.Helper()
	r := n.CLI(append(args, "-o", "table", "--yes")...)
	hint := undoHint.FindStringSubmatch(r.Stderr)
	if r.Code != 0 || hint == nil {
		t.Fatalf("%v: %+v", args, r)
	}
	return strings.Fields(hint[1])
}

func TestMistakesAreUndoneAfterAFailover(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	n, dir := c.Followers()[0], t.TempDir()
	deploy := func(number int, migration string) {
		file := appFile(t, fmt.Sprintf("web: http: /, env: V=%d, capability: {sql: [sql:read]}, %s", number, answersOne))
		text, err := os.ReadFile(file)
		if err := errors.Join(err, os.WriteFile(file, fmt.Appendf(text, "\nmigrations: %s", dir), 0o600),
			os.WriteFile(filepath.Join(dir, fmt.Sprint(number, ".sql")), []byte(migration), 0o600),
			n.CLI("deploy", "--timeout", "1m", file).Err()); err != nil {
			t.Fatal(err)
		}
	}
	deploy(1, "CREATE TABLE orders(id, note); INSERT INTO orders VALUES (1, 'first')")
	saved := filepath.Join(t.TempDir(), "snapshot")
	n.JSON(&struct{}{}, "operator", "snapshot", "save", saved)
	query(t, n, "shop", "INSERT INTO orders VALUES (2, 'second')")
	deploy(2, "ALTER TABLE orders DROP COLUMN note")
	before := time.Now()
	query(t, n, "shop", "DELETE FROM orders")
	query(t, n, "other", "CREATE TABLE t(v); INSERT INTO t VALUES ('stays')")
	c.Leader().Kill()
	const orders = "SELECT * FROM orders"
	wantRows(t, n, "shop", orders, "[]")

	n.JSON(&struct{}{}, "sql", "--timeout", "1m", "--restore", "shop", "--to", before.Format(time.RFC3339Nano), "--as", "copy")
	wantRows(t, n, "copy", orders, "[[1],[2]]")
	wantRows(t, n, "shop", orders, "[]")

	undo := undoneBy(t, n, "sql", "--restore", "shop", "--to", " Before  Release 2\n")
	wantRows(t, n, "shop", orders, `[[1,"first"],[2,"second"]]`)
	undoneBy(t, n, undo...)
	wantRows(t, n, "shop", orders, "[]")

	undoneBy(t, n, "sql", "--restore", "shop", "--from", saved)
	wantRows(t, n, "shop", orders, `[[1,"first"]]`)
	wantRows(t, n, "other", "SELECT v FROM t", `[["stays"]]`)

	undo = undoneBy(t, n, "sql", "--delete", "other")
	var listed []api.Database
	n.JSON(&listed, "sql", "--list", "--deleted")
	if len(listed) != 1 || listed[0].Name != "other" || !listed[0].HistorySince.Before(before) {
		t.Errorf("the deleted databases are %+v", listed)
	}
	n.JSON(&struct{}{}, undo...)
	wantRows(t, n, "other", "SELECT v FROM t", `[["stays"]]`)

	for _, mistake := range []struct{ args, want string }{
		{"shop --to 0s", "add --yes"},
		{"shop --to 0s --as copy", `would replace database "copy"`},
		{"shop --to 0s --as=", "--as"},
		{"shop", "needs a time"},
		{"shop --to 2026-01-02 15:04", "quotes if it has spaces"},
		{"shop --to yesterday --yes", "must be a duration"},
		{"shop --to 2d --yes", "reaches back only to"},
		{"shop --to 2999-01-01 --yes", "in the future"},
		{"shop --to before-release-3 --yes", "has no release 3"},
		{"copy --to before-release-1 --yes", "of APP"},
		{"shpo --to 0s", "check the name"},
		{"copy --yes --from " + saved, "has no database"},
	} {
		if r := n.CLI(append([]string{"sql", "-o", "table", "--restore"}, strings.Fields(mistake.args)...)...); r.Code == 0 ||
			!strings.Contains(r.Stderr, mistake.want) {
			t.Errorf("--restore %s: %+v, want %q", mistake.args, r, mistake.want)
		}
	}
	wantRows(t, n, "shop", orders, `[[1,"first"]]`)
}

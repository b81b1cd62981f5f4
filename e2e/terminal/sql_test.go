//go:build all

package terminal

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func TestSQLAsPeopleTypeIt(t *testing.T) {
	t.Parallel()
	newUser(t).types(
		line{typed: "wasmatrix sql orders 'CREATE TABLE t(a, b)'",
			shows: `note: there is no database "orders"; the first change creates it`},
		line{typed: `wasmatrix sql orders "INSERT INTO t VALUES (1, char(27) || '[2J' || char(10)), (2.0, x'ff'), (NULL, '')"`,
			shows: "changed 3 rows"},
		line{typed: "wasmatrix sql orders 'select * from t;'", prints: `a b ---- --------- 1 \x1b[2J\n 2.0 x'ff' NULL`},
		line{typed: "wasmatrix sql orders 'select * from t' -o json",
			prints: `{"columns":["a","b"],"rows":[[1,"\u001b[2J\n"],[2,{"base64":"/w=="}],[null,""]],"changes":0}`},
		line{typed: `wasmatrix sql orders "$(printf "select hex('a\r\nb') h")"`, prints: "h -------- 610D0A62"},
		line{typed: `printf "select hex('a\r\nb') h" | wasmatrix sql orders`, prints: "h ------ 610A62"},
		line{typed: `wasmatrix sql orders "$(printf '%s\n' --a=b 'select 7 n')" -o csv`, prints: "n 7"},
		line{typed: "wasmatrix sql orders '--output json'", shows: "unknown flag", code: 2},
		line{typed: "wasmatrix sql orders .tables", prints: "t"},
		line{typed: "wasmatrix sql ordres 'select * from t'", shows: `(did you mean "orders"?) … no such table: t`, code: 1},
		line{typed: "wasmatrix sql --list | grep -c '^ord'", prints: "1"},
		line{typed: "wasmatrix sql 'select 1'", shows: "DATABASE comes before the statement", code: 2},
		line{typed: "wasmatrix sql orders select 1", shows: "put the statement in quotes", code: 2},
		line{typed: "wasmatrix sql", shows: "DATABASE is missing", code: 2},
		line{typed: "wasmatrix sql --provider kv orders 'select 1'", shows: `provider "kv" has type kv`, code: 1},
		line{typed: "wasmatrix sql --provider none orders 'select 1'", shows: `no provider has the id "none"`, code: 1},

		line{typed: `printf '\357\273\277.tables\r\nselect 5\r\n as n;\r\n' | wasmatrix sql orders`, prints: "t n - 5"},
		line{typed: `echo "select 'ä' as n" | iconv -f utf8 -t utf16 | wasmatrix sql orders`, prints: "n - ä"},
		line{typed: `printf "select 1;\nselect '\344';" | wasmatrix sql orders`, shows: "line 2: the statement is not UTF-8", code: 1},
		line{typed: `printf 'select 1;\n\n-- a\nselect\n x;\ndelete from t;' | wasmatrix sql orders`,
			shows: "error: line 4: … no such column: x", code: 1},
		line{typed: "echo 'begin; delete from t;' | wasmatrix sql orders",
			shows: "inside a transaction, which was rolled back", code: 1},
		line{typed: `(echo "select '"; yes) | wasmatrix sql orders`, shows: "line 1: … lacks a closing quote", code: 1},
		line{typed: "wasmatrix sql orders 'select count(*) n from t'", prints: "n - 3"},

		line{typed: "wasmatrix sql --dump orders o.db && sqlite3 o.db 'select count(*) from t'",
			shows: "copied database orders to o.db … 3"},
		line{typed: "wasmatrix sql --dump ordres x.db", shows: `did you mean "orders"?`, code: 1},
		line{typed: "wasmatrix sql --dump orders -", shows: "standard output is a terminal", code: 1},
		line{typed: "wasmatrix sql --dump orders - | wasmatrix sql --load piped -", shows: "created database piped"},
		line{typed: "wasmatrix sql orders <o.db", shows: "use `wasmatrix sql --load orders FILE`", code: 1},
		line{typed: "wasmatrix sql --load orders actor.wasm", shows: "actor.wasm is not an SQLite file", code: 1},
		line{typed: "cp o.db w.db; echo 7 >w.db-wal; wasmatrix sql --load orders w.db",
			shows: "lacks the changes in w.db-wal", code: 1},
		line{typed: "ln -s w.db link.db; wasmatrix sql --dump orders link.db", shows: "would apply w.db-wal", code: 1},
		line{typed: `sqlite3 l.db 'pragma journal_mode=wal; create table t(a)' '.system cp l.db m.db; cp l.db-wal m.db-wal' &&
			wasmatrix sql --load logged - <m.db && wasmatrix sql logged 'select count(*) n from t'`, shows: "n - 0"},
		line{typed: "cat l.db | wasmatrix sql --load unlogged -", shows: "may lack its latest changes … add --yes", code: 1},
		line{typed: "wasmatrix sql --dump logged - | wasmatrix sql --load relogged -", shows: "created database relogged"},
		line{typed: "cat l.db | wasmatrix sql --load logged -y -", shows: "note: standard input is in WAL mode … replaced database"},
		line{typed: "echo y | wasmatrix sql --delete piped", shows: "add --yes", code: 1},
		line{typed: "wasmatrix sql --delete piped -y", shows: "deleted database piped"},

		line{typed: `sqlite3 o.db "create table u(id integer primary key autoincrement, x references t(a)); create index i on u(x);
			create trigger g after insert on u begin update t set b = ';'; select case 1 when 1 then 2 end;END;
			create view v as select * from u; insert into u(x) values ('a;' || char(13, 10) || 'b'), (1e999); analyze" &&
			sqlite3 o.db .dump >dump.sql && wasmatrix sql dumped <dump.sql && wasmatrix sql --dump dumped d.db &&
			sqlite3 d.db .dump | diff -I ^ANALYZE dump.sql -`}, // the cluster's SQLite has one more table of statistics
		line{typed: "wasmatrix sql dumped '.schema u'", prints: "CREATE TABLE u(…); CREATE INDEX i on u(x); CREATE TRIGGER g … END;"},
		line{typed: `sqlite3 f.db "create virtual table f using fts5(a); insert into f values ('hi')" .dump | wasmatrix sql searched`,
			shows: "use `wasmatrix sql --load`", code: 1},
		line{typed: `wasmatrix sql --load searched f.db -y && wasmatrix sql searched "select * from f('hi')"`, shows: "a -- hi"},
	)
}

// enter types a line at the prompt, once that has appeared after some text.
func enter(x *rig.Terminal, after, keys string) {
	x.Until("the screen to end with "+after, func(screen string) bool { return matches(screen, "…"+after) })
	x.Type(keys)
}

func TestSQLPrompt(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	x := u.starts("exec wasmatrix sql typed")
	enter(x, "typed>", "create table\tt(a);\r")
	enter(x, "t(a); typed>", "create trigger g after insert on t begin\rselect 1;\r")
	enter(x, "select 1; ...>", "end; begin;\r")
	enter(x, "typed*>", "insert into t values (40);\r")
	enter(x, "changed 1 row typed*>", "update t set a = a returning a;\r")
	enter(x, "-- 40 changed 1 row typed*>", "delete from t where a = 0;\r")
	enter(x, "changed 0 rows typed*>", "nonsense;\r")
	enter(x, "syntax error … typed*>", "commit;\r")
	enter(x, "commit; typed>", "drop table\r")
	enter(x, "drop table ...>", "t\x03") // Ctrl+C
	enter(x, "^C typed>", "select 7*7 began; with recursive n(i) as (select 1 union all select i from n) select count(*) from n;\r")
	enter(x, "49", "\x03")
	enter(x, "(INTERRUPTED) typed>", "elect a+2 from t;\x01s\r") // Ctrl+A
	enter(x, "42 typed>", "begin; delete from t;\r")
	enter(x, "typed*>", "\x04") // Ctrl+D
	if code := x.Exited(); code != 0 || !strings.Contains(x.Screen(), "the open transaction was rolled back") {
		t.Errorf("exit code %d\n%s", code, x.Screen())
	}

	x = u.starts("exec wasmatrix sql typed")
	enter(x, "typed>", "\x1b[A\x1b[A\r") // up, up
	enter(x, "select a+2 from t; … 42 typed>", ".help\r")
	enter(x, ".schema … typed>", ".quit\r")
	if code := x.Exited(); code != 0 {
		t.Errorf("exit code %d\n%s", code, x.Screen())
	}
}

func TestDataIsReplacedOnlyAfterAConfirmation(t *testing.T) {
	t.Parallel()
	u := newUserAt(t, product.Form(t, 1).Any()) // a restore would disturb other tests
	u.types(
		line{typed: "wasmatrix sql shop 'create table t(a); insert into t values (1)' && wasmatrix sql --dump shop shop.db"},
		line{typed: "wasmatrix operator snapshot save - | gzip >s.gz", shows: "with 0 keys and 1 database"},
		line{typed: "wasmatrix operator snapshot inspect s.gz", shows: "gunzip", code: 1},
		line{typed: "zcat s.gz | tee s | wasmatrix operator snapshot inspect -", shows: "undamaged … KIND … database sql shop"},
		line{typed: "zcat s.gz | wasmatrix operator snapshot restore -", shows: "sql/shop … has kept its own data", code: 1},
		line{typed: "wasmatrix operator snapshot restore --overwrite=false s", shows: "not restored, … database sql/shop"},
	)
	for _, typed := range []string{"operator snapshot restore s", "sql --load shop shop.db", "sql --delete shop"} {
		for _, answer := range []string{"n", "y"} {
			u.types(line{typed: "wasmatrix sql shop 'update t set a = 2'"})
			x := u.starts("wasmatrix " + typed)
			enter(x, "[y/N]", answer+"\r")
			x.Exited()
			kept := map[string]string{"n": "1", "y": "0"}[answer]
			u.types(line{typed: "wasmatrix sql shop 'select a from t' | grep -c 2 || true", prints: kept})
		}
	}
}

func TestCSVAsPeopleTypeIt(t *testing.T) {
	t.Parallel()
	newUser(t).types(
		line{typed: `printf 'Zip;Unit price\r\n01067;1,5\r\n;\r\nK\366ln;\r\n' >a.csv; wasmatrix sql --import sheet t a.csv`,
			shows: `line 4 … is not UTF-8 … --encoding`, code: 1},
		line{typed: "wasmatrix sql --import --encoding excel sheet t a.csv", shows: "such as windows-1252", code: 2},
		line{typed: "wasmatrix sql --import --encoding CP1252 sheet t a.csv",
			shows: `CREATE TABLE "t" ("Zip" TEXT, "Unit price" REAL); imported 2 rows into t, and skipped 1 empty row`},
		line{typed: "wasmatrix -o CSV sql sheet 'select * from t'", prints: `Zip,Unit price "01067",1.5 Köln,`},
		line{typed: "wasmatrix sql -o csv sheet 'select char(27) c'", shows: `c \x1b`},
		line{typed: "wasmatrix sql --spreadsheet sheet 'select 1'", shows: "needs --output csv or --import", code: 2},
		line{typed: "wasmatrix sql -o csv --list", shows: "name,provider_id,size_bytes,transactions … sheet,sql,"},
		line{typed: `printf 'unit_price;zip\n1.234;\n' | tee b.csv | wasmatrix sql --import sheet t -`,
			shows: `import standard input: line 2, column "unit_price": … add --decimal`, code: 1},
		line{typed: "wasmatrix sql --import sheet t b.csv --decimal comma -o json", shows: `"created": false, "rows": 1`},
		line{typed: "echo zap | wasmatrix sql --import sheet t -", shows: `has no column "zap"; … Zip, Unit price`, code: 1},
		line{typed: "wasmatrix sql --import sheet a.csv", shows: "FILE is missing", code: 2},
		line{typed: "wasmatrix ps -o csv", shows: "must be table or json", code: 2},
	)
}

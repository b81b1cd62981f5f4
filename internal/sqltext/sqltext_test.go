package sqltext

import (
	"fmt"
	"strings"
	"testing"
)

// split returns the statements of a script as "LINE:TEXT|". An incomplete one has a ~ in front.
func split(dialect, script string) string {
	var b strings.Builder
	s := Splitter{Dialect: dialect}
	for line := range strings.SplitSeq(script, "\n") {
		for _, one := range s.Add(line) {
			fmt.Fprintf(&b, "%d:%s|", one.Line, one.Text)
		}
	}
	for _, one := range s.Rest() {
		fmt.Fprintf(&b, "~%d:%s|", one.Line, one.Text)
	}
	return b.String()
}

func TestScriptsAreSplitAtTheEndsOfStatements(t *testing.T) {
	const trigger = "create temp trigger t after insert on a begin\n update b set begin = case when 1 then 2 end;\n" +
		" select ';end;';\nend /* ; */ ;"
	const routine = "CREATE PROCEDURE p() BEGIN inner_block: BEGIN SELECT 1; END; IF 1 THEN SELECT 2; END IF; END;"
	for _, c := range []struct{ dialect, script, want string }{
		{"", "a; b;;\n\n c\n d; e", "1:a;|1:b;|3:c\n d;|~4:e|"},
		{"", "-- one; it's\n/* two;\n three */ a -- ;\n; -- end", "3:a -- ;\n;|"},
		{"", "a 'b;''\n;\n' \"c;\" `d;` [e;]; f;", "1:a 'b;''\n;\n' \"c;\" `d;` [e;];|3:f;|"},
		{"", "a '\\'; b 'open;\n", "1:a '\\';|~1:b 'open;|"},
		{"", "'x\ny';", "1:'x\ny';|"},
		{"", "/* open", ""},
		{"", "begin; end; begin;", "1:begin;|1:end;|1:begin;|"},
		{"", trigger + "\na;", "1:" + trigger + "|5:a;|"},
		{"", "create table event(trigger, begin); a;", "1:create table event(trigger, begin);|1:a;|"},
		{postgres, "do $x$ a; $$;\n $x$; b[1]; E'\\';'; $1;", "1:do $x$ a; $$;\n $x$;|2:b[1];|2:E'\\';';|2:$1;|"},
		{postgres, "create trigger t execute function f(); a;", "1:create trigger t execute function f();|1:a;|"},
		{postgres, "create function f() begin atomic a; end; b;", "1:create function f() begin atomic a; end;|1:b;|"},
		{mysql, "a '\\';' \"\\\";\"; # b;\n/*!1 c */;", "1:a '\\';' \"\\\";\";|2:/*!1 c */;|"},
		{mysql, routine + " a;", "1:" + routine + "|1:a;|"},
	} {
		if got := split(c.dialect, c.script); got != c.want {
			t.Errorf("%s %q:\n got %q\nwant %q", c.dialect, c.script, got, c.want)
		}
	}
}

func TestRedactedStatementsHaveNoValues(t *testing.T) {
	for text, want := range map[string]string{
		"  SELECT a1,\n\t\"b c\" FROM t -- secret\nWHERE p = 'it''s' ": `SELECT a1, ? FROM t WHERE p = ?`,
		`UPDATE "t" SET p = "secret" WHERE "t"."a" IN ("secr`:          `UPDATE "t" SET p = ? WHERE "t"."a" IN (?`,
		`SELECT 1 FROM "t" WHERE p IS DISTINCT FROM "secret"`:          `SELECT ? FROM "t" WHERE p IS DISTINCT FROM ?`,
		"VALUES(12, -1.5e+10, .5, 0xFF, 1_000, x'00ff', NULL)":         "VALUES(?, -?, ?, ?, ?, ?, NULL)",
		"SELECT ?1, :a, $b, t.c/*secret*/FROM t":                       "SELECT ?1, :a, $b, t.c FROM t",
		"SELECT 'cut off in a secr":                                    "SELECT ?",
		"SELECT gr\xc3":                                                "SELECT gr\uFFFD",
	} {
		if got := Redact(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func FuzzSplitter(f *testing.F) {
	f.Add("a 'b;\n'; /* c */ create trigger begin d; end; $$ e")
	f.Fuzz(func(t *testing.T, script string) {
		Redact(script)
		EffectOf(script)
		for _, dialect := range []string{"", postgres, mysql} {
			s := Splitter{Dialect: dialect}
			for line := range strings.SplitSeq(script, "\n") {
				for _, one := range s.Add(line) {
					if !strings.Contains(script, one.Text) || !strings.HasSuffix(one.Text, ";") {
						t.Errorf("%s: %q is not a statement of the script", dialect, one.Text)
					}
				}
			}
		}
	})
}

func FuzzParseLimited(f *testing.F) {
	f.Add(`WITH a AS (SELECT ?) UPDATE OR FAIL main."t" SET a = :a WHERE b RETURNING ?3 ORDER BY c LIMIT $1; rest`)
	f.Add("DELETE LIMIT")
	f.Fuzz(func(t *testing.T, text string) {
		if l, ok := ParseLimited(text); ok && (l.Size > len(text) || !strings.Contains(strings.ToUpper(l.Rewrite("id")), "LIMIT")) {
			t.Errorf("%q has become %q, with the size %d", text, l.Rewrite("id"), l.Size)
		}
	})
}

func TestEffectNamesTheTableWhoseRowsChange(t *testing.T) {
	for want, texts := range map[Effect][]string{
		{Table: "t"}: {
			`delete from main."T"`, "DROP TABLE IF EXISTS [t];", "UPDATE OR IGNORE t SET a = 1", "INSERT OR REPLACE INTO t VALUES (1)",
			"WITH a(x) AS (SELECT 1) UPDATE t SET a = 1", "INSERT INTO t(a) VALUES (1) ON CONFLICT DO UPDATE SET a = 2",
			"ALTER TABLE `t` DROP a",
		},
		{Table: "t", NewName: "u"}: {"ALTER TABLE t RENAME TO u"},
		{}: {
			"INSERT INTO t SELECT 'update'", "ALTER TABLE t ADD a REFERENCES u ON UPDATE CASCADE", "DROP INDEX t", "UPDATE OR", "",
			"CREATE TRIGGER a AFTER INSERT ON t BEGIN DELETE FROM t; END", "WITH a AS (SELECT 1) SELECT replace(1, 2, 3)",
		},
	} {
		for _, text := range texts {
			if got := EffectOf(text); got != want {
				t.Errorf("%s: %+v, want %+v", text, got, want)
			}
		}
	}
}

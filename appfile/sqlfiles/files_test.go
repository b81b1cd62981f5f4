package sqlfiles

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/capability"
)

// read returns the migrations among files, which are given as "NAME=CONTENT".
func read(t *testing.T, files ...string) ([]File, appfile.Problems) {
	t.Helper()
	set, problems := readAs(t, Directory{Place: appfile.Place{File: "app", Line: 2, Column: 13}}, files...)
	return set.Files, problems
}

func readAs(t *testing.T, d Directory, files ...string) (Set, appfile.Problems) {
	t.Helper()
	dir, content := t.TempDir(), fstest.MapFS{}
	for _, one := range files {
		name, text, _ := strings.Cut(one, "=")
		content[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(dir, content); err != nil {
		t.Fatal(err)
	}
	d.Path = dir
	return Read(d)
}

func TestEachToolChoosesAndOrdersItsFiles(t *testing.T) {
	const journal = `meta/_journal.json={"entries":[{"tag":"1_z","when":7},{"tag":"1_a","when":8}]}`
	for _, c := range []struct {
		in                 Directory
		files, runs, noted string
	}{
		{files: "10_c.sql 9_b.SQL 0001_a.sql ._0001_a.sql README.md embed.go", runs: "0001_a.sql 9_b.SQL 10_c.sql"},
		{files: "1_a.sql 20260101_d/migration.sql old/2.sql", runs: "1_a.sql 20260101_d/migration.sql", noted: "old/2.sql"},
		{files: "1_a.up.sql 0_b.up.sql 1_a.down.sql seed.sql", runs: "0_b.up.sql 1_a.up.sql", noted: "seed.sql"},
		{files: "1_a.sql=--\u00a0+goose\u00a0Up 0_b.sql seed.sql", runs: "1_a.sql", noted: "0_b.sql, seed.sql"},
		{files: "1_a.sql=--migrate:up schema.sql", runs: "1_a.sql", noted: "schema.sql"},
		{files: "R__v.sql V1_1__b.sql V1__a.sql U1__a.sql", runs: "V1__a.sql V1_1__b.sql R__v.sql"},
		{files: "2026-01-05_a/up.sql 2026-01-05_a/down.sql reset.sql", runs: "2026-01-05_a/up.sql", noted: "reset.sql"},
		{files: "2026-01-05-120000_b/up.sql 20170105120000_a/up.sql", runs: "20170105120000_a/up.sql 2026-01-05-120000_b/up.sql"},
		{files: "1_a.sql 1_z.sql 2_b.sql " + journal, runs: "1_z.sql 1_a.sql", noted: "2_b.sql"},
		{files: "1_a_up.sql 1_a_down.sql 2-b.sql 2-b-UNDO.sql 2-b.rollback.sql", runs: "1_a_up.sql 2-b.sql"},
		{files: "1.do.a.sql 1.undo.a.sql 2_b.sql 2_down.sql rollback_2_b.sql down/2_b.sql", runs: "1.do.a.sql 2_b.sql"},
		{in: Directory{D1: true}, files: "_a.sql 10_a9.sql 10_a10.sql 9.sql " + journal, runs: "9.sql 10_a10.sql 10_a9.sql _a.sql"},
		{in: Directory{D1: true}, files: "1_a/migration.sql", runs: "1_a/migration.sql"},
		{in: Directory{Pattern: "**/{a,b}.sql"}, files: "1/2/a.sql .3/a.sql reset.sql", runs: "1/2/a.sql", noted: "reset.sql"},
	} {
		files := strings.Split(strings.NewReplacer(" ", "|", "\u00a0", " ").Replace(c.files), "|")
		set, problems := readAs(t, c.in, files...)
		var runs []string
		for _, f := range set.Files {
			runs = append(runs, f.GetName())
		}
		if _, noted, _ := strings.Cut(strings.Join(set.Notes, ""), ": "); strings.Join(runs, " ") != c.runs || noted != c.noted {
			t.Errorf("%s: %q run, with %q and %v", c.files, runs, set.Notes, problems)
		}
	}
}

func TestWhatMayBeAnUndoScriptIsDoubted(t *testing.T) {
	const drop = "DROP TABLE t;"
	for file, doubted := range map[string]bool{
		"2_t_down.sql=" + drop: true, "1_rollback_t.sql=" + drop: true, "undo_all.sql=DELETE FROM t": true,
		"2.sql=A;\n-- Rollback:\n" + drop: true, "2.sql=-- DOWN\n" + drop: true,
		"2_revert_t.sql=" + drop: false, "2_thumbs_down.sql=CREATE TABLE t (x);": false, "2_markdown.sql=" + drop: false,
		"2_t_down.sql=" + notUndo + "\n" + drop: false, "2.sql=-- Rollback: restore\n" + drop: false,
		"2.sql=A;\n-- Down\n-- " + drop: false, "2.sql=A;\n-- down votes are gone\n" + drop: false,
	} {
		all, problems := read(t, "1_a.sql", file)
		if len(all) != 2 || (all[1].Doubt != nil) != doubted {
			t.Errorf("%q: %v, %v", file, all, problems)
		}
	}
}

func TestOnlyWhatGoesUpRuns(t *testing.T) {
	for want, text := range map[string]string{
		"2:A; 4:CREATE TRIGGER t BEGIN\nB; END 7:C;": "-- +goose Up\nA;\n-- +goose StatementBegin\nCREATE TRIGGER t BEGIN\nB; END\n" +
			"-- +goose StatementEnd\nC;\n-- +goose Down\nD;",
		"6:A;":                                   "-- +goose Down\nD;\n-- +goose StatementEnd\nE;\n--  +goose up\nA;",
		"2:A;":                                   "-- Up\nA;\n-- ==== Down migration ====\nD;",
		"2:A; 3:B (\n-- down\n);":                "-- Up\nA;\nB (\n-- down\n);",
		"2:A":                                    "-- migrate:up\nA\n-- migrate:down\nD;",
		"1:A; 2:B\n--> statement-breakpoint 4:C": "A;--> statement-breakpoint\nB\n--> statement-breakpoint\nC",
		"2:A 'x;\ny';":                           "BEGIN TRANSACTION;\nA 'x;\ny';\nCOMMIT;\n-- the end",
	} {
		all, _, err := (&sections{keys: foreignKeys{now: enforced}}).split(text)
		var got []string
		for _, s := range all {
			got = append(got, fmt.Sprint(s.GetLine(), ":", s.GetText()))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}

func TestHowAFileIsSavedIsNoChange(t *testing.T) {
	all, _ := read(t, "1.sql=A;\nB;", "2.sql=\ufeff"+notUndo+"\r\nA;\r\nB;\r\n", "3.sql=A;\nC;",
		"4.sql=A;\n-- foreign keys: on\nB;")
	if all[0].GetChecksum() != all[1].GetChecksum() || all[0].GetChecksum() == all[2].GetChecksum() ||
		all[0].GetChecksum() != all[3].GetChecksum() {
		t.Errorf("got %v", all)
	}
}

func TestMistakesInMigrationsHaveAPlace(t *testing.T) {
	for file, want := range map[string]string{
		"1.sql=A;\nVACUUM;":           "1.sql:2:1: a migration is one transaction",
		"1.sql=A;\n\nROLLBACK;":       "1.sql:3:1: a migration is one transaction",
		"1.sql=A;\n'caf\xe9';":        "1.sql:2:1: this is not UTF-8",
		"1.sql=-- +goose ENVSUB ON\n": "1.sql:1:1: migrations have no variables",
		"00002_seed.go=package a":     "app:2:13: migrations: 00002_seed.go is a migration in Go",
		"meta/_journal.json={":        "app:2:13: migrations: Drizzle's journal",
	} {
		if _, problems := read(t, file); !strings.Contains(problems.Error(), want) {
			t.Errorf("%q: %v", file, problems)
		}
	}
}

func FuzzSplit(f *testing.F) {
	f.Add("-- +goose Up\nCREATE TRIGGER t BEGIN A; END;--> statement-breakpoint\n-- +goose Down\n'")
	f.Fuzz(func(t *testing.T, text string) {
		all, _, _ := new(sections).split(text)
		for _, s := range all {
			added := s.GetText() == capability.NoForeignKeys || s.GetText() == capability.CheckForeignKeys
			if s.GetLine() < 1 && !added || int(s.GetLine()) > 1+strings.Count(text, "\n") {
				t.Errorf("%q is in line %d", s.GetText(), s.GetLine())
			}
		}
	})
}

func TestOnlyTheAdvisedLineAboutForeignKeysIsNoEdit(t *testing.T) {
	all, _ := read(t, "1.sql=A;\n\nB;", "2.sql=A;\r\n-- foreign keys: on\r\n\r\nB;", "3.sql=A;\n-- Foreign keys: ON\n\nB;")
	if all[0].GetChecksum() != all[1].GetChecksum() || all[0].GetChecksum() == all[2].GetChecksum() {
		t.Errorf("got %v", all)
	}
}

func TestMigrationsOfD1KeepTheirForeignKeys(t *testing.T) {
	set, _ := readAs(t, Directory{D1: true}, "1_a.sql=DELETE FROM plans;")
	if got := set.Files[0].Statements; len(got) != 2 || got[0].GetText() != capability.LenientSyntax {
		t.Errorf("got %v", got)
	}
}

package migrate

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

// brokenReferences counts the rows whose parent is missing, by their table and the parent's.
func brokenReferences(run Run) (map[string]int, error) {
	rows, err := run.rows(`SELECT "table" || ' would refer to missing rows of ' || parent, count(*)
		FROM pragma_foreign_key_check GROUP BY 1`)
	if err != nil {
		return nil, err
	}
	counts := map[string]int{}
	for _, row := range rows {
		counts[row[0]], _ = strconv.Atoi(row[1]) // it is a count
	}
	return counts, nil
}

// The advice for a migration that has broken references.
const (
	copyAllRows = "a migration that drops or rebuilds a table doesn't cascade, so copy all rows, " +
		"or delete those that refer to the missing ones"
	chooseKeys = "add the line `-- foreign keys: on` to enforce them and run their ON DELETE and ON UPDATE actions, " +
		"or `-- foreign keys: off` to keep such rows"
)

// uncheckedKeys returns the failure of a migration whose foreign keys SQLite refuses to check.
func uncheckedKeys(refusal error) error {
	return &Failure{Message: "can't check the foreign keys: " + capability.FromError(refusal).Message +
		"; correct that, or add the line `-- foreign keys: on` or `-- foreign keys: off`"}
}

// checkReferences returns a [Failure] if the migration has broken references.
func checkReferences(run Run, before map[string]int, advice string) error {
	now, err := brokenReferences(run)
	if isRefusal(err) && advice == chooseKeys { // the migration has created an invalid foreign key
		return uncheckedKeys(err)
	}
	for what, count := range now {
		if count > before[what] {
			return &Failure{Message: fmt.Sprintf("%d rows of %s; %s", count-before[what], what, advice)}
		}
	}
	return err
}

// listTriggers selects the name and the table of each trigger.
const listTriggers = "SELECT name, tbl_name FROM sqlite_schema WHERE type = 'trigger'"

// lostTriggers returns a note for each trigger that has gone with a table that exists again.
func (s script) lostTriggers(run Run, before [][]string) (notes []string, err error) {
	if len(before) == 0 {
		return nil, nil
	}
	now, err := run.column("SELECT type || ' ' || lower(name) FROM sqlite_schema")
	for _, old := range before {
		name := strings.ToLower(old[0])
		dropped := slices.Contains(s.shapes, "drop trigger "+name) || slices.Contains(s.shapes, "drop trigger if exists "+name)
		if !dropped && !slices.Contains(now, "trigger "+name) && slices.Contains(now, "table "+strings.ToLower(old[1])) {
			notes = append(notes, strings.ToValidUTF8(fmt.Sprintf(
				"rebuilding the table %s has dropped its trigger %s; if you need it, create it in a new migration", old[1], old[0]), "?"))
		}
	}
	return notes, err
}

// replaceTable runs a statement that gives a table the name of a dropped one. SQLite refuses that
// while views or triggers use the name, so these are dropped meanwhile, and created again.
func replaceTable(run Run, rename, from, to string) error {
	if err := run.do(rename); !isRefusal(err) || !strings.Contains(err.Error(), "error in ") {
		return err
	}
	users, err := run.rows(`SELECT type, name, sql FROM sqlite_schema
		WHERE type IN ('view', 'trigger') AND lower(tbl_name) != ? ORDER BY type DESC, rowid`, from)
	if err != nil {
		return err
	}
	var drop, create []string
	for _, u := range users {
		drop, create = append(drop, "DROP "+u[0]+" IF EXISTS "+sqltext.Identifier(u[1])), append(create, u[2])
	}
	// Renaming once more has SQLite check that they fit the new table.
	back := "ALTER TABLE " + sqltext.Identifier(to) + " RENAME TO " + sqltext.Identifier(from)
	return run.do(slices.Concat(drop, []string{rename}, create,
		[]string{"SAVEPOINT fit", back, "ROLLBACK TO fit", "RELEASE fit"})...)
}

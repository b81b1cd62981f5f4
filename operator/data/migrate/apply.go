package migrate

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Apply runs a migration and records it, unless it is recorded already. If it returns an error, the
// caller must close the connection, which rolls the transaction back.
//
// SQLite changes most things of a table by copying it, and dropping the old one. That would delete
// the rows that refer to it. So such a migration runs without foreign keys, and is checked at its
// end. Other migrations begin with foreign keys, and obey their pragmas.
func Apply(run Run, req *pb.ApplyMigrationRequest) (notes []string, err error) {
	m, script := req.GetMigration(), newScript(req.GetStatements())
	var broken map[string]int // references that were broken before
	var triggers [][]string
	advice := chooseKeys
	if script.drops {
		if err := run.do(capability.NoForeignKeys); err != nil {
			return nil, err
		}
		if triggers, err = run.rows(listTriggers); err != nil {
			return nil, err
		}
		advice = copyAllRows
	}
	if script.drops || slices.ContainsFunc(script.statements, isCheck) {
		broken, err = brokenReferences(run)
		switch {
		case isRefusal(err) && !script.drops:
			return nil, uncheckedKeys(err)
		case err != nil && !isRefusal(err): // a rebuild may repair an invalid schema
			return nil, err
		}
	}
	if err := begin(run); err != nil {
		return nil, asFailure(err, 0)
	}
	switch sums, err := run.column("SELECT checksum FROM "+table+" WHERE name = ?", m.GetName()); {
	case err != nil:
		return nil, asFailure(err, 0)
	case len(sums) > 0 && sums[0] != m.GetChecksum():
		return nil, changed(m)
	case len(sums) > 0:
		return nil, run.do("ROLLBACK")
	}
	if err = record(run, m, req.GetDeployBegan()); err == nil && !req.GetAdopt() {
		if err = script.run(run); err == nil {
			err = recordInTools(run, m)
		}
	}
	if err == nil && broken != nil {
		err = checkReferences(run, broken, advice)
	}
	if err == nil {
		notes, err = script.lostTriggers(run, triggers)
	}
	if err == nil {
		err = run.do("COMMIT")
	}
	return notes, asFailure(err, 0)
}

// isRefusal reports whether the database has refused a statement, and would do so again.
func isRefusal(err error) bool {
	e, ok := errors.AsType[*capability.Error](err)
	return ok && (e.Status == capability.InvalidRequest || e.Status == capability.Exhausted ||
		e.Status == capability.PermissionDenied)
}

func asFailure(err error, line uint32) error {
	if isRefusal(err) {
		return &Failure{Message: capability.FromError(err).Message, Line: line}
	}
	return err
}

// script is the statements of a migration.
type script struct {
	statements []*pb.MigrationStatement
	shapes     []string // the same in lower case, without comments, values and quotes
	drops      bool     // it has DROP TABLE
	rebuilds   bool     // it drops a table, or its author has turned foreign keys off
}

var (
	unquote     = strings.NewReplacer(`"`, "", "`", "", "[", "", "]", "", "main.", "", ";", "")
	foreignKeys = regexp.MustCompile(`^pragma foreign_keys ?[=(]`)
	renames     = regexp.MustCompile(`^alter table (.+) rename to (.+?) ?$`)
)

func newScript(statements []*pb.MigrationStatement) (s script) {
	for _, one := range statements {
		shape := ""
		if word, _ := capability.Keyword(one.GetText()); slices.Contains([]string{"ALTER", "CREATE", "DROP", "PRAGMA"}, word) {
			shape = strings.Replace(unquote.Replace(strings.ToLower(sqltext.Shape(one.GetText()))), " if not exists ", " ", 1)
		}
		s.shapes = append(s.shapes, shape)
		s.drops = s.drops || strings.HasPrefix(shape, "drop table ")
		s.rebuilds = s.rebuilds || s.drops ||
			one.GetLine() > 0 && foreignKeys.MatchString(shape) && !strings.HasSuffix(strings.Trim(shape, " )"), "on")
	}
	s.statements = statements
	return s
}

func isCheck(s *pb.MigrationStatement) bool {
	return s.GetLine() == 0 && s.GetText() == capability.CheckForeignKeys
}

// setsAside reports whether a statement renames a table that the script then creates anew.
func (s script) setsAside(n int) bool {
	m := renames.FindStringSubmatch(s.shapes[n])
	return m != nil && s.rebuilds && slices.ContainsFunc(s.shapes[n:], func(shape string) bool {
		rest, ok := strings.CutPrefix(shape, "create table "+m[1])
		return ok && strings.IndexAny(rest, " (") == 0
	})
}

func (s script) run(run Run) error {
	for n, one := range s.statements {
		var err error
		switch renamed := renames.FindStringSubmatch(s.shapes[n]); {
		case capability.EndsTransaction(one.GetText()):
			return &Failure{Message: "a migration is one transaction, so it can't end it", Line: one.GetLine()}
		case isCheck(one), s.drops && foreignKeys.MatchString(s.shapes[n]):
			continue
		case s.setsAside(n): // references must keep naming the table, and not follow it to its new name
			err = run.do("PRAGMA legacy_alter_table = ON", one.GetText(), "PRAGMA legacy_alter_table = OFF")
		case renamed != nil && s.rebuilds:
			err = replaceTable(run, one.GetText(), renamed[1], renamed[2])
		default:
			err = run.do(one.GetText())
		}
		if err != nil {
			return asFailure(err, one.GetLine())
		}
	}
	return nil
}

//go:build !wasip1

package wasmatrixtest

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/sqlfiles"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/operator/data/migrate"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// migrate applies the migrations in a directory, as wasmatrix deploy does.
func (e *Env) migrate(dir string) error {
	id, err := e.providers.forMigrations()
	if err != nil {
		return err
	}
	set, problems := sqlfiles.Read(sqlfiles.Directory{Path: dir})
	switch {
	case len(problems) == 0:
	case problems[0].Place == appfile.Place{}: // of the directory
		return fmt.Errorf("%s; go test runs in the directory of the test's package", problems[0].Message)
	default:
		return problems
	}
	c := capability.Connection{CapabilityID: ofTester + id} // the driver's numbers begin with 1
	run := func(s capability.Statement) (capability.Result, error) { return e.host.tester.Run(e.t.Context(), c, s) }
	for _, f := range set.Files {
		if f.Doubt != nil {
			return f.Doubt
		}
		_, err := migrate.Apply(run, &pb.ApplyMigrationRequest{Migration: f.Migration, Statements: f.Statements})
		e.host.tester.Disconnect(c.Number)
		if err != nil {
			place := filepath.Join(dir, f.GetName())
			if failed, ok := errors.AsType[*migrate.Failure](err); ok && failed.Line > 0 {
				place += fmt.Sprint(":", failed.Line)
			}
			return fmt.Errorf("migration %s: %w", place, err)
		}
	}
	return nil
}

// forMigrations returns the id of the provider sql, or else of the only one of that type.
func (all providers) forMigrations() (string, error) {
	var ids []string
	for id, p := range all {
		if p.providerType == capability.TypeSQL {
			ids = append(ids, id)
		}
	}
	switch {
	case all["sql"].providerType == capability.TypeSQL:
		return "sql", nil
	case len(ids) == 1:
		return ids[0], nil
	}
	return "", errors.New(`migrations need a database; add "sql=sql:read,sql:write" to Config.Grants`)
}

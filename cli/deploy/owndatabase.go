package deploy

import (
	"context"
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/operator/volumes"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// One SQLite file of an app's processes is the app's own database, which migrations and other
// components use. The setting database names that file.

// databaseFileOf returns the value of that setting, or "".
func databaseFileOf(components []*pb.Component) string {
	for _, s := range fact.SpecsOf(components) {
		if file := s.GetDatabaseFile(); file != "" {
			return file
		}
	}
	return ""
}

// unnamedDatabase warns if a process shares the app's database, and no setting names its file.
func (r *Resolved) unnamedDatabase() []caution {
	specs := fact.SpecsOf(r.Components)
	migrated := slices.ContainsFunc(r.migrations, func(d databaseFiles) bool { return d.database == r.source.App })
	shared := migrated || slices.ContainsFunc(specs, fact.WritesDatabaseByName)
	n := slices.IndexFunc(r.Components, func(c *pb.Component) bool {
		return hasReplicatedFiles(c.GetSpec()) && slices.Contains(permissionsOf([]*pb.Component{c}), "sql:write")
	})
	if n < 0 || !shared || databaseFileOf(r.Components) != "" {
		return nil
	}
	return []caution{{fmt.Sprintf("%s shares the first SQLite file that it opens with migrations or other components. "+
		"If it recreates that file, it may get a separate database; name the shared file with `database: PATH`",
		r.Components[n].GetName()), noted}}
}

// takenDatabase stops a new value of the setting if another file is the app's database already.
// Migrations would go on changing that other file.
func (r *Resolved) takenDatabase(ctx context.Context, c *client.Client) ([]caution, error) {
	file := databaseFileOf(r.Components)
	if file == "" || file == databaseFileOf(r.deployed().GetComponents()) {
		return nil, nil
	}
	conn, err := c.Conn()
	if err != nil {
		return nil, err
	}
	own, err := volumes.OwnFile(ctx, volumes.Cluster{Conn: conn, Timeout: c.Timeout, Remark: c.IO.Remark}, r.source.App)
	if err != nil || own == "" || own == file {
		return nil, err
	}
	return []caution{{fmt.Sprintf("`database: %s` has no effect, because %s is the database %s already, so migrations and other "+
		"components would use that file; name it instead, or move the rows into it", file, own, r.source.App), required}}, nil
}

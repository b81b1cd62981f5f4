package deploy

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/appfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestDeployWarnsOfASharedDatabaseWithoutANamedFile(t *testing.T) {
	writes := []*pb.Grant{{CapabilityId: "sql", Permissions: []string{"sql:write"}}}
	process, pool := &pb.InstanceSpec{Process: true, Grants: writes}, &pb.InstanceSpec{Grants: writes}
	for name, c := range map[string]struct {
		first, second *pb.InstanceSpec
		migrated      string
		want          int
	}{
		"migrations":       {process, process, "shop", 1},
		"a pool":           {pool, process, "", 1},
		"a worker":         {process, &pb.InstanceSpec{Queue: "mail"}, "", 1},
		"only processes":   {process, process, "", 0},
		"only pools":       {pool, pool, "shop", 0},
		"another database": {process, process, "shop.logs", 0},
		"no grant":         {pool, &pb.InstanceSpec{Process: true}, "shop", 0},
		"a named file":     {process, &pb.InstanceSpec{Process: true, DatabaseFile: "/data/app.db"}, "shop", 0},
	} {
		r := Resolved{
			source: &Source{File: &appfile.File{App: "shop"}}, migrations: []databaseFiles{{database: c.migrated}},
			Components: []*pb.Component{{Spec: c.first}, {Spec: c.second}},
		}
		if got := r.unnamedDatabase(); len(got) != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

package deploy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// inspect adds to the settings of a component what only its module tells.
func (r *Resolved) inspect(ctx context.Context, c *client.Client, one appComponent) error {
	spec := one.request.Spec
	what, err := upload.Inspect(ctx, c, spec, spec, slices.Collect(maps.Values(r.modules)))
	if upload.WantsProcess(spec, what) && one.Text("process") == "" {
		c.IO.Remark("%s can listen on a port, but runs once for each request, as a CGI program. If it is a server, add "+
			"`process: true`; `process: false` ends this note", one.Name)
	}
	if spec.GetWasiProcess() && !slices.ContainsFunc(what.Imports, isSQLInterface) {
		r.withOwnSQLite = append(r.withOwnSQLite, one.message())
	}
	return err
}

func isSQLInterface(name string) bool {
	return strings.HasPrefix(name, "spin:sqlite/") || strings.HasPrefix(name, "fermyon:spin/sqlite")
}

// settingsWithoutEffect names the settings for replicated databases that a process can't use,
// because it brings its own SQLite.
func (r *Resolved) settingsWithoutEffect() (all []caution) {
	for _, c := range r.withOwnSQLite {
		note := func(severity level, setting, advice string) {
			all = append(all, caution{fmt.Sprintf("%s doesn't apply to %s: a WASI server brings its own SQLite, "+
				"whose databases are plain files in its volume; %s", setting, c.GetName(), advice), severity})
		}
		if len(r.migrations) > 0 && fact.Lasts(c.GetSpec()) {
			note(r.levelOfMigrations(), "`migrations`", "to migrate those, let the program do it at its start or in a release step")
		}
		if c.GetSpec().GetEarlyCommits() {
			note(noted, "`early-commits`", "`PRAGMA synchronous=OFF` has the same effect there, because responses wait for commits")
		}
		if c.GetSpec().GetDatabaseFile() != "" && !slices.ContainsFunc(fact.SpecsOf(r.Components), hasReplicatedFiles) {
			note(noted, "`database`", "remove the setting")
		}
	}
	return all
}

// levelOfMigrations returns required if no component would see what the migrations do. Their author
// then expects them to change the database of a WASI server.
func (r *Resolved) levelOfMigrations() level {
	for _, c := range r.Components {
		own := slices.ContainsFunc(r.withOwnSQLite, func(other *pb.Component) bool { return other.GetName() == c.GetName() })
		if !own && slices.ContainsFunc(c.GetSpec().GetGrants(), func(g *pb.Grant) bool { return isOfType(g, capability.TypeSQL) }) {
			return noted
		}
	}
	return required
}

func hasReplicatedFiles(s *pb.InstanceSpec) bool { return s.GetProcess() && !s.GetWasiProcess() }

package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/sqlfiles"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/migrations"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// databaseFiles are the migrations of one database.
type databaseFiles struct {
	sqlfiles.Set

	database string
}

// readMigrations reads the migrations of all databases. Only Workers apps can have several.
func (r *Resolved) readMigrations(c *client.Client) (problems appfile.Problems) {
	read := func(database string, dir sqlfiles.Directory) {
		set, wrong := sqlfiles.Read(dir)
		for _, note := range set.Notes {
			c.IO.Remark("%s", note)
		}
		if problems = append(problems, wrong...); len(set.Files) > 0 {
			r.migrations = append(r.migrations, databaseFiles{set, database})
		}
	}
	a := r.source
	if dir := a.Migrations; dir.Words != nil {
		read(a.App, sqlfiles.Directory{Path: a.Local(dir.Words[0]), Place: dir.Place})
	}
	for _, d := range a.migrationDirs() {
		read(d.Name, sqlfiles.Directory{Path: d.Dir, Place: d.Place, D1: true, Pattern: d.Pattern, Table: d.Table})
	}
	return problems
}

// planMigrations returns the work for each database.
func (r *Resolved) planMigrations(ctx context.Context, c *client.Client) (all []*migrations.Work, err error) {
	providers := r.providersOf(capability.TypeSQL)
	if len(providers) == 0 || slices.Contains(providers, capability.TypeSQL) {
		providers = []string{capability.TypeSQL}
	}
	if len(providers) > 1 && len(r.migrations) > 0 {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", appfile.Problems{{
			Place: r.source.Migrations.Place,
			Message: fmt.Sprintf("migrations: the app has databases in %s, so it is unclear which one they are for; "+
				"run them in a component with release-step: true", strings.Join(providers, " and ")),
		}})
	}
	baselines, err := r.baselines(c)
	if err != nil {
		return nil, err
	}
	for _, d := range r.migrations {
		work, err := r.planDatabase(ctx, c, providers[0], d)
		if err != nil {
			return nil, err
		}
		work.Baseline(baselines[d.database])
		for _, f := range work.Pending {
			if f.Doubt != nil {
				return nil, rpc.Errorf(rpc.InvalidRequest, "%w", f.Doubt)
			}
		}
		all = append(all, work)
	}
	return all, nil
}

// baselines returns the names of the migrations that --baseline gives, by database.
func (r *Resolved) baselines(c *client.Client) (map[string]string, error) {
	all := map[string]string{}
	for _, given := range c.StringSlice("baseline") {
		found := 0
		for _, d := range r.migrations {
			if name := d.Find(given); name != "" {
				all[d.database], found = name, found+1
			}
		}
		if found != 1 {
			return nil, usage.Errorf(c.Context, "--baseline %s: %d databases have such a migration; give the path of its file",
				given, found)
		}
	}
	return all, nil
}

func (r *Resolved) planDatabase(
	ctx context.Context, c *client.Client, provider string, d databaseFiles,
) (*migrations.Work, error) {
	work, refusal := migrations.Plan(ctx, c, provider, d.database, d.Set)
	if refusal == nil || rpc.CodeOf(refusal) != rpc.InvalidRequest {
		return work, refusal
	}
	if r.source.preview != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w; to begin with a new copy of the data, run `wasmatrix app rm %s` first", refusal,
			r.source.App)
	}
	switch rewound, err := r.source.Drafts.Rewind(ctx, c, provider, d.database, d.Set); {
	case err != nil:
		return nil, err
	case !rewound:
		return nil, refusal
	}
	return migrations.Plan(ctx, c, provider, d.database, d.Set)
}

// migrate applies the migrations that the app's databases lack. It changes nothing for a release
// that the cluster would refuse. retried is the time before that, if it continues a failed deploy.
func (r *Resolved) migrate(
	ctx context.Context, c *client.Client, all []*migrations.Work,
) (ran []string, retried *timestamppb.Timestamp, err error) {
	due := slices.ContainsFunc(all, func(w *migrations.Work) bool { return !w.IsEmpty() })
	if due {
		if err := r.checkFit(ctx, c); err != nil {
			return nil, nil, err
		}
	}
	for _, w := range all {
		if err := r.prepare(ctx, c, w); err != nil {
			return nil, nil, fmt.Errorf("prepare database %s for migrations: %w", w.Database, err)
		}
	}
	continues := slices.ContainsFunc(all, func(w *migrations.Work) bool { return w.Began != nil })
	if !due && !continues {
		return nil, nil, nil
	}
	now, err := all[0].Now(ctx, c)
	if continues {
		retried = now
	}
	for _, w := range all {
		if err == nil && due {
			var more []string
			more, err = w.Apply(ctx, c, now, r.source.Drafts)
			ran = append(ran, more...)
		}
	}
	return ran, retried, err
}

// retryTime is how long after its first migration a deploy can be tried again as the same deploy.
const retryTime = 15 * time.Minute

// prepare ends the last deploy of a database, unless this one is another try of it. The undo of a
// release must not discard the days since a failed deploy.
func (r *Resolved) prepare(ctx context.Context, c *client.Client, w *migrations.Work) error {
	if w.Began == nil && len(w.Pending) == 0 {
		return nil
	}
	if w.Began != nil {
		if again, err := r.triesAgain(ctx, c, w); again || err != nil {
			return err
		}
	}
	w.Began = nil
	return w.Settle(ctx, c)
}

// triesAgain reports whether this deploy continues the unsettled one of a database.
func (r *Resolved) triesAgain(ctx context.Context, c *client.Client, w *migrations.Work) (bool, error) {
	apps, err := client.Ask(ctx, c, c.Apps.ListApps, &pb.ListAppsRequest{Name: r.source.App})
	if err != nil {
		return false, err
	}
	databases, err := client.Ask(ctx, c, c.Data.ListDatabases, &pb.ListDatabasesRequest{Name: w.Database})
	if err != nil {
		return false, err
	}
	began, deployedSince := w.Began.AsTime(), false
	for _, app := range apps.GetApps() {
		for _, old := range app.GetReleases() {
			switch {
			case old.GetState() != pb.UpdateState_UPDATE_STATE_SUCCEEDED:
			case proto.Equal(old.GetMigratedAfter(), w.Began): // the cluster finishes the release of a command that has died
				return false, nil
			case old.GetCause() == 0 && old.GetStartedAt().AsTime().After(began):
				deployedSince = true
			}
		}
	}
	forgotten := slices.ContainsFunc(databases.GetDatabases(), func(d *pb.Database) bool {
		return d.GetProviderId() == w.Provider && d.GetName() == w.Database && d.GetHistorySince().AsTime().After(began)
	})
	age := databases.GetNow().AsTime().Sub(began)
	const kept = "a failed deploy ran migrations %s ago, which the undo of this one keeps"
	switch {
	case age < retryTime && !deployedSince && !forgotten:
		return true, nil
	case r.source.preview != nil, r.source.isDev():
	case forgotten:
		c.IO.Remark(kept, output.Lasted(age))
	default:
		c.IO.Remark(kept+"; to discard them, and all writes since: %s", output.Lasted(age),
			database.RestoreCommand(w.Provider, w.Database, began))
	}
	return false, nil
}

// undoOf returns a time before all migrations of a deploy, and the commands that undo them.
func undoOf(all []*migrations.Work) (before *timestamppb.Timestamp, commands []string) {
	for _, w := range all {
		if w.Began == nil {
			continue
		}
		commands = append(commands, database.RestoreCommand(w.Provider, w.Database, w.Began.AsTime()))
		if before == nil || w.Began.AsTime().Before(before.AsTime()) {
			before = w.Began
		}
	}
	return before, commands
}

// settleMigrations records that a deploy has succeeded. The app runs, so a failure is only a note.
func settleMigrations(ctx context.Context, c *client.Client, all []*migrations.Work) {
	for _, w := range all {
		if w.Began == nil {
			continue
		}
		if err := w.Settle(ctx, c); err != nil {
			c.IO.Remark("database %s may count the next deploy as a part of this one: %s", w.Database, err)
		}
	}
}

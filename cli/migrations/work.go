package migrations

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/appfile/sqlfiles"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Work is what a database lacks.
type Work struct {
	Provider, Database string
	// Pending are the migrations that have not run. Files without statements wait for their content.
	Pending []sqlfiles.File
	// Began is a time before the first migration of this deploy, which may have had earlier tries.
	// It is nil until there is one.
	Began *timestamppb.Timestamp

	adopted    []sqlfiles.File // those that have run elsewhere
	unrecorded []string        // tables with rows, if the database has no record of migrations
}

// Plan asks the cluster which migrations a database lacks. It returns an error if one has changed
// since it ran.
func Plan(ctx context.Context, c *client.Client, provider, database string, set sqlfiles.Set) (*Work, error) {
	req := &pb.PlanMigrationsRequest{ProviderId: provider, Database: database, Skipped: set.Skipped}
	for _, f := range set.Files {
		req.Migrations = append(req.Migrations, f.Migration)
	}
	eachChange(set.Files, func(table, _ string) {
		if !slices.Contains(req.GetChangedTables(), table) {
			req.ChangedTables = append(req.ChangedTables, table)
		}
	})
	resp, err := client.Ask(ctx, c, c.Data.PlanMigrations, req)
	if err != nil {
		return nil, err
	}
	w := &Work{Provider: provider, Database: database, Began: resp.GetDeployBegan(), unrecorded: resp.GetUnrecordedTables()}
	for _, f := range set.Files {
		if slices.Contains(resp.GetAdopted(), f.GetName()) {
			w.adopted = append(w.adopted, f)
		} else if slices.Contains(resp.GetPending(), f.GetName()) && len(f.Statements) > 0 {
			w.Pending = append(w.Pending, f)
		}
	}
	if ran := resp.GetSkippedButRecorded(); len(ran) > 0 {
		c.IO.Remark("these files are skipped, but an earlier deploy has recorded them as migrations of %s; check that they "+
			"did no harm, and move them out of the directory: %s", database, output.Shorten(strings.Join(ran, ", "), 300))
	}
	return w, nil
}

// eachChange calls found for each statement that deletes or changes rows, with its place, and the
// name that its table has before all files.
func eachChange(files []sqlfiles.File, found func(table, place string)) {
	formerly := map[string]string{}
	for _, f := range files {
		for _, s := range f.Statements {
			switch e := sqltext.EffectOf(s.GetText()); {
			case e.NewName != "":
				formerly[e.NewName] = cmp.Or(formerly[e.Table], e.Table)
			case e.Table != "":
				found(cmp.Or(formerly[e.Table], e.Table), fmt.Sprint(f.Path, ":", s.GetLine()))
			}
		}
	}
}

// Baseline has the pending migrations up to one with a name recorded, and not run.
func (w *Work) Baseline(name string) {
	if n := slices.IndexFunc(w.Pending, func(f sqlfiles.File) bool { return f.GetName() == name }); n >= 0 {
		w.adopted, w.Pending, w.unrecorded = append(w.adopted, w.Pending[:n+1]...), w.Pending[n+1:], nil
	}
}

// Risk describes the first statement that may change rows of a database without a record of
// migrations. It returns "" if there is none.
func (w *Work) Risk() (text string) {
	eachChange(w.Pending, func(table, place string) {
		if text == "" && slices.Contains(w.unrecorded, table) {
			text = fmt.Sprintf("database %s has no record of migrations, so all of them would run, and %s deletes or changes "+
				"rows of %s", w.Database, place, table)
		}
	})
	return text
}

// IsEmpty reports whether there is nothing to run or record.
func (w *Work) IsEmpty() bool { return len(w.Pending)+len(w.adopted) == 0 }

// Settle records that no deploy of the database is unfinished. It creates a missing database, so
// that its history reaches back before the first migration.
func (w *Work) Settle(ctx context.Context, c *client.Client) error {
	return c.Persist(ctx, func(ctx context.Context) error {
		_, err := c.Data.SettleMigrations(ctx, &pb.SettleMigrationsRequest{ProviderId: w.Provider, Database: w.Database})
		return err
	})
}

// Now returns the time by the clock of the database's history, or nil if there is no history.
func (w *Work) Now(ctx context.Context, c *client.Client) (*timestamppb.Timestamp, error) {
	resp, err := client.Ask(ctx, c, c.Data.ListDatabases, &pb.ListDatabasesRequest{Name: w.Database})
	return resp.GetNow(), err
}

// Apply records the adopted migrations, and then runs the pending ones until one fails. It returns
// the names of those that have run. now is a time before the call. drafts may be nil.
func (w *Work) Apply(ctx context.Context, c *client.Client, now *timestamppb.Timestamp, drafts Drafts) (ran []string, err error) {
	if len(w.adopted) > 0 {
		c.IO.Remark("another tool has run %d of the migrations, so they don't run again", len(w.adopted))
	}
	began := cmp.Or(w.Began, now)
	for f, req := range w.Requests {
		if req.GetAdopt() {
			if err := send(ctx, c, f, req); err != nil {
				return nil, err
			}
			continue
		}
		if !c.IO.JSON {
			fmt.Fprintln(c.IO.Out, "> migration", output.Clean(f.GetName()))
		}
		req.DeployBegan = began
		if err := send(ctx, c, f, req); err != nil {
			return ran, err
		}
		if ran, w.Began = append(ran, f.GetName()), began; drafts != nil {
			drafts[w.Database] = append(drafts[w.Database], draft{f.Migration, now})
		}
	}
	return ran, nil
}

// Requests yields the files that [Work.Apply] would record or run, each with its request.
func (w *Work) Requests(yield func(sqlfiles.File, *pb.ApplyMigrationRequest) bool) {
	for n, f := range slices.Concat(w.adopted, w.Pending) {
		req := &pb.ApplyMigrationRequest{ProviderId: w.Provider, Database: w.Database, Migration: f.Migration}
		if req.Adopt = n < len(w.adopted); !req.GetAdopt() {
			req.Statements = f.Statements
		}
		if !yield(f, req) {
			return
		}
	}
}

// Place returns the path of a file, with a line unless that is 0.
func Place(f sqlfiles.File, line uint32) string {
	if line == 0 {
		return f.Path
	}
	return fmt.Sprint(f.Path, ":", line)
}

// send makes the call for one file. A migration has no time limit.
func send(ctx context.Context, c *client.Client, f sqlfiles.File, req *pb.ApplyMigrationRequest) error {
	var resp *pb.ApplyMigrationResponse
	err := c.Persist(ctx, func(ctx context.Context) (err error) {
		resp, err = c.Data.ApplyMigration(ctx, req)
		return err
	})
	place := Place(f, resp.GetLine())
	switch {
	case err != nil:
		e := rpc.FromError(err)
		return rpc.Errorf(e.Code, "migration %s: %s; nothing was replaced: deploy again, which runs no migration twice", place,
			e.Message)
	case resp.GetError() != "":
		return rpc.Errorf(rpc.InvalidRequest, "migration %s failed and was rolled back, and nothing was replaced: %s",
			place, output.Shorten(resp.GetError(), 1000)).With("migration", f.GetName())
	}
	for _, note := range resp.GetNotes() {
		c.IO.Remark("%s: %s", f.Path, note)
	}
	return nil
}

package migrations

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/appfile/sqlfiles"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Drafts holds the migrations that one `dev` has run, in order, by database. Their author may
// still be writing them.
type Drafts map[string][]draft

type draft struct {
	*pb.Migration

	before *timestamppb.Timestamp // the start of the reload that ran it
}

// Rewind returns a database to the time before the first draft that has changed or is gone. It
// reports whether there is one.
func (all Drafts) Rewind(ctx context.Context, c *client.Client, provider, name string, set sqlfiles.Set) (bool, error) {
	n := slices.IndexFunc(all[name], func(d draft) bool {
		return !slices.ContainsFunc(set.Files, func(f sqlfiles.File) bool {
			return f.GetName() == d.GetName() && f.GetChecksum() == d.GetChecksum()
		})
	})
	if n < 0 {
		return false, nil
	}
	changed := all[name][n]
	req := &pb.RestoreDatabaseRequest{
		ProviderId: provider, Database: name, Target: name, At: changed.before, Replace: true, CallId: database.NewCallID(),
		RunJobs: true, // in development, their work is wanted again with the rows
	}
	var resp *pb.RestoreDatabaseResponse
	if err := c.Persist(ctx, func(ctx context.Context) (err error) {
		resp, err = c.Data.RestoreDatabase(ctx, req)
		return err
	}); err != nil {
		return false, fmt.Errorf("take back migration %s, which has changed since it ran: %w", changed.GetName(), err)
	}
	all[name] = all[name][:slices.IndexFunc(all[name], func(d draft) bool { return d.before == changed.before })]
	c.IO.Note("%s has changed, so database %s returns to the time before it ran", changed.GetName(), name)
	if at := resp.GetUndoAt(); at != nil {
		c.IO.Note("for a copy with the rows since then: %s --as %s-before", database.RestoreCommand(provider, name, at.AsTime()), name)
	}
	return true, nil
}

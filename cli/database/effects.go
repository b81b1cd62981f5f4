package database

import (
	"context"
	"slices"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Compare describes databases now and at an earlier time. It may take as long as a restore.
func Compare(
	ctx context.Context, c *client.Client, req *pb.CompareDatabasesRequest,
) (resp *pb.CompareDatabasesResponse, _ error) {
	err := c.Persist(ctx, func(ctx context.Context) (err error) {
		resp, err = c.Data.CompareDatabases(ctx, req)
		return err
	})
	return resp, err
}

// Effects says what happens to migrations and jobs if a database gets other content. withCode
// means that the code returns to that time, too.
func Effects(now, then *pb.DatabaseSummary, withCode bool) (all []string) {
	only := func(in, not *pb.DatabaseSummary) string {
		return restore.List(slices.DeleteFunc(slices.Clone(in.GetMigrations()), func(name string) bool {
			return slices.Contains(not.GetMigrations(), name)
		}))
	}
	if names := only(now, then); names != "" && withCode {
		all = append(all, "these migrations are undone until the next deploy: "+output.Clean(names))
	} else if names != "" {
		all = append(all, "these migrations are undone until the next deploy, so roll back the code that needs them: "+
			output.Clean(names))
	}
	if names := only(then, now); names != "" {
		all = append(all, "these migrations come back: "+output.Clean(names))
	}
	if n := int(then.GetJobs()); n > 0 {
		all = append(all, output.Count(n, "job")+" that waited then will be held until `wasmatrix queue release`, "+
			"unless still waiting")
	}
	if n := int(now.GetJobs()); n > 0 {
		all = append(all, output.Count(n, "waiting job")+" will be dropped, unless sent before then")
	}
	return all
}

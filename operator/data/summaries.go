package data

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/inspect"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// The limits of [summaries]. Each migration counts as its name and migrationBytes.
const (
	mostSummaries                  = 100
	summariesPatience              = 2 * time.Minute
	summariesBytes, migrationBytes = 2 << 20, 64
)

// summaries counts what a preview spends on the migrations and jobs of an app's other databases.
type summaries struct {
	count, bytes int
	spent        time.Duration
}

// add has fill summarize a database. Beyond the limits, the database keeps only its sizes: half a
// summary would name the wrong migrations.
func (s *summaries) add(ctx context.Context, d *pb.DatabaseComparison, fill func(context.Context) error) error {
	if s.count++; s.count > mostSummaries || s.spent >= summariesPatience {
		return nil
	}
	began, bytes := time.Now(), s.bytes
	within, cancel := context.WithTimeout(ctx, summariesPatience-s.spent)
	defer cancel()
	err := fill(within)
	s.spent += time.Since(began)
	for _, name := range slices.Concat(d.GetNow().GetMigrations(), d.GetThen().GetMigrations()) {
		bytes += len(name) + migrationBytes
	}
	if s.spent >= summariesPatience || bytes > summariesBytes {
		d.Now.Migrations, d.Then.Migrations, d.UndoneMigrations, d.Now.Jobs, d.Then.Jobs = nil, nil, nil, 0, 0
		return ctx.Err()
	}
	s.bytes = bytes
	return err
}

// summarizeOther summarizes a database other than the app's own. Only migrations that may be undone
// are worth another pass over the history, or an error.
func (s *Service) summarizeOther(ctx context.Context, c *replica.Comparison, d *pb.DatabaseComparison) error {
	present := &pb.DatabaseComparison{ProviderId: d.GetProviderId(), Name: d.GetName()}
	err := c.Read(ctx, present, func(now, _ pages.Reader) { s.tolerate(ctx, d, summarize(ctx, now, c.Dir(), d.GetNow())) })
	migrated := len(d.GetNow().GetMigrations()) > 0
	if err != nil || !d.GetChanged() || !migrated && !c.Prepared(d) {
		return err
	}
	var unreadable error
	err = c.Read(ctx, d, func(_, then pages.Reader) { unreadable = summarizeEarlier(ctx, then, c.Dir(), d) })
	if !migrated {
		s.tolerate(ctx, d, unreadable)
		return err
	}
	return cmp.Or(err, unreadable)
}

// summarizeEarlier completes a comparison that has the present summary.
func summarizeEarlier(ctx context.Context, then pages.Reader, dir string, d *pb.DatabaseComparison) error {
	if err := summarize(ctx, then, dir, d.GetThen()); err != nil {
		return fmt.Errorf("read the migrations and jobs that database %s had at that time: %w", d.GetName(), err)
	}
	inspect.FindUndoneMigrations(d)
	return nil
}

func summarize(ctx context.Context, file pages.Reader, dir string, into *pb.DatabaseSummary) error {
	if file == nil {
		return nil
	}
	return replica.Summarize(ctx, file, dir, into)
}

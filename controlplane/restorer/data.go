package restorer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// databasesAtOnce is how many databases are changed in parallel. They share the syncs of Raft.
const databasesAtOnce = 64

// Change gives an app the data that it, or another app, had at a time. Its methods don't retry.
type Change struct {
	Data   pb.DataServiceClient
	Apps   []*pb.App // all, with their components
	App    string
	Source string    // for a clone
	At     time.Time // zero to delete the data
	Fence  *pb.RestoreFence
	// Limited refuses the databases that a token for the app can't use.
	Limited bool
	// Undoes says that the app returns to the moment of its pause, so no job has run since.
	Undoes bool
	// Details has the survey look into the databases, for people.
	Details bool

	// The results of the last survey, with the names that the data has in the source.
	Databases []*pb.DatabaseComparison
	Buckets   *pb.RestoreBucketsResponse
	Now       time.Time // by the clock of the history
}

func (c *Change) from() string { return cmp.Or(c.Source, c.App) }

func (c *Change) at() *timestamppb.Timestamp {
	if c.At.IsZero() {
		return nil
	}
	return timestamppb.New(c.At)
}

// Survey finds out what would change, and returns the errors that can be foreseen. The leaders of
// the data keep what they read for it, so a second survey for the same time is quick.
func (c *Change) Survey(ctx context.Context) error {
	resp, err := c.Data.CompareDatabases(ctx, &pb.CompareDatabasesRequest{App: c.from(), At: c.at(), Details: c.Details})
	if err != nil {
		return err
	}
	c.Now, c.Databases = resp.GetNow().AsTime(), nil
	for _, d := range resp.GetDatabases() {
		switch named := fact.NamedAfter(c.from(), d.GetName()); {
		case c.Shared(d.GetName()), c.Source != "" && (!named || d.GetThen().GetSizeBytes() == 0):
			continue
		case c.Limited && (!named || d.GetProviderId() != capability.TypeSQL):
			return rpc.Errorf(rpc.PermissionDenied, "%s has the database %s at provider %s, which a token for apps can't use; "+
				"use a token for the whole cluster", c.from(), d.GetName(), d.GetProviderId())
		case c.At.IsZero():
			d.Then, d.Changed = nil, true
		case c.Source != "":
			d.Changed = true
		}
		c.Databases = append(c.Databases, d)
	}
	if c.Buckets, err = c.changeBuckets(ctx, true); err != nil || c.Source == "" {
		return err
	}
	return c.checkNames()
}

func (c *Change) checkNames() (err error) {
	for _, d := range c.Databases {
		err = cmp.Or(err, capability.ValidateDatabase(c.renamed(d.GetName())))
	}
	for _, b := range c.Buckets.GetBuckets() {
		err = cmp.Or(err, capability.ValidateBucket(c.renamed(b.GetName())))
	}
	if err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w; choose a shorter name", err)
	}
	return nil
}

// Empty reports whether the survey has found no data.
func (c *Change) Empty() bool { return len(c.Databases)+len(c.Buckets.GetBuckets()) == 0 }

// NeedData returns an error if the app would have no data. That is more often a wrong time than a
// wish.
func (c *Change) NeedData() error {
	if slices.ContainsFunc(c.Databases, func(d *pb.DatabaseComparison) bool { return d.GetThen().GetSizeBytes() > 0 }) ||
		slices.ContainsFunc(c.Buckets.GetBuckets(), func(b *pb.BucketChange) bool { return b.GetCount() > 0 }) {
		return nil
	}
	return rpc.Errorf(rpc.InvalidRequest, "%s had no replicated data at %s; check the name and the time", c.from(),
		c.At.UTC().Format(time.RFC3339))
}

// UndoneMigrations returns the migrations that the databases would lose.
func (c *Change) UndoneMigrations() (all []string) {
	for _, d := range c.Databases {
		for _, name := range d.GetNow().GetMigrations() {
			if !slices.Contains(d.GetThen().GetMigrations(), name) && !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
	}
	return all
}

// Apply changes the data as the last survey says.
func (c *Change) Apply(ctx context.Context) error {
	work, ctx := errgroup.WithContext(ctx)
	work.Go(func() error {
		_, err := c.changeBuckets(ctx, false)
		return err
	})
	work.Go(func() error { return c.eachDatabase(ctx, c.ChangeDatabase) })
	return work.Wait()
}

// eachDatabase calls do for the databases that change, until one call fails.
func (c *Change) eachDatabase(ctx context.Context, do func(context.Context, *pb.DatabaseComparison) error) error {
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(databasesAtOnce)
	for _, d := range c.Databases {
		if d.GetChanged() && ctx.Err() == nil {
			work.Go(func() error { return do(ctx, d) })
		}
	}
	skipped := ctx.Err()
	return cmp.Or(work.Wait(), skipped)
}

// ChangeDatabase restores or deletes one database of the survey.
func (c *Change) ChangeDatabase(ctx context.Context, d *pb.DatabaseComparison) (err error) {
	target := c.renamed(d.GetName())
	if d.GetThen().GetSizeBytes() > 0 {
		_, err = c.Data.RestoreDatabase(ctx, &pb.RestoreDatabaseRequest{
			ProviderId: d.GetProviderId(), Database: d.GetName(), At: c.at(), Target: target, Owner: c.App, Replace: true,
			App: c.from(), Fence: c.Fence,
			RunJobs: c.Undoes || c.Source != "", // a clone loses its jobs later, unless they are wanted
		})
	} else {
		_, err = c.Data.DeleteDatabase(ctx, &pb.DeleteDatabaseRequest{ProviderId: d.GetProviderId(), Database: target, Fence: c.Fence})
	}
	if err != nil {
		return fmt.Errorf("change database %s: %w", target, err)
	}
	return nil
}

func (c *Change) changeBuckets(ctx context.Context, dryRun bool) (*pb.RestoreBucketsResponse, error) {
	return c.Data.RestoreBuckets(ctx, &pb.RestoreBucketsRequest{
		App: c.from(), Target: c.App, At: c.at(), Clear: c.At.IsZero(), DryRun: dryRun, Fence: c.Fence,
	})
}

// renamed returns the name that a database or a bucket of the source gets.
func (c *Change) renamed(name string) string {
	if fact.NamedAfter(c.Source, name) {
		return c.App + name[len(c.Source):]
	}
	return name
}

// Shared reports whether a database that the app has created is another app's, too.
func (c *Change) Shared(name string) bool {
	return !fact.NamedAfter(c.from(), name) && slices.ContainsFunc(c.Apps, func(other *pb.App) bool {
		return other.GetName() != c.from() && (fact.NamedAfter(other.GetName(), name) ||
			slices.ContainsFunc(granted(other, "sql:database:"), func(pattern string) bool { return matches(pattern, name) }))
	})
}

// LeftOut names the data that the app may use, and that the change leaves as it is.
func (c *Change) LeftOut(providers []*pb.Provider) (all []string) {
	n := slices.IndexFunc(c.Apps, func(a *pb.App) bool { return a.GetName() == c.from() })
	if n < 0 {
		return nil
	}
	for prefix, what := range map[string]string{
		"sql:database:": "database ", "kv:bucket:": "keys of ", "blob:bucket:": "blobs of ",
	} {
		for _, name := range granted(c.Apps[n], prefix) {
			own := slices.ContainsFunc(c.Databases, func(d *pb.DatabaseComparison) bool { return matches(name, d.GetName()) })
			if !fact.NamedAfter(c.from(), name) && (!own || what != "database ") {
				all = append(all, what+name)
			}
		}
	}
	for _, p := range providers {
		stores := slices.Contains([]string{capability.TypeSQL, capability.TypeKV, capability.TypeBlob}, p.GetProviderType())
		used := slices.ContainsFunc(grantsOf(c.Apps[n]), func(g *pb.Grant) bool { return g.GetCapabilityId() == p.GetProviderId() })
		if stores && used && p.GetConfig()[capability.ConfigBackend] != capability.BackendRaft {
			all = append(all, "provider "+p.GetProviderId())
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func matches(pattern, name string) bool {
	prefix, open := strings.CutSuffix(pattern, "*")
	return name == pattern || open && strings.HasPrefix(name, prefix)
}

// granted returns what follows a prefix in the permissions of an app.
func granted(app *pb.App, prefix string) (names []string) {
	for _, g := range grantsOf(app) {
		for _, permission := range g.GetPermissions() {
			if name, ok := strings.CutPrefix(permission, prefix); ok {
				names = append(names, name)
			}
		}
	}
	return names
}

func grantsOf(app *pb.App) (all []*pb.Grant) {
	for _, c := range app.GetComponents() {
		all = append(all, c.GetSpec().GetGrants()...)
	}
	return all
}

package appdata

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
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// databasesAtOnce is how many databases are restored or deleted in parallel.
const databasesAtOnce = 4

// plan is what a command does to the data of an app.
type plan struct {
	c      *client.Client
	app    string
	target string    // the app that gets the data
	at     time.Time // zero to delete it
	apps   []*pb.App // all

	databases []*pb.DatabaseComparison
	buckets   *pb.RestoreBucketsResponse
	now       time.Time // by the clock of the history
	tooLarge  bool      // the history may lack room for the keys and blobs that are dropped
}

// present returns the plan that deletes all data of an app, and so lists it.
func present(ctx context.Context, c *client.Client, app string) (*plan, error) {
	if err := fact.ValidateAppName(app); err != nil {
		return nil, usage.Errorf(c.Context, "%s", err)
	}
	all, err := client.Ask(ctx, c, c.Apps.ListApps, &pb.ListAppsRequest{})
	if err != nil {
		return nil, err
	}
	p := &plan{c: c, app: app, target: app, apps: all.GetApps()}
	return p, p.survey(ctx)
}

// find returns an app, or nil.
func (p *plan) find(name string) *pb.App {
	if n := slices.IndexFunc(p.apps, func(a *pb.App) bool { return a.GetName() == name }); n >= 0 {
		return p.apps[n]
	}
	return nil
}

// goBack sets the time to that of --to, or to now.
func (p *plan) goBack(ctx context.Context) error {
	if p.at = p.now; p.c.IsSet("to") {
		to, err := database.ParseMoment(p.c.String("to"))
		if err != nil {
			return usage.Errorf(p.c.Context, "--to %q: %s", p.c.String("to"), err)
		}
		if p.at, err = to.Resolve(ctx, p.c, capability.TypeSQL, p.app, p.now); err != nil {
			return err
		}
	}
	next := p.now.Add(time.Hour)
	for _, r := range p.find(p.app).GetReleases() {
		if since := r.GetPausedAt(); release.Pauses(r) && since != nil && p.at.After(since.AsTime()) && p.at.Before(next) {
			return rpc.Errorf(rpc.InvalidRequest, "%s was being restored at %s; choose %s or earlier, or a time after that restore",
				p.app, output.Moment(&p.at), database.Exactly(since.AsTime()))
		}
		next = r.GetStartedAt().AsTime()
	}
	return nil
}

// survey asks the cluster what would change.
func (p *plan) survey(ctx context.Context) error {
	req := &pb.CompareDatabasesRequest{App: p.app}
	if !p.at.IsZero() {
		req.At = timestamppb.New(p.at)
	}
	resp, err := database.Compare(ctx, p.c, req)
	if err != nil {
		return client.ExplainOldLeader(err)
	}
	p.now = resp.GetNow().AsTime()
	p.databases = slices.DeleteFunc(resp.GetDatabases(), func(d *pb.DatabaseComparison) bool { return p.shared(d.GetName()) })
	for _, d := range p.databases {
		if p.at.IsZero() {
			d.Then, d.Changed = nil, true
		}
	}
	return p.changeBuckets(ctx, true)
}

// shared reports whether a database that the app has created is another app's, too.
func (p *plan) shared(name string) bool {
	return !fact.NamedAfter(p.app, name) && slices.ContainsFunc(p.apps, func(other *pb.App) bool {
		return other.GetName() != p.app && (fact.NamedAfter(other.GetName(), name) ||
			slices.ContainsFunc(granted(other, "sql:database:"), func(pattern string) bool { return matches(pattern, name) }))
	})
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

func (p *plan) changeBuckets(ctx context.Context, dryRun bool) error {
	req := &pb.RestoreBucketsRequest{App: p.app, Target: p.target, Clear: p.at.IsZero(), DryRun: dryRun}
	if !req.GetClear() {
		req.At = timestamppb.New(p.at)
	}
	return p.c.Persist(ctx, func(ctx context.Context) error {
		resp, err := p.c.Data.RestoreBuckets(ctx, req)
		if dryRun {
			p.buckets = resp
		}
		return err
	})
}

// carryOut changes the data as the last survey says.
func (p *plan) carryOut(ctx context.Context) error {
	progress := p.c.IO.Progress()
	defer progress.End()
	progress.Show("changing the data of %s", p.target)
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(1 + databasesAtOnce)
	work.Go(func() error { return p.changeBuckets(ctx, false) })
	for _, d := range p.databases {
		if d.GetChanged() && ctx.Err() == nil {
			work.Go(func() error { return p.changeDatabase(ctx, d) })
		}
	}
	failed := ctx.Err()
	return cmp.Or(work.Wait(), failed)
}

func (p *plan) changeDatabase(ctx context.Context, d *pb.DatabaseComparison) error {
	req := &pb.RestoreDatabaseRequest{
		ProviderId: d.GetProviderId(), Database: d.GetName(), At: timestamppb.New(p.at), Target: p.renamed(d.GetName()),
		Owner: p.target, Replace: true, CallId: database.NewCallID(),
	}
	err := p.c.Persist(ctx, func(ctx context.Context) (err error) {
		if d.GetThen().GetSizeBytes() > 0 {
			_, err = p.c.Data.RestoreDatabase(ctx, req)
		} else {
			_, err = p.c.Data.DeleteDatabase(ctx, &pb.DeleteDatabaseRequest{ProviderId: d.GetProviderId(), Database: req.GetTarget()})
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("change database %s: %w", req.GetTarget(), err)
	}
	return nil
}

// renamed returns the name that a database or a bucket has in the target.
func (p *plan) renamed(name string) string {
	if fact.NamedAfter(p.app, name) {
		return p.target + name[len(p.app):]
	}
	return name
}

// empty reports whether the plan concerns no data.
func (p *plan) empty() bool { return len(p.databases)+len(p.buckets.GetBuckets()) == 0 }

// needData returns an error if the app would have no data. That is more often a wrong time than a
// wish.
func (p *plan) needData() error {
	if slices.ContainsFunc(p.databases, func(d *pb.DatabaseComparison) bool { return d.GetThen().GetSizeBytes() > 0 }) ||
		slices.ContainsFunc(p.buckets.GetBuckets(), func(b *pb.BucketChange) bool { return b.GetCount() > 0 }) {
		return nil
	}
	return rpc.Errorf(rpc.InvalidRequest, "%s had no replicated data at %s; check the name and the time", p.app,
		output.Moment(&p.at))
}

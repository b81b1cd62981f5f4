package appdata

import (
	"context"
	"slices"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/controlplane/restorer"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// plan is what a command does to the data of an app.
type plan struct {
	restorer.Change

	c        *client.Client
	changes  *changes // once it is described
	risky    bool     // the history may lack room for what is replaced
	tooLarge bool     // even an empty history would
}

func newPlan(c *client.Client, app string) (*plan, error) {
	if err := fact.ValidateAppName(app); err != nil {
		return nil, usage.Errorf(c.Context, "%s", err)
	}
	return &plan{Change: restorer.Change{Data: c.Data, App: app}, c: c}, nil
}

// present returns the plan that deletes all data of an app, and so lists it.
func present(ctx context.Context, c *client.Client, app string) (*plan, error) {
	p, err := newPlan(c, app)
	if err != nil {
		return nil, err
	}
	all, err := client.Ask(ctx, c, c.Apps.ListApps, &pb.ListAppsRequest{})
	if err != nil {
		return nil, err
	}
	p.Apps = all.GetApps()
	return p, c.Persist(ctx, p.Survey)
}

// addDetails looks into the databases of a plan from [present].
func (p *plan) addDetails(ctx context.Context) error {
	p.Details = true
	defer func() { p.Details = false }()
	return p.c.Persist(ctx, p.Survey)
}

// deployed reports whether the app has releases.
func (p *plan) deployed() bool {
	return slices.ContainsFunc(p.Apps, func(a *pb.App) bool { return a.GetName() == p.App })
}

// withFailover lets the plan use other nodes if the one at --addr fails.
func (p *plan) withFailover(ctx context.Context, do func(context.Context) error) error {
	return client.Interruptible(func(ctx context.Context, c *client.Client) error {
		return c.WithFailover(ctx, func(ctx context.Context, failing *client.Client) error {
			p.c, p.Data = failing, failing.Data
			defer func() { p.c, p.Data = c, c.Data }()
			return do(ctx)
		})
	})(ctx, p.c)
}

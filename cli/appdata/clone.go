package appdata

import (
	"cmp"
	"context"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Clone gives a new app the data that another one has, or had at a time. The original keeps
// running.
func Clone(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "APP", "NEW")
	if err != nil {
		return err
	}
	if err := fact.ValidateAppName(args[0]); err != nil {
		return usage.Errorf(c.Context, "%s", err)
	}
	p, err := newPlan(c, args[1])
	switch {
	case err != nil:
		return err
	case args[0] == args[1]:
		return usage.Errorf(c.Context, "the copy needs another name")
	}
	req := &pb.StartRestoreRequest{App: p.App, Source: args[0], WithoutAlarms: !c.Bool("old-alarms")}
	planned, err := p.dryRun(ctx, req)
	if err != nil {
		return err
	}
	p.noteLeftOut(planned.GetLeftOut())
	return p.withFailover(ctx, func(ctx context.Context) error {
		r, err := p.carryOut(ctx, req, nil)
		if err := cmp.Or(err, failureOf(r)); err != nil {
			return err
		}
		c.IO.Remark("the copy has no pending jobs, routes or secrets; to use it, deploy an app named %s", p.App)
		return p.report(result{}, "%s has the data that %s had at %s.", p.App, args[0], output.Moment(&p.At))
	})
}

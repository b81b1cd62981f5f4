package appdata

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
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
	p, err := present(ctx, c, args[1])
	switch {
	case err != nil:
		return err
	case args[0] == args[1]:
		return usage.Errorf(c.Context, "the copy needs another name")
	case p.find(p.target) != nil || !p.empty():
		return rpc.Errorf(rpc.InvalidRequest,
			"%s exists, or has data; choose another name, or delete it with `wasmatrix app rm %[1]s --data`", p.target)
	}
	p.app = args[0]
	if err := p.planClone(ctx); err != nil {
		return err
	}
	if err := p.withFailover(ctx, p.copyAll); err != nil {
		return fmt.Errorf("%w; the copy is incomplete: delete it with `wasmatrix app rm %s --data`, and try again", err, p.target)
	}
	c.IO.Remark("it has no waiting jobs, routes and secrets; an app that is deployed with the name %s uses it", p.target)
	return p.report(nil, "%s has the data that %s had at %s.", p.target, p.app, output.Moment(&p.at))
}

func (p *plan) planClone(ctx context.Context) (err error) {
	if err := p.goBack(ctx); err != nil {
		return err
	}
	if err := p.survey(ctx); err != nil {
		return err
	}
	p.databases = slices.DeleteFunc(p.databases, func(d *pb.DatabaseComparison) bool {
		return d.GetThen().GetSizeBytes() == 0 || !fact.NamedAfter(p.app, d.GetName())
	})
	for _, d := range p.databases {
		d.Changed, err = true, cmp.Or(err, capability.ValidateDatabase(p.renamed(d.GetName())))
	}
	for _, b := range p.buckets.GetBuckets() {
		err = cmp.Or(err, capability.ValidateBucket(p.renamed(b.GetName())))
	}
	if err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w; choose a shorter name", err)
	}
	p.noteOthers(ctx)
	return p.needData()
}

func (p *plan) copyAll(ctx context.Context) error {
	if err := p.carryOut(ctx); err != nil {
		return err
	}
	for _, d := range p.databases {
		if err := p.c.Persist(ctx, func(ctx context.Context) error { return p.adapt(ctx, d) }); err != nil {
			return fmt.Errorf("adapt database %s: %w", p.renamed(d.GetName()), err)
		}
	}
	return nil
}

// adapt removes from the copy of a database what belongs to the original.
func (p *plan) adapt(ctx context.Context, d *pb.DatabaseComparison) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	switch run := database.Connect(ctx, p.c, d.GetProviderId(), p.renamed(d.GetName())); {
	case d.GetName() == p.app:
		var tables capability.Result
		if tables, err = run(ctx, capability.Statement{Text: "PRAGMA table_info(wasmatrix_jobs)"}); len(tables.Rows) > 0 {
			_, err = run(ctx, capability.Statement{Text: database.DropWaitingJobs})
		}
	case d.GetName() == capability.CatalogOf(p.app):
		err = volume.MoveCatalog(ctx, run, p.app, p.target)
	}
	return err
}

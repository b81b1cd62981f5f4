package deploy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/migrations"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/moment"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Outcome is the result of a deploy.
type Outcome struct {
	// Release is the new release, or else the current one.
	Release  *pb.Release
	Changed  bool     // there is a new release
	Ran      []string // the names of the migrations that have run
	Undo     []string // the commands that undo them
	Cautions []string

	trial      *tried     // nil if there was none
	newSecrets bool       // some have got another value
	preview    *previewed // nil for other apps
}

// Deploy uploads an app, has the cluster try it, applies its migrations, and has the cluster carry
// out a release.
func (r *Resolved) Deploy(ctx context.Context, c *client.Client) (o Outcome, err error) {
	if err := r.openPreview(ctx, c); err != nil {
		return o, err
	}
	o.preview = r.previewed(c.IO)
	if err := r.source.compareSecrets(ctx, c); err != nil {
		return o, err
	}
	work, err := r.planMigrations(ctx, c)
	if err != nil {
		return o, err
	}
	if o.Cautions, err = r.confirm(ctx, c, r.cautions(ctx, c, work)); err != nil {
		return o, err
	}
	req, err := r.uploadRelease(ctx, c)
	if err != nil {
		return o, err
	}
	hidden, err := r.checkShipped(ctx, c)
	if err != nil {
		return o, err
	}
	o.Cautions = append(o.Cautions, hidden...)
	if !c.Bool("no-trial") && !r.source.isDev() {
		if o.trial, err = try(ctx, c, &pb.TryReleaseRequest{Release: req}, work); err != nil {
			return o, r.explain(err)
		}
	}
	o.Ran, req.RetriedAt, err = r.migrate(ctx, c, work)
	req.MigratedAfter, o.Undo = undoOf(work)
	if o.preview != nil { // a new copy undoes them
		o.Undo = nil
	}
	risky := slices.ContainsFunc(work, func(w *migrations.Work) bool { return w.Risk() != "" })
	if risky || !r.source.isDev() && (err != nil || r.hadData(work)) {
		for _, command := range o.Undo {
			c.IO.Remark("to undo the migrations, and all writes since: %s", command)
		}
	}
	if err == nil {
		err = r.releaseWithSecrets(ctx, c, req, &o)
	}
	if err == nil {
		settleMigrations(ctx, c, work)
		r.noteUndoWithCode(c, o, work)
		err = r.deleteObjects(ctx, c)
	} else if rpc.FromError(err).Details["restore"] != "" {
		settleMigrations(ctx, c, work) // or a database that wasn't restored would fail the next try, too
	} else if len(o.Undo) > 0 {
		c.IO.Remark("the migrations that have run stay in the database")
		err = rpc.FromError(err).With("undo", strings.Join(o.Undo, " && "))
	}
	if err != nil && len(work) > 0 && o.Release == nil {
		r.claimData(ctx, c)
	}
	return o, r.explain(err)
}

// uploadRelease uploads the modules and the files, and returns the request for their release.
func (r *Resolved) uploadRelease(ctx context.Context, c *client.Client) (req *pb.StartReleaseRequest, err error) {
	req = &pb.StartReleaseRequest{App: r.source.App, Components: r.Components, Provenance: r.provenance}
	for _, s := range r.source.givenSecrets() {
		req.Secrets = append(req.Secrets, &pb.SetSecretRequest{
			Name: s.name, Value: s.value, Version: uuid.NewString(), Deployed: true, ReplaceGuarded: s.guarded,
		})
	}
	req.ModuleNodeIds, err = r.upload(ctx, c)
	return req, err
}

// hadData reports whether the migrations have changed an app or a database that existed before.
func (r *Resolved) hadData(work []*migrations.Work) bool {
	if r.deployed() != nil {
		return true
	}
	before, err := r.databases() // the cautions have asked
	return err != nil || slices.ContainsFunc(work, func(w *migrations.Work) bool {
		return slices.ContainsFunc(before, func(d *pb.Database) bool { return d.GetName() == w.Database })
	})
}

// noteUndoWithCode says how to undo a deploy that has both run migrations and replaced a release.
func (r *Resolved) noteUndoWithCode(c *client.Client, o Outcome, work []*migrations.Work) {
	foreign := func(w *migrations.Work) bool { return w.Began != nil && !fact.NamedAfter(r.source.App, w.Database) }
	if !o.Changed || len(o.Undo) == 0 || r.deployed().GetCurrent() == 0 || r.source.isDev() || slices.ContainsFunc(work, foreign) {
		return
	}
	before := fmt.Sprintf(`"before release %d"`, o.Release.GetNumber())
	if o.Release.GetRetriedAt() != nil { // the old code may not work with what the first try has migrated
		before = moment.Exactly(o.Release.GetMigratedAfter().AsTime())
	}
	c.IO.Remark("to undo the new code too, and all of the app's writes since: wasmatrix app restore %s --to %s --with-release",
		r.source.App, before)
}

// checkFit returns an error if the cluster would refuse the release.
func (r *Resolved) checkFit(ctx context.Context, c *client.Client) error {
	resp, err := r.planRelease(ctx, c)
	if resp.GetMisfit() != "" {
		return rpc.Errorf(rpc.ResourceExhausted, "%s", resp.GetMisfit())
	}
	return err
}

// providersOf returns the sorted ids of the providers of a type that the components use.
func (r *Resolved) providersOf(providerType string) []string {
	ids := map[string]bool{}
	for _, c := range r.Components {
		for _, g := range c.GetSpec().GetGrants() {
			if isOfType(g, providerType) {
				ids[g.GetCapabilityId()] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

func isOfType(g *pb.Grant, providerType string) bool {
	return slices.ContainsFunc(g.GetPermissions(), func(p string) bool { return strings.HasPrefix(p, providerType+":") })
}

package deploy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// planned is the JSON output of deploy --plan.
type planned struct {
	App     string       `json:"app"`
	Changed bool         `json:"changed"`
	Changes []api.Change `json:"changes"`
	Fits    bool         `json:"fits"`
	// The names of the migrations and of the release steps that would run.
	Migrations []string `json:"migrations"`
	Steps      []string `json:"steps"`
	// What dependencies would get from their components.
	Inherited []inheritance `json:"inherited,omitempty"`
	// What the user may not want, such as access to the data of another app.
	Cautions []string `json:"cautions,omitempty"`
	// Only Spin and Workers apps, and deploys that bring secrets, have these: the permissions by
	// component and provider, and the names of the secrets that would get a new value.
	Grants  map[string]map[string][]string `json:"grants,omitempty"`
	Secrets []string                       `json:"secrets,omitempty"`
	// The secrets that may get a new value. Comparing them needs a token that can set them.
	UncomparedSecrets []string `json:"uncompared_secrets,omitempty"`
	// Only with --trial, and if the deploy would have one.
	Trial *tried `json:"trial,omitempty"`
}

// Plan prints what a deploy would change. It returns an error if that doesn't fit.
func (r *Resolved) Plan(ctx context.Context, c *client.Client) error {
	if p := r.source.preview; p != nil && !p.isReady() {
		return r.planNewPreview(c)
	}
	if err := r.source.compareSecrets(ctx, c); err != nil {
		return err
	}
	resp, err := r.planRelease(ctx, c)
	if err != nil {
		return r.explain(err)
	}
	all, err := r.planMigrations(ctx, c)
	if err != nil {
		return err
	}
	pending := []string{}
	for _, work := range all {
		for _, f := range work.Pending {
			pending = append(pending, f.GetName())
		}
	}
	next := resp.GetRelease()
	p := planned{
		App: r.source.App, Changed: next != nil || len(pending) > 0, Changes: api.FromRelease(next).Changes,
		Fits: resp.GetMisfit() == "", Migrations: pending, Steps: []string{}, Cautions: announce(c, r.cautions(ctx, c, all)),
	}
	p.Secrets, p.UncomparedSecrets = r.source.changingSecrets(), r.source.secretNames(func(s appSecret) bool { return s.unknown })
	p.Changed = p.Changed || len(p.Secrets) > 0
	if warning := resp.GetFailoverWarning(); warning != "" {
		p.Cautions = append(p.Cautions, announce(c, []caution{{warning, noted}})...)
	}
	for _, step := range next.GetSteps() {
		p.Steps = append(p.Steps, step.GetComponent())
	}
	if next == nil {
		p.addSetUps(ctx, c, r)
	}
	if r.source.IsTranslated() || len(r.source.givenSecrets()) > 0 {
		p.addGrants(r)
	}
	if p.Inherited, err = r.newlyInherited(ctx, c, next); err != nil {
		return err
	}
	if c.Bool("trial") && p.Fits {
		if p.Trial, err = r.tryPlan(ctx, c, all); err != nil {
			return r.explain(err)
		}
	}
	if c.IO.JSON {
		err = output.JSON(c.IO.Out, p)
	} else {
		_, err = fmt.Fprint(c.IO.Out, p.grantsText()+p.text(output.ScreenOf(c.IO.Out), next))
	}
	switch {
	case !p.Fits:
		return rpc.Errorf(rpc.ResourceExhausted, "%s", resp.GetMisfit())
	case err == nil && p.Changed && c.Bool("exit-code"):
		return &exit.Error{Code: exit.Different}
	case err == nil && len(p.UncomparedSecrets) > 0 && c.Bool("exit-code"):
		return rpc.Errorf(rpc.PermissionDenied, "--exit-code can't tell whether these secrets would change: %s; that needs a token "+
			"with the role operator, or a plan without their values", strings.Join(p.UncomparedSecrets, ", "))
	}
	return err
}

// addSetUps adds the steps that run although no component changes. A viewer can't read volumes.
func (p *planned) addSetUps(ctx context.Context, c *client.Client, r *Resolved) {
	missing, err := r.missingSetUps(ctx, c)
	if err != nil {
		p.Cautions = append(p.Cautions, announce(c, []caution{{"can't tell whether a step would run: " + err.Error(), noted}})...)
	}
	for _, m := range missing {
		p.Changed, p.Steps = true, append(p.Steps, m.step.GetName())
	}
}

func (p *planned) addGrants(r *Resolved) {
	p.Grants = map[string]map[string][]string{}
	for _, c := range r.Components {
		grants := map[string][]string{}
		for _, g := range c.GetSpec().GetGrants() {
			id := g.GetCapabilityId()
			grants[id] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(grants[id], g.GetPermissions()))))
		}
		p.Grants[c.GetName()] = grants
	}
}

// grantsText lists the grants and the secrets of a Spin or Workers app.
func (p *planned) grantsText() (text string) {
	for _, component := range slices.Sorted(maps.Keys(p.Grants)) {
		grants := p.Grants[component]
		if len(grants) == 0 {
			text += "no grants for " + component + "\n"
		}
		for _, id := range slices.Sorted(maps.Keys(grants)) {
			text += output.Clean(fmt.Sprintf("grant for %s: %s=%s", component, id, strings.Join(grants[id], ","))) + "\n"
		}
	}
	for _, name := range p.Secrets {
		text += "> secret " + name + ": new value\n"
	}
	for _, name := range p.UncomparedSecrets {
		text += "> secret " + name + ": not compared\n"
	}
	return text
}

func (p *planned) text(out output.Screen, next *pb.Release) (text string) {
	for _, name := range p.Migrations {
		text += "> migration " + output.Clean(name) + "\n"
	}
	text += changeLines(out, next)
	for _, one := range p.Inherited {
		text += out.Paint(output.Yellow, "! "+one.String()) + "\n"
	}
	switch {
	case !p.Changed && len(p.UncomparedSecrets) > 0:
		return p.App + " runs like this already, unless a secret has another value. Only an operator can compare these.\n"
	case !p.Changed:
		return p.App + " runs like this already.\n"
	case next == nil && len(p.Steps) > 0:
		return text + fmt.Sprintf("%s would restart, and repeat its set-up: %s.\n", p.App, strings.Join(p.Steps, ", "))
	case next == nil:
		return text + "The components of " + p.App + " would stay as they are.\n"
	case p.Fits:
		return text + fmt.Sprintf("This would be release %d of %s. Everything fits.\n", next.GetNumber(), p.App)
	}
	return text
}

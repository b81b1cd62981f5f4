package deploy

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"mvdan.cc/sh/v3/syntax"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/launch"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/controlplane/preview"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// previewAgain is the pause between two questions about a preview that isn't ready.
const previewAgain = 200 * time.Millisecond

// asPreview holds what a deploy with --preview knows about its preview.
type asPreview struct {
	name, of string
	known    *pb.OpenPreviewResponse // the leader's last answer
	leftOut  []string
}

// previewed is the part of a deploy's JSON output that describes a preview.
type previewed struct {
	*api.Preview

	User     string   `json:"user,omitempty"`
	Password string   `json:"password,omitempty"`
	LeftOut  []string `json:"left_out"`
	// The command that prints the password. The deploy itself shows it only on a terminal.
	PasswordCommand string `json:"password_command,omitempty"`
}

// previewFrom returns nil unless a command deploys a preview.
func previewFrom(c *cli.Context) *asPreview {
	if c.String("preview") == "" {
		return nil
	}
	return &asPreview{name: c.String("preview")}
}

// rename returns the name under which an app or its data is deployed. p may be nil.
func (p *asPreview) rename(app, name string) string {
	if p == nil {
		return name
	}
	p.of = app
	return preview.Renamed(name, app, preview.AppName(app, p.name))
}

func (p *asPreview) ask(ctx context.Context, c *client.Client, dryRun bool) error {
	return c.Persist(ctx, func(ctx context.Context) (err error) {
		p.known, err = c.Previews.OpenPreview(ctx, &pb.OpenPreviewRequest{App: p.of, Name: p.name, DryRun: dryRun})
		return err
	})
}

func (p *asPreview) isReady() bool { return p.known.GetPreview().GetState() == pb.Preview_STATE_READY }

// adaptToPreview takes from the app what its preview can't have, and says so.
func (r *Resolved) adaptToPreview(ctx context.Context, c *client.Client) error {
	a, p := r.source, r.source.preview
	stored, err := c.FetchSecrets(ctx, "")
	if err != nil {
		return err
	}
	limits := preview.Limits{App: a.App, Of: p.of, Rules: p.known.GetRules(), Outside: p.known.GetOutside()}
	provider := capability.TypeSQL
	if ids := r.providersOf(provider); len(ids) > 0 && !slices.Contains(ids, provider) {
		provider = ids[0]
	}
	a.secrets = a.givenSecrets()
	p.leftOut = limits.Adapt(r.Components, func(name string) bool {
		return a.OwnsSecret(name) ||
			p.isReady() && slices.ContainsFunc(stored, func(s *pb.SecretStatus) bool { return s.GetName() == name })
	})
	r.setPreviewVariables(ctx, c, limits.Host())
	r.migrations = slices.DeleteFunc(r.migrations, func(d databaseFiles) bool {
		foreign := !fact.NamedAfter(a.App, d.database) || !limits.MayUse(provider)
		if foreign {
			p.leftOut = append(p.leftOut, "the migrations of "+provider+"/"+d.database)
		}
		return foreign
	})
	if len(p.leftOutSecrets()) > 0 {
		c.IO.Remark("if a variable isn't secret, previews keep it after `wasmatrix app previews %s --plain VARIABLE`", p.of)
	}
	if len(p.leftOut) > 0 {
		c.IO.Remark("the preview runs without %s; `wasmatrix app previews --help` lists the exceptions", strings.Join(p.leftOut, ", "))
	}
	return nil
}

// leftOutSecrets returns the variables whose secrets a component doesn't get.
func (p *asPreview) leftOutSecrets() (variables []string) {
	for _, what := range p.leftOut {
		if variable, ok := strings.CutPrefix(what, "the secret for "); ok {
			variables = append(variables, variable)
		}
	}
	return variables
}

// unguardedPreview stops a public preview that lacks secrets of production. An app without its
// password or its signing key may let anybody in, and the preview has a copy of production's data.
func (r *Resolved) unguardedPreview() []caution {
	p := r.source.preview
	specs := fact.SpecsOf(r.Components)
	isOpen := func(s *pb.InstanceSpec) bool { return len(s.GetHttp()) > 0 && s.GetBasicAuth() == "" }
	if p == nil || !p.known.GetRules().GetPublic() || !slices.ContainsFunc(specs, isOpen) {
		return nil
	}
	lacked := slices.Clone(p.known.GetSecretVariables()) // the file of a Worker doesn't name them
	for _, s := range specs {
		lacked = slices.DeleteFunc(lacked, func(variable string) bool {
			return s.GetSecrets()[variable] != "" || s.GetEnv()[variable] != ""
		})
	}
	lacked = append(lacked, p.leftOutSecrets()...)
	if len(lacked) == 0 {
		return nil
	}
	slices.Sort(lacked)
	return []caution{{fmt.Sprintf("the preview is public, and has the data of %s, but lacks the secrets that may protect it: %s; "+
		"give it its own with `wasmatrix app previews %[1]s --secret VARIABLE=SECRET`", p.of,
		strings.Join(slices.Compact(lacked), ", ")), required}}
}

// urlVariable tells the guests of a preview its URL.
const urlVariable = "WASMATRIX_URL"

// setPreviewVariables applies the values of --set that the app file has no place for, and adds the
// preview's URL. Such values may contain $WASMATRIX_URL, since CI can't know the URL in advance.
func (r *Resolved) setPreviewVariables(ctx context.Context, c *client.Client, host string) {
	a := r.source
	own := a.Variables[urlVariable] // a proxy may have another scheme or port
	if own == "" {
		own = "http://" + host
		for _, found := range launch.URLsOf(ctx, c, []*pb.HTTPRoute{{Host: host, Path: "/"}}, "") {
			own = strings.TrimSuffix(found, "/")
		}
	}
	withURL := strings.NewReplacer("${"+urlVariable+"}", own, "$"+urlVariable, own)
	left := slices.DeleteFunc(slices.Clone(a.Unused), func(name string) bool { return name == urlVariable })
	for _, s := range fact.SpecsOf(r.Components) {
		if s.GetStatic() || s.GetRedirect() != "" || s.GetSecrets()[urlVariable] != "" {
			continue
		}
		env := map[string]string{}
		for name, value := range s.GetEnv() {
			if slices.Contains(a.Unused, name) {
				value, left = a.Variables[name], slices.DeleteFunc(left, func(other string) bool { return other == name })
			}
			env[name] = withURL.Replace(value)
		}
		env[urlVariable] = own
		s.Env = env
	}
	a.Unused = left
}

// openPreview waits until the preview has its data.
func (r *Resolved) openPreview(ctx context.Context, c *client.Client) error {
	p := r.source.preview
	if p == nil {
		return nil
	}
	if _, err := r.confirm(ctx, c, r.otherProject()); err != nil { // the other cautions need the copy
		return err
	}
	existed, progress := p.isReady(), c.IO.Progress()
	err := p.ask(ctx, c, false)
	for ; err == nil && !p.isReady(); err = p.ask(ctx, c, false) {
		progress.Show("copying the data of %s", p.of)
		retry.Pause(ctx, previewAgain)
	}
	if progress.End(); err != nil {
		return rpc.Errorf(rpc.CodeOf(err), "prepare the preview %s: %w", r.source.App, rpc.FromError(err))
	}
	if rules := p.known.GetRules(); !existed {
		with := map[bool]string{true: "with", false: "without"}
		c.IO.Remark("%s has a copy of the data of %s, %s its waiting jobs and %s its alarms", r.source.App, p.of,
			with[rules.GetOldJobs()], with[rules.GetOldAlarms()])
	}
	return nil
}

// planNewPreview is [Resolved.Plan] for a preview that has no data to compare with yet.
func (r *Resolved) planNewPreview(c *client.Client) (err error) {
	next := &pb.Release{App: r.source.App, Components: r.Components}
	for _, one := range r.Components {
		next.Changes = append(next.Changes, &pb.Change{Component: one.GetName(), Kind: pb.Change_KIND_ADDED, Count: one.GetCount()})
	}
	text := fmt.Sprintf("This would create %s with a copy of the data of %s. Migrations and capacity are not checked yet.",
		r.source.App, r.source.preview.of)
	if c.IO.JSON {
		err = output.JSON(c.IO.Out, planned{
			App: r.source.App, Changed: true, Changes: api.FromRelease(next).Changes, Fits: true, Migrations: []string{},
			Steps: []string{}, Cautions: []string{text},
		})
	} else {
		_, err = fmt.Fprintln(c.IO.Out, changeLines(output.ScreenOf(c.IO.Out), next)+text)
	}
	if err == nil && c.Bool("exit-code") {
		return &exit.Error{Code: exit.Different}
	}
	return err
}

// previewed returns nil unless the app is a preview.
func (r *Resolved) previewed(user output.IO) *previewed {
	p := r.source.preview
	if p == nil {
		return nil
	}
	shown := &previewed{Preview: api.FromPreview(p.known.GetPreview()), LeftOut: append([]string{}, p.leftOut...)}
	if p.known.GetPassword() != "" && slices.ContainsFunc(r.Components, func(c *pb.Component) bool {
		return c.GetSpec().GetBasicAuth() == preview.PasswordOf(r.source.App)
	}) {
		shown.User = preview.User
		name, err := syntax.Quote(p.name, syntax.LangBash)
		if err != nil {
			name = "NAME"
		}
		shown.PasswordCommand = "wasmatrix app preview-password " + p.of + " " + name
		if output.ScreenOf(user.Out).Terminal && os.Getenv("CI") == "" { // some CI systems record a terminal
			shown.Password = p.known.GetPassword()
		}
	}
	return shown
}

// lines returns what a deploy prints after the URLs. p may be nil.
func (p *previewed) lines() (all []string) {
	if p == nil {
		return nil
	}
	if p.Password != "" {
		all = append(all, fmt.Sprintf("Sign in as %s with the password %s", p.User, p.Password))
	} else if p.PasswordCommand != "" {
		all = append(all, fmt.Sprintf("Sign in as %s with the password that this command prints: %s", p.User, p.PasswordCommand))
	}
	return append(all, fmt.Sprintf("Without another deploy, the preview is removed with its data at %s.",
		output.Moment(p.ExpiresAt)))
}

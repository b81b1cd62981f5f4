package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/controlplane/preview"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func previewsCommand() *cli.Command {
	return &cli.Command{
		Name: "previews", Usage: "list the previews of an app, and show or change their rules", ArgsUsage: "APP",
		Description: "`wasmatrix deploy --preview NAME` creates a preview. Each flag replaces one rule, which takes effect at\n" +
			"each preview's next deploy. An empty value, or =false, restores the default. Changing rules needs a\n" +
			"token for the whole cluster.",
		Flags: client.Flags(
			&cli.StringFlag{Name: "domain", DefaultText: preview.DefaultDomain, Usage: "serve previews at APP-NAME.`DOMAIN`"},
			&cli.GenericFlag{
				Name: "ttl", Value: flags.Duration(0), DefaultText: "7d", Usage: "remove a preview after this `TIME` without a deploy",
			},
			&cli.BoolFlag{Name: "public", Usage: "serve previews without a password"},
			&cli.StringFlag{Name: "basic-auth", Usage: "use the USER:PASSWORD lines of the secret `NAME` instead of a random password"},
			&cli.StringSliceFlag{Name: "secret", Usage: "give previews a secret, as `VARIABLE=NAME`; repeatable"},
			&cli.StringSliceFlag{Name: "plain", Usage: "let previews keep a `VARIABLE` of app-secrets that isn't secret; repeatable"},
			&cli.StringSliceFlag{Name: "allow", Usage: "let previews have a `PERMISSION`, such as http:domain:example.com; repeatable"},
			&cli.StringSliceFlag{Name: "provider", Usage: "let previews use the provider `ID`, whose data isn't copied; repeatable"},
			&cli.BoolFlag{Name: "schedules", Usage: "run cron jobs in previews"},
			&cli.BoolFlag{Name: "old-jobs", Usage: "let new previews run the pending jobs copied from production"},
			&cli.BoolFlag{Name: "old-alarms", Usage: "let new previews run the alarms copied from production"},
			&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "let --domain take host names from a wildcard route"},
		),
		Action: client.Action(showPreviews),
	}
}

func previewPasswordCommand() *cli.Command {
	return &cli.Command{
		Name: "preview-password", Usage: "print the password of a preview", ArgsUsage: "APP NAME",
		Description: "NAME is as in `wasmatrix deploy --preview NAME`, and the user name is preview. The password opens a copy\n" +
			"of the app's data, so the command needs a token that can deploy the preview. Don't run it in a CI job.",
		Flags: client.Flags(), Action: client.Action(showPreviewPassword),
	}
}

// previewLogin is the JSON output of app preview-password.
type previewLogin struct {
	User     string `json:"user"`
	Password string `json:"password"`
}

func showPreviewPassword(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "APP", "NAME")
	if err != nil {
		return err
	}
	resp, err := client.Ask(ctx, c, c.Previews.OpenPreview, &pb.OpenPreviewRequest{App: args[0], Name: args[1], DryRun: true})
	app := resp.GetPreview().GetApp()
	switch {
	case err != nil:
		return err
	case resp.GetPreview().GetState() != pb.Preview_STATE_READY:
		return rpc.Errorf(rpc.AppNotFound, "there is no preview %s; list them with `wasmatrix app previews %s`", app, args[0])
	case resp.GetRules().GetBasicAuth() != "" || resp.GetPassword() == "":
		return rpc.Errorf(rpc.InvalidRequest, "the logins of %s are in the secret %s, which no command prints; ask whoever has set it",
			app, cmp.Or(resp.GetRules().GetBasicAuth(), preview.PasswordOf(app)))
	}
	return c.IO.Result(previewLogin{preview.User, resp.GetPassword()}, "%s", resp.GetPassword())
}

// previewList is the JSON output of app previews.
type previewList struct {
	Domain     string            `json:"domain"`
	TTLSeconds float64           `json:"ttl_seconds"`
	Public     bool              `json:"public"`
	BasicAuth  string            `json:"basic_auth"`
	Secrets    map[string]string `json:"secrets,omitempty"`
	Plain      []string          `json:"plain,omitempty"`
	Allow      []string          `json:"allow,omitempty"`
	Providers  []string          `json:"providers,omitempty"`
	Schedules  bool              `json:"schedules"`
	OldJobs    bool              `json:"old_jobs"`
	OldAlarms  bool              `json:"old_alarms"`
	Previews   []*api.Preview    `json:"previews"`
}

func showPreviews(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "APP")
	if err != nil {
		return err
	}
	resp, err := client.Ask(ctx, c, c.Previews.ListPreviews, &pb.ListPreviewsRequest{App: args[0]})
	if err != nil {
		return err
	}
	before := cmp.Or(resp.GetRules(), &pb.PreviewRules{})
	rules := proto.CloneOf(before)
	if err := editPreviewRules(c.Context, rules); err != nil {
		return err
	}
	if !proto.Equal(rules, before) {
		if domain := preview.Domain(rules); domain != before.GetDomain() && domain != preview.DefaultDomain {
			if err := confirmTakenHosts(ctx, c, preview.Hosts(args[0], rules)); err != nil {
				return err
			}
		}
		req := &pb.SetPreviewRulesRequest{App: args[0], Rules: rules}
		if _, err := client.Ask(ctx, c, c.Previews.SetPreviewRules, req); err != nil {
			return err
		}
		if len(resp.GetPreviews()) > 0 {
			c.IO.Remark("each preview keeps what it has until its next deploy")
		}
	}
	return printPreviews(c, rules, resp.GetPreviews())
}

// confirmTakenHosts asks if a wildcard route serves the hosts that previews are about to get.
func confirmTakenHosts(ctx context.Context, c *client.Client, hosts string) error {
	resp, err := client.Ask(ctx, c, c.Control.ListRoutes, &pb.ListRoutesRequest{})
	for _, r := range resp.GetRoutes() {
		suffix, open := strings.CutPrefix(cmp.Or(r.GetRoute().GetHost(), "*"), "*")
		if !open || !strings.HasSuffix(hosts, suffix) || fact.IsInternal(r.GetRoute()) {
			continue
		}
		taken := fmt.Sprintf("%s from the route %s of %s", hosts, fact.RouteText(r.GetRoute()), r.GetName())
		if suffix != "" {
			return c.Confirm("take " + taken + ", and let previews serve these hosts")
		}
		c.IO.Note("this domain takes %s, and lets previews serve them; if such a host is in use, choose another domain", taken)
	}
	return err
}

func editPreviewRules(c *cli.Context, rules *pb.PreviewRules) (err error) {
	list := func(flag string) []string {
		return slices.DeleteFunc(flags.SplitCommas(c.StringSlice(flag)), func(word string) bool { return word == "" })
	}
	for flag, edit := range map[string]func(string){
		"domain":     func(f string) { rules.Domain = strings.Trim(strings.ToLower(c.String(f)), "*.") },
		"ttl":        func(f string) { rules.Ttl = durationpb.New(c.Duration(f)) },
		"public":     func(f string) { rules.Public = c.Bool(f) },
		"basic-auth": func(f string) { rules.BasicAuth = c.String(f) },
		"secret":     func(f string) { rules.Secrets, err = flags.Pairs(c, f, list(f)) },
		"plain":      func(f string) { rules.Plain = list(f) },
		"allow":      func(f string) { rules.Permissions = list(f) },
		"provider":   func(f string) { rules.Providers = list(f) },
		"schedules":  func(f string) { rules.Schedules = c.Bool(f) },
		"old-jobs":   func(f string) { rules.OldJobs = c.Bool(f) },
		"old-alarms": func(f string) { rules.OldAlarms = c.Bool(f) },
	} {
		if c.IsSet(flag) {
			edit(flag)
		}
	}
	return err
}

func printPreviews(c *client.Client, rules *pb.PreviewRules, all []*pb.Preview) error {
	l := previewList{
		preview.Domain(rules), preview.TTL(rules).Seconds(), rules.GetPublic(), rules.GetBasicAuth(), rules.GetSecrets(),
		rules.GetPlain(), rules.GetPermissions(), rules.GetProviders(), rules.GetSchedules(), rules.GetOldJobs(), rules.GetOldAlarms(),
		[]*api.Preview{},
	}
	var rows [][]string
	for _, one := range all {
		p := api.FromPreview(one)
		l.Previews, rows = append(l.Previews, p), append(rows, []string{p.App, p.State, output.Moment(p.ClonedAt), expiryOf(p)})
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, l)
	}
	var secrets []string
	for _, variable := range slices.Sorted(maps.Keys(l.Secrets)) {
		secrets = append(secrets, variable+"="+l.Secrets[variable])
	}
	if err := output.Fields(c.IO.Out, []output.Field{
		{Name: "domain", Value: l.Domain}, {Name: "ttl", Value: output.Lasted(preview.TTL(rules))},
		{Name: "public", Value: fmt.Sprint(l.Public)}, {Name: "basic-auth", Value: l.BasicAuth},
		{Name: "secret", Value: strings.Join(secrets, ",")}, {Name: "plain", Value: strings.Join(l.Plain, ",")},
		{Name: "allow", Value: strings.Join(l.Allow, ",")},
		{Name: "provider", Value: strings.Join(l.Providers, ",")}, {Name: "schedules", Value: fmt.Sprint(l.Schedules)},
		{Name: "old-jobs", Value: fmt.Sprint(l.OldJobs)}, {Name: "old-alarms", Value: fmt.Sprint(l.OldAlarms)},
	}); err != nil {
		return err
	}
	fmt.Fprintln(c.IO.Out)
	return output.Table(c.IO.Out, []output.Column{
		{Heading: "PREVIEW"}, {Heading: "STATE"}, {Heading: "DATA FROM", Spare: 1}, {Heading: "EXPIRES"},
	}, rows)
}

func expiryOf(p *api.Preview) string {
	if p.State == "removing" || p.ExpiresAt == nil {
		return "now"
	}
	return "in " + output.Lasted(time.Until(*p.ExpiresAt))
}

// withPreviewColumns extends the table of apps if some are previews.
func withPreviewColumns(apps []api.App, columns []output.Column, rows [][]string) []output.Column {
	if !slices.ContainsFunc(apps, func(a api.App) bool { return a.Preview != nil }) {
		return columns
	}
	for n, app := range apps {
		if app.Preview == nil {
			rows[n] = append(rows[n], "", "")
		} else {
			rows[n] = append(rows[n], app.Preview.Of, expiryOf(app.Preview))
		}
	}
	return append(columns, output.Column{Heading: "PREVIEW OF"}, output.Column{Heading: "EXPIRES"})
}

// checkPreviewName keeps an unset variable of CI from making a command act on production.
func checkPreviewName(c *cli.Context) error {
	if name := strings.TrimSpace(c.String("preview")); c.IsSet("preview") && (name == "" || name[0] == '-') {
		return usage.Errorf(c, "--preview needs a name, such as the number of a pull request or a branch")
	}
	return nil
}

// removedPreview is the JSON output of app rm for a preview.
type removedPreview struct {
	App     string `json:"app"`
	Changed bool   `json:"changed"`
}

// removePreview reports whether app rm means a preview, and then removes that.
func removePreview(ctx context.Context, c *client.Client) (meant bool, _ error) {
	args, err := usage.Exactly(c.Context, "APP")
	if err = cmp.Or(checkPreviewName(c.Context), err); err != nil {
		return true, err
	}
	app, of := args[0], ""
	if c.IsSet("preview") {
		app, of = preview.AppName(app, c.String("preview")), app
	}
	all, err := client.Ask(ctx, c, c.Previews.ListPreviews, &pb.ListPreviewsRequest{App: of})
	if err != nil {
		return true, err
	}
	n := slices.IndexFunc(all.GetPreviews(), func(p *pb.Preview) bool { return p.GetApp() == app })
	result := "There is no preview %s.\n"
	if n < 0 && !c.IsSet("preview") {
		return false, nil
	}
	for gone := n < 0; !gone; {
		p := all.GetPreviews()[n]
		resp, err := client.Ask(ctx, c, c.Previews.RemovePreview, &pb.RemovePreviewRequest{App: p.GetOf(), PreviewId: p.GetPreviewId()})
		if err != nil {
			return true, err
		}
		gone, result = resp.GetGone(), "The preview %s was removed with its data.\n"
	}
	if c.IO.JSON {
		return true, output.JSON(c.IO.Out, removedPreview{app, n >= 0})
	}
	_, err = fmt.Fprintf(c.IO.Out, result, app)
	return true, err
}

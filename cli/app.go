package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/appdata"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/snapshot"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func appCommand() *cli.Command {
	yes := func() cli.Flag {
		return &cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "replace or delete data without asking"}
	}
	to := func() cli.Flag {
		return &cli.StringFlag{Name: "to", Usage: "use the data as of this `TIME`, such as 5m (ago), 14:05 or \"before release 12\""}
	}
	return &cli.Command{
		Name:      "app",
		Usage:     "manage deployed apps",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name: "ls", Usage: "list apps", ArgsUsage: " ",
				Description: "RELEASE is the last successful release. STATE, AGE and BY describe the newest release.\n\n" +
					"SURVIVES says whether the app would survive the loss of any one host. HISTORY is how far back\n" +
					"`wasmatrix app restore` can take all of its data. BACKUP is the age of the continuous backup. Notes\n" +
					"below the table give the reason for each answer that needs attention.",
				Flags: client.Flags(flags.IDs()), Action: client.Action(client.Query(listApps)),
			},
			{
				Name: "inspect", Usage: "show the components of an app", ArgsUsage: "APP",
				Flags: client.Flags(), Action: client.Action(client.Query(inspectApp)),
			},
			{
				Name: "releases", Usage: "list the last 20 releases of an app", ArgsUsage: "APP",
				Flags: client.Flags(), Action: client.Action(client.Query(listReleases)),
			},
			renamed(logsCommand(), "logs", "APP", "show the output of an app, like `wasmatrix logs`"),
			previewsCommand(),
			previewPasswordCommand(),
			{
				Name: "rollback", Usage: "deploy an earlier release again", ArgsUsage: "APP [RELEASE]",
				Description: "Without RELEASE, the command deploys the last successful release that differs from the current one. Data\n" +
					"is not rolled back. A rollback is a new release, so a second one undoes the first. The modules and files\n" +
					"of five successful releases are kept. The exit codes are those of `wasmatrix deploy`.\n\n" +
					"Secrets that later deploys have changed get their earlier values back, for up to 7 days. A value from\n" +
					"`wasmatrix secret set` stays.",
				Flags: client.Flags(), Action: client.Action(client.Interruptible(rollBackApp)),
			},
			{
				Name: "restart", Usage: "restart an app or a component", ArgsUsage: "APP[.COMPONENT]",
				Description: "Replaces the instances as a deploy would, with the same settings. Instances that were stopped or have\n" +
					"crashed start, too. Migrations, steps and tasks don't run. The exit codes are those of\n" +
					"`wasmatrix deploy`.",
				Flags: client.Flags(), Action: client.Action(client.Interruptible(restartApp)),
			},
			{
				Name: "scale", Usage: "change the number of a component's instances", ArgsUsage: "APP.COMPONENT COUNT",
				Description: "Deploys the current release again, with another count. Like any deploy, that reverts manual changes, and\n" +
					"repeats failed tasks. Migrations and steps don't run. The next deploy sets the count of the app file again.\n" +
					"APP is enough if it has one component. The exit codes are those of `wasmatrix deploy`.",
				Flags: client.Flags(), Action: client.Action(client.Interruptible(scaleApp)),
			},
			{
				Name: "cancel", Usage: "cancel and undo the trial, release or restore in progress", ArgsUsage: "APP",
				Description: "A release step or task that still runs is stopped. Data that migrations and release steps have written\n" +
					"is kept.",
				Flags: client.Flags(), Action: client.Action(client.Interruptible(cancelRelease)),
			},
			{
				Name: "maintenance", Usage: "turn an app's maintenance page (status 503) on or off", ArgsUsage: "APP on|off",
				Description: "The instances keep running, and so do schedules. Deploys work as usual, and don't end the maintenance.",
				Flags:       client.Flags(), Action: client.Action(setMaintenance),
			},
			{
				Name: "rm", Usage: "stop all components of an app, and delete its releases", ArgsUsage: "APP",
				Description: "The app's secrets are kept. Its data is kept unless you give --data, which also works for an app that\n" +
					"was already removed. Removing a preview always deletes its data and secrets.",
				Flags: client.Flags(&cli.BoolFlag{Name: "data", Usage: "also delete the app's databases, keys, blobs and volumes"}, yes(),
					&cli.StringFlag{Name: "preview", Usage: "remove only the app's preview `NAME`, if it exists"}),
				Action: client.Action(removeApp),
			},
			{
				Name: "restore", Usage: "restore an app's data to a point in time", ArgsUsage: "APP",
				Description: "Restores the app's databases, key-value data, blobs and volumes. The app is stopped during the restore.\n" +
					"The code, and the secrets that deploys have set, change only with --with-release.\n\n" +
					"The command lists the changes before it asks for confirmation, and afterwards prints how to undo them.\n" +
					"If the command is interrupted, the cluster finishes the restore. An interrupted restore with --from is\n" +
					"undone instead.",
				Flags: client.Flags(snapshot.SourceFlags(to(), yes(), snapshot.CompleteFlag(), snapshot.IncompleteFlag(),
					&cli.StringFlag{Name: "from", Usage: "take the data from the backup at this `URL`, or from a snapshot file"},
					&cli.BoolFlag{Name: "with-release", Usage: "also roll back to the release that was running at that time"},
					&cli.BoolFlag{Name: "plan", Usage: "only show what would change"},
				)...),
				Action: client.Action(appdata.Restore),
			},
			{
				Name: "clone", Usage: "copy an app's data to a new app", ArgsUsage: "APP NEW",
				Description: "The copy is from a single point in time, and excludes pending jobs and alarms, routes and secrets.\n" +
					"Copied blobs use no extra disk space. To use the copy, deploy an app named NEW.",
				Flags: client.Flags(to(),
					&cli.BoolFlag{Name: "old-alarms", Usage: "let the copy run the pending alarms of the app's objects, too"}),
				Action: client.Action(appdata.Clone),
			},
			{
				Name: "erase-history", Usage: "erase deleted and overwritten data of an app from the history", ArgsUsage: "APP",
				Description: "Current data is kept. Afterwards, you can restore earlier states only from a snapshot or a backup.\n" +
					"The earlier values of the app's secrets are erased, too.",
				Flags: client.Flags(yes()), Action: client.Action(appdata.EraseHistory),
			},
		},
	}
}

// namedApp returns the app that the first argument names. most is how many arguments there may be.
func namedApp(ctx context.Context, c *client.Client, most int) (api.App, error) {
	return findApp(ctx, c, most, c.FetchApps)
}

func findApp(
	ctx context.Context, c *client.Client, most int, fetch func(context.Context, string) ([]api.App, error),
) (app api.App, err error) {
	name := c.Args().First()
	switch {
	case name == "":
		return app, usage.Errorf(c.Context, "APP is missing")
	case c.Args().Len() > most:
		return app, usage.Errorf(c.Context, "unexpected argument %q", c.Args().Get(most))
	}
	apps, err := fetch(ctx, name)
	if err != nil {
		return app, err
	}
	if len(apps) == 0 {
		return app, noApp(ctx, c, name)
	}
	return apps[0], nil
}

func listApps(ctx context.Context, c *client.Client) error {
	fetch := c.AssessApps
	if c.OnlyIDs() && !c.IO.JSON {
		fetch = c.FetchApps
	}
	apps, err := fetch(ctx, "")
	switch {
	case err != nil:
		return err
	case c.IO.JSON:
		return output.JSON(c.IO.Out, apps)
	case c.OnlyIDs():
		return output.IDs(c.IO.Out, apps, func(a api.App) string { return a.Name }, 64) // names are not shortened
	}
	var rows [][]string
	for _, app := range apps {
		var running, count uint32
		var routes []api.HTTPRoute
		for _, one := range app.Components {
			running, count, routes = running+one.Running, count+one.Count, append(routes, one.HTTP...)
		}
		newest := api.FoldRestores(app.Releases)[0]
		state := newest.Word()
		if app.Maintenance && newest.EndedAt != nil {
			state = "maintenance"
		}
		rows = append(rows, []string{
			app.Name, releaseNumber(app), fmt.Sprintf("%d/%d", running, count), fmt.Sprint(newest.Number), state,
			output.Age(newest.StartedAt, time.Now()), newest.DeployedBy, view.RouteWords(routes),
		})
	}
	columns := withPreviewColumns(apps, []output.Column{
		{Heading: "APP"}, {Heading: "RELEASE"}, {Heading: "RUNNING"}, {Heading: "NEWEST"}, {Heading: "STATE", States: true},
		{Heading: "AGE", Spare: 3}, {Heading: "BY", Least: 8, Spare: 4}, {Heading: "ROUTES", Least: 12, Spare: 2},
	}, rows)
	if err := output.Table(c.IO.Out, view.WithSafetyColumns(apps, columns, rows), rows); err != nil {
		return err
	}
	for _, note := range view.SafetyNotes(apps) {
		c.IO.Note("%s", note)
	}
	return nil
}

func releaseNumber(app api.App) string {
	if app.Release == 0 {
		return "none"
	}
	return fmt.Sprint(app.Release)
}

func inspectApp(ctx context.Context, c *client.Client) error {
	app, err := findApp(ctx, c, 1, c.AssessApps)
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, app)
	}
	all := []output.Field{{Name: "app", Value: app.Name}, {Name: "release", Value: releaseNumber(app)}}
	if n := slices.IndexFunc(app.Releases, func(r api.Release) bool { return r.Number == app.Release }); n >= 0 {
		all = append(all, output.Field{
			Name: "deployed", Value: output.Moment(app.Releases[n].StartedAt) + " by " + app.Releases[n].DeployedBy,
		})
	}
	if p := app.Preview; p != nil {
		all = append(all, output.Field{Name: "preview", Value: "of " + p.Of + ", expires " + expiryOf(p)})
	}
	if app.Maintenance {
		all = append(all, output.Field{Name: "maintenance", Value: "on"})
	}
	if r := api.FoldRestores(app.Releases)[0]; r.State != "succeeded" || len(r.FailedTasks) > 0 {
		all = append(all, output.Field{
			Name: fmt.Sprint("release ", r.Number), Value: r.Word() + ": " + deploy.ReleaseSummary(r),
		})
	}
	if err := output.Fields(c.IO.Out, append(all, view.SafetyFields(app.Safety)...)); err != nil {
		return err
	}
	var rows [][]string
	for _, one := range app.Components {
		if one.ReleaseStep {
			one.Schedule = "each release"
		}
		rows = append(rows, []string{
			one.Name, fmt.Sprintf("%d/%d", one.Running, one.Count), one.ModuleHash[:min(len(one.ModuleHash), output.ShortestHash)],
			view.RouteWords(one.HTTP), cmp.Or(one.Schedule, api.Work(one.Queue, one.OnMessage)),
		})
	}
	fmt.Fprintln(c.IO.Out)
	return output.Table(c.IO.Out, []output.Column{
		{Heading: "COMPONENT"}, {Heading: "RUNNING"}, {Heading: "MODULE", Spare: 2}, {Heading: "ROUTES", Least: 12},
		{Heading: "SCHEDULE", Least: 12, Spare: 1},
	}, rows)
}

func listReleases(ctx context.Context, c *client.Client) error {
	app, err := namedApp(ctx, c, 1)
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, app.Releases)
	}
	var rows [][]string
	for _, r := range api.FoldRestores(app.Releases) {
		rows = append(rows, []string{
			fmt.Sprint(r.Number), r.Word(), output.Moment(r.StartedAt), r.DeployedBy, deploy.ReleaseSummary(r),
		})
	}
	return output.Table(c.IO.Out, []output.Column{
		{Heading: "RELEASE"}, {Heading: "STATE", States: true}, {Heading: "STARTED", Spare: 1}, {Heading: "BY", Least: 8},
		{Heading: "CHANGES", Least: 16},
	}, rows)
}

func rollBackApp(ctx context.Context, c *client.Client) error {
	var number uint64
	if c.Args().Len() > 1 {
		var err error
		if number, err = strconv.ParseUint(strings.TrimLeft(c.Args().Get(1), "v#"), 10, 32); err != nil || number == 0 {
			return usage.Errorf(c.Context, "release %q: must be a number from `wasmatrix app releases %s`", c.Args().Get(1),
				c.Args().First())
		}
	}
	app, err := namedApp(ctx, c, 2)
	if err != nil {
		return err
	}
	return deploy.Release(ctx, c, &pb.StartReleaseRequest{App: app.Name, RollbackTo: new(uint32(number))})
}

func restartApp(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "APP")
	if err != nil {
		return err
	}
	app, component, dotted := strings.Cut(args[0], ".")
	if app == "" || dotted && component == "" {
		return usage.Errorf(c.Context, "%q: must be APP or APP.COMPONENT", args[0])
	}
	return deploy.Release(ctx, c, &pb.StartReleaseRequest{App: app, Restart: &component})
}

func scaleApp(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "APP.COMPONENT", "COUNT")
	if err != nil {
		return err
	}
	count, err := strconv.ParseUint(strings.TrimSpace(args[1]), 10, 32)
	if err != nil {
		return usage.Errorf(c.Context, "COUNT %q: must be 0 or a larger whole number", args[1])
	}
	name, err := componentName(ctx, c, args[0])
	if err != nil {
		return err
	}
	app, component, _ := strings.Cut(name, ".")
	return deploy.Release(ctx, c, &pb.StartReleaseRequest{App: app, Scale: &pb.Component{Name: component, Count: uint32(count)}})
}

func removeApp(ctx context.Context, c *client.Client) error {
	if meant, err := removePreview(ctx, c); meant {
		return err
	}
	if c.Bool("data") {
		return appdata.Remove(ctx, c)
	}
	return client.Interruptible(removeInstances)(ctx, c)
}

func removeInstances(ctx context.Context, c *client.Client) error {
	app, err := namedApp(ctx, c, 1)
	if err != nil {
		return err
	}
	return c.WithFailover(ctx, func(ctx context.Context, c *client.Client) error {
		err := deploy.Release(ctx, c, &pb.StartReleaseRequest{App: app.Name, Removal: true})
		if err == nil && !c.IO.JSON {
			appdata.NoteKept(ctx, c, app.Name)
		}
		return err
	})
}

func cancelRelease(ctx context.Context, c *client.Client) error {
	if c.NArg() == 1 {
		if found, err := appdata.Cancel(ctx, c, c.Args().First()); found || err != nil {
			return err
		}
	}
	app, err := namedApp(ctx, c, 1)
	if err == nil && app.Releases[0].EndedAt != nil || rpc.CodeOf(err) == rpc.AppNotFound {
		if found, err := deploy.CancelTrials(ctx, c, c.Args().First()); found || err != nil {
			return err
		}
	}
	if err != nil {
		return err
	}
	return deploy.Cancel(ctx, c, app.Releases[0])
}

// maintenance is the JSON output of app maintenance.
type maintenance struct {
	App         string `json:"app"`
	Maintenance bool   `json:"maintenance"`
}

func setMaintenance(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "APP", "on or off")
	if err != nil {
		return err
	}
	word, err := flags.Boolean(args[1])
	if err != nil {
		return usage.Errorf(c.Context, "%q: must be on or off, after the name of the app", args[1])
	}
	req := &pb.SetMaintenanceRequest{App: args[0], On: word == "true"}
	switch _, err := client.Ask(ctx, c, c.Apps.SetMaintenance, req); {
	case err != nil:
		return err
	case c.IO.JSON:
		return output.JSON(c.IO.Out, maintenance{req.GetApp(), req.GetOn()})
	case req.GetOn():
		_, err = fmt.Fprintf(c.IO.Out, "%s answers with status 503, until `wasmatrix app maintenance %[1]s off`.\n", args[0])
		return err
	}
	_, err = fmt.Fprintf(c.IO.Out, "%s gets its requests.\n", args[0])
	return err
}

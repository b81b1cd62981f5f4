package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func appCommand() *cli.Command {
	return &cli.Command{
		Name:      "app",
		Usage:     "manage deployed apps",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name: "ls", Usage: "list apps", ArgsUsage: " ",
				Description: "RELEASE is the last one that succeeded. STATE, AGE and BY describe the newest one.",
				Flags:       clientFlags(idsFlag()), Action: asClient(query(listApps)),
			},
			{
				Name: "inspect", Usage: "show the components of an app", ArgsUsage: "APP",
				Flags: clientFlags(), Action: asClient(query(inspectApp)),
			},
			{
				Name: "releases", Usage: "list the last 20 releases of an app", ArgsUsage: "APP",
				Flags: clientFlags(), Action: asClient(query(listReleases)),
			},
			{
				Name: "rollback", Usage: "deploy an earlier release again", ArgsUsage: "APP [RELEASE]",
				Description: "Without RELEASE, it returns to the last successful release that was different. A rollback is a\n" +
					"new release, so a second one undoes the first. The modules and files of five successful releases are kept.\n" +
					"The exit codes are those of `wasmatrix deploy`.",
				Flags: clientFlags(), Action: asClient(interruptible(rollBackApp)),
			},
			{
				Name: "rm", Usage: "stop all components of an app, and delete its releases", ArgsUsage: "APP",
				Description: "Secrets and the data that the app has stored are kept.",
				Flags:       clientFlags(), Action: asClient(interruptible(removeApp)),
			},
		},
	}
}

// fetchApps returns the app with a name, or all apps.
func (c *client) fetchApps(ctx context.Context, name string) ([]api.App, error) {
	resp, err := ask(ctx, c, c.apps.ListApps, &pb.ListAppsRequest{Name: name})
	c.noteCopy(resp.GetCopy())
	apps := []api.App{}
	for _, app := range resp.GetApps() {
		apps = append(apps, api.FromApp(app))
	}
	return apps, err
}

// namedApp returns the app that the first argument names. most is how many arguments there may be.
func namedApp(ctx context.Context, c *client, most int) (app api.App, err error) {
	name := c.Args().First()
	switch {
	case name == "":
		return app, usagef(c.Context, "APP is missing")
	case c.Args().Len() > most:
		return app, usagef(c.Context, "unexpected argument %q", c.Args().Get(most))
	}
	apps, err := c.fetchApps(ctx, name)
	if err != nil {
		return app, err
	}
	if len(apps) == 0 {
		return app, rpc.Errorf(rpc.AppNotFound, "no app has the name %q; list apps with `wasmatrix app ls`", name)
	}
	return apps[0], nil
}

func listApps(ctx context.Context, c *client) error {
	if _, err := exactly(c.Context); err != nil {
		return err
	}
	apps, err := c.fetchApps(ctx, "")
	switch {
	case err != nil:
		return err
	case c.IO.JSON:
		return printJSON(c.IO.Out, apps)
	case c.onlyIDs():
		return printIDs(c.IO.Out, apps, func(a api.App) string { return a.Name }, 64) // names are not shortened
	}
	var rows [][]string
	for _, app := range apps {
		var running, count uint32
		var routes []api.HTTPRoute
		for _, one := range app.Components {
			running, count, routes = running+one.Running, count+one.Count, append(routes, one.HTTP...)
		}
		newest := app.Releases[0]
		rows = append(rows, []string{
			app.Name, releaseNumber(app), fmt.Sprintf("%d/%d", running, count), fmt.Sprint(newest.Number), releaseState(newest),
			age(newest.StartedAt, time.Now()), newest.DeployedBy, routeWords(routes),
		})
	}
	return table(c.IO.Out, []column{
		{heading: "APP"}, {heading: "RELEASE"}, {heading: "RUNNING"}, {heading: "NEWEST"}, {heading: "STATE", states: true},
		{heading: "AGE", spare: 1}, {heading: "BY", least: 8, spare: 3}, {heading: "ROUTES", least: 12, spare: 2},
	}, rows)
}

func releaseNumber(app api.App) string {
	if app.Release == 0 {
		return "none"
	}
	return fmt.Sprint(app.Release)
}

// releaseState avoids the word running, which people read as the state of the app.
func releaseState(r api.Release) string {
	switch {
	case r.State != "running":
		return r.State
	case r.Removal:
		return "removing"
	}
	return "deploying"
}

func inspectApp(ctx context.Context, c *client) error {
	app, err := namedApp(ctx, c, 1)
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return printJSON(c.IO.Out, app)
	}
	all := []field{{"app", app.Name}, {"release", releaseNumber(app)}}
	if n := slices.IndexFunc(app.Releases, func(r api.Release) bool { return r.Number == app.Release }); n >= 0 {
		all = append(all, field{"deployed", moment(app.Releases[n].StartedAt) + " by " + app.Releases[n].DeployedBy})
	}
	if r := app.Releases[0]; r.Number != app.Release {
		all = append(all, field{fmt.Sprint("release ", r.Number), releaseState(r) + ": " + releaseSummary(r)})
	}
	if err := fields(c.IO.Out, all); err != nil {
		return err
	}
	var rows [][]string
	for _, one := range app.Components {
		rows = append(rows, []string{
			one.Name, fmt.Sprintf("%d/%d", one.Running, one.Count), one.ModuleHash[:min(len(one.ModuleHash), shortestHash)],
			routeWords(one.HTTP), one.Schedule,
		})
	}
	fmt.Fprintln(c.IO.Out)
	return table(c.IO.Out, []column{
		{heading: "COMPONENT"}, {heading: "RUNNING"}, {heading: "MODULE", spare: 2}, {heading: "ROUTES", least: 12},
		{heading: "SCHEDULE", least: 12, spare: 1},
	}, rows)
}

func listReleases(ctx context.Context, c *client) error {
	app, err := namedApp(ctx, c, 1)
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return printJSON(c.IO.Out, app.Releases)
	}
	var rows [][]string
	for _, r := range app.Releases {
		rows = append(rows, []string{fmt.Sprint(r.Number), releaseState(r), moment(r.StartedAt), r.DeployedBy, releaseSummary(r)})
	}
	return table(c.IO.Out, []column{
		{heading: "RELEASE"}, {heading: "STATE", states: true}, {heading: "STARTED", spare: 1}, {heading: "BY", least: 8},
		{heading: "CHANGES", least: 16},
	}, rows)
}

// releaseSummary says in one line what a release has changed, or why it has failed.
func releaseSummary(r api.Release) string {
	var words []string
	if r.RollbackTo > 0 {
		words = append(words, fmt.Sprintf("rollback to %d:", r.RollbackTo))
	}
	if len(r.NotUndone) > 0 {
		words = append(words, "not undone for "+strings.Join(r.NotUndone, ", ")+";")
	}
	if r.Error != "" {
		return strings.Join(append(words, r.FailedComponent+":", r.Error), " ")
	}
	for _, c := range r.Changes {
		words = append(words, changeMarks[c.Kind].sign+c.Component)
	}
	return strings.Join(words, " ")
}

func rollBackApp(ctx context.Context, c *client) error {
	var number uint64
	if c.Args().Len() > 1 {
		var err error
		if number, err = strconv.ParseUint(strings.TrimLeft(c.Args().Get(1), "v#"), 10, 32); err != nil || number == 0 {
			return usagef(c.Context, "release %q: must be a number from `wasmatrix app releases %s`", c.Args().Get(1), c.Args().First())
		}
	}
	app, err := namedApp(ctx, c, 2)
	if err != nil {
		return err
	}
	return runRelease(ctx, c, &pb.StartReleaseRequest{App: app.Name, RollbackTo: new(uint32(number))})
}

func removeApp(ctx context.Context, c *client) error {
	app, err := namedApp(ctx, c, 1)
	if err != nil {
		return err
	}
	return runRelease(ctx, c, &pb.StartReleaseRequest{App: app.Name, Removal: true})
}

// apps suggests the names of apps.
func (a asker) apps() proposals {
	return a.from(func(ctx context.Context, conn *grpc.ClientConn) (p proposals) {
		resp, err := pb.NewAppServiceClient(conn).ListApps(ctx, &pb.ListAppsRequest{})
		if err != nil {
			return p
		}
		for _, app := range resp.GetApps() {
			p.words = append(p.words, proposal{app.GetName(), fmt.Sprint("release ", app.GetCurrent())})
		}
		return p
	})
}

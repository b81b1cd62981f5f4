package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func objectCommand() *cli.Command {
	return &cli.Command{
		Name:      "object",
		Usage:     "list and delete Durable Objects",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name: "ls", Usage: "list the objects that have data, with their databases", ArgsUsage: "APP [CLASS]",
				Description: "`wasmatrix sql DATABASE` reads and changes the data of an object.",
				Flags: client.Flags(
					&cli.StringFlag{Name: "name", Usage: "list only the objects with this `NAME` or id"},
					&cli.GenericFlag{Name: "limit", Value: flags.Whole(1000), Usage: "list at most `N` objects; 0 for all"},
				),
				Action: client.Action(listObjects),
			},
			{
				Name: "rm", Usage: "delete the data of all objects of a class", ArgsUsage: "APP CLASS",
				Description: "This works even if the app still uses the class. `wasmatrix sql --delete` deletes a single object.",
				Flags:       client.Flags(&cli.BoolFlag{Name: "yes", Usage: "delete without asking"}),
				Action:      client.Action(removeObjects),
			},
		},
	}
}

// object is a line of `object ls`.
type object struct {
	Class     string     `json:"class"`
	Name      *string    `json:"name"`
	ID        string     `json:"id"`
	Database  string     `json:"database"`
	SizeBytes uint64     `json:"size_bytes"`
	Alarm     *time.Time `json:"alarm"`
}

// chosenClasses returns the classes of the arguments, and all databases. A class that the app no
// longer has counts if it has objects.
func chosenClasses(ctx context.Context, c *client.Client) ([]fact.Class, []*pb.Database, error) {
	app, name := c.Args().First(), c.Args().Get(1)
	apps, err := client.Ask(ctx, c, c.Apps.ListApps, &pb.ListAppsRequest{Brief: true})
	if err != nil {
		return nil, nil, err
	}
	all, err := database.List(ctx, c)
	var classes []fact.Class
	at := slices.IndexFunc(apps.GetApps(), func(a *pb.App) bool { return a.GetName() == app })
	if at >= 0 {
		classes = fact.OwnClasses(fact.SpecsOf(apps.GetApps()[at].GetComponents())...)
	}
	names, former := []string{}, fact.Class{App: app, Name: name, Stored: name}
	for _, class := range classes {
		if names = append(names, class.Name); class.Name == name {
			return []fact.Class{class}, all, err
		}
	}
	renamed := slices.ContainsFunc(classes, func(class fact.Class) bool { return class.Stored == name })
	switch {
	case err != nil || at >= 0 && name == "":
		return classes, all, err
	case !renamed && len(database.ObjectsOf(all, former)) > 0:
		return []fact.Class{former}, all, nil
	case at < 0:
		return nil, nil, rpc.Errorf(rpc.AppNotFound,
			"there is no app %q; see `wasmatrix app ls`, or name the CLASS of an instance", app)
	}
	return nil, nil, rpc.Errorf(rpc.InvalidRequest, "%s has no class %q; it has %s",
		app, name, cmp.Or(strings.Join(names, ", "), "none"))
}

func listObjects(ctx context.Context, c *client.Client) error {
	if _, err := usage.Exactly(c.Context, "APP", "CLASS"); err != nil && c.NArg() != 1 {
		return err
	}
	classes, databases, err := chosenClasses(ctx, c)
	if err != nil {
		return err
	}
	all := []*object{}
	for _, class := range classes {
		wanted := class.Find(c.String("name"))
		for _, d := range database.ObjectsOf(databases, class) {
			if id, _ := class.ID(d.GetName()); !c.IsSet("name") || slices.Contains(wanted, d.GetName()) {
				all = append(all, &object{Class: class.Name, ID: id, Database: d.GetName(), SizeBytes: d.GetSizeBytes()})
			}
		}
	}
	if limit := c.Int("limit"); limit > 0 && len(all) > limit {
		c.IO.Remark("these are %d of %d objects; --name finds one, and --limit 0 lists all", limit, len(all))
		all = all[:limit]
	}
	reading, ctx := errgroup.WithContext(ctx)
	reading.SetLimit(database.ObjectsAtOnce)
	for _, o := range all {
		reading.Go(func() error { return c.Persist(ctx, func(ctx context.Context) error { return o.read(ctx, c) }) })
	}
	if err := reading.Wait(); err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, all)
	}
	return printObjects(c, all)
}

// read sets the name and the alarm.
func (o *object) read(ctx context.Context, c *client.Client) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r, err := restore.Connect(ctx, c.Data, capability.TypeSQL, o.Database)(ctx, capability.Statement{Text: fact.ObjectQuery})
	alarm, rest, _ := r.Rows.Next()
	if alarm.Int > 0 {
		o.Alarm = new(time.UnixMilli(min(alarm.Int, lastTime)).UTC())
	}
	if name, _, _ := rest.Next(); name.Kind == capability.Text {
		o.Name = new(string(name.Bytes))
	}
	return err
}

// lastTime is the end of the year 9999 in milliseconds. JSON has no later one.
const lastTime = 253402300799999

func printObjects(c *client.Client, all []*object) error {
	var rows [][]string
	for _, o := range all {
		rows = append(rows, []string{o.Class, *cmp.Or(o.Name, &o.ID), o.Database, output.Size(o.SizeBytes), output.ToSecond(o.Alarm)})
	}
	slices.SortFunc(rows, slices.Compare)
	columns := []output.Column{{Heading: "CLASS"}, {Heading: "NAME"}, {Heading: "DATABASE"}, {Heading: "SIZE"}, {Heading: "ALARM"}}
	return output.Table(c.IO.Out, columns, rows)
}

func removeObjects(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "APP", "CLASS")
	if err != nil || args[1] == "" {
		return cmp.Or(err, usage.Errorf(c.Context, "CLASS is empty"))
	}
	classes, databases, err := chosenClasses(ctx, c)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("delete all objects of the class %s (%d)", args[1], len(database.ObjectsOf(databases, classes[0])))
	switch {
	case c.Bool("yes"):
	case !c.IO.Interactive():
		return rpc.Errorf(rpc.InvalidRequest, "this would %s; add --yes to do that", what)
	case !c.IO.Agrees("Really " + what + "?"):
		return rpc.Errorf(rpc.InvalidRequest, "nothing was changed")
	}
	count, err := database.DeleteObjects(ctx, c, classes[0])
	if err != nil {
		return err
	}
	return c.IO.Result(map[string]int{"deleted": count}, "deleted all objects of the class %s (%d)", args[1], count)
}

package cli

import (
	"context"
	"math"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func psCommand() *cli.Command {
	return &cli.Command{
		Name:        "ps",
		Usage:       "list instances",
		ArgsUsage:   " ",
		Description: "Lists running instances, or all with --all. A terminal shows shortened ids; pipes and JSON get full ids.",
		Flags: client.Flags(
			&cli.BoolFlag{
				Name: "all", Aliases: []string{"a"}, EnvVars: flags.Env("all"),
				Usage: "include instances that have ended",
			},
			&cli.StringFlag{Name: "name", Usage: "only instances with this `NAME`"},
			&cli.StringFlag{Name: "node", Usage: "only instances on this `NODE` (name or id)", EnvVars: flags.Env("node")},
			&cli.StringFlag{
				Name: "filter", EnvVars: flags.Env("filter"),
				Usage: "only instances with this `TEXT` in their id, name, module hash, node name or last error; ignores case",
			},
			&cli.StringSliceFlag{
				Name: "status", EnvVars: flags.Env("status"),
				Usage: "only instances with this `STATUS`: " + strings.Join(api.Statuses(), ", ") + "; repeatable or comma-separated",
			},
			&cli.StringFlag{
				Name: "sort", Value: "created", EnvVars: flags.Env("sort"),
				Usage: "sort by this `KEY`: " + strings.Join(api.Sorts(), ", "),
			},
			&cli.BoolFlag{
				Name: "reverse", Aliases: []string{"r"}, EnvVars: flags.Env("reverse"),
				Usage: "reverse the order",
			},
			flags.IDs(),
			&cli.GenericFlag{
				Name: "limit", Value: flags.Natural(), Usage: "show at most `N` instances; 0 shows all", EnvVars: flags.Env("limit"),
			},
		),
		Action: client.Action(client.Query(func(ctx context.Context, c *client.Client) error {
			req, err := listRequest(c.Context)
			if err != nil {
				return err
			}
			list, err := c.ListInstances(ctx, req)
			if err != nil {
				return err
			}
			if rest := list.Total - len(list.Instances); rest > 0 {
				c.IO.Note("%d more instances are not shown (--limit %d)", rest, req.GetLimit())
			}
			if list.Total == 0 {
				noteApp(ctx, c, req.GetName())
			}
			instances := api.FromInstances(list.Instances)
			if c.OnlyIDs() {
				return output.IDs(c.IO.Out, instances, func(i api.Instance) string { return i.InstanceID }, output.ShortestID)
			}
			return view.Instances(c.IO.Out, c.IO.JSON, instances)
		})),
	}
}

// listRequest converts the flags of ps into a request.
func listRequest(c *cli.Context) (*pb.ListInstancesRequest, error) {
	req := &pb.ListInstancesRequest{
		All: c.Bool("all"), Name: c.String("name"), Node: c.String("node"), Filter: c.String("filter"),
		Descending: c.Bool("reverse"),
	}
	for _, word := range flags.SplitCommas(c.StringSlice("status")) {
		status, ok := api.StatusNamed(word)
		if !ok {
			return nil, usage.Errorf(c, "--status %q: must be one of %s", word, strings.Join(api.Statuses(), ", "))
		}
		req.Statuses = append(req.Statuses, status)
	}
	if key := c.String("sort"); key != "" { // empty if the environment variable is
		sort, ok := api.SortNamed(key)
		if !ok {
			return nil, usage.Errorf(c, "--sort %q: must be one of %s", key, strings.Join(api.Sorts(), ", "))
		}
		req.Sort = sort
	}
	if limit := c.Uint64("limit"); limit <= math.MaxUint32 { // more than that means no limit
		req.Limit = uint32(limit)
	}
	return req, nil
}

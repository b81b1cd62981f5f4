package cli

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func membersCommand() *cli.Command {
	return &cli.Command{
		Name:        "members",
		Usage:       "list the nodes of the cluster",
		ArgsUsage:   " ",
		Description: "Shows the leader's view. Without a leader, it shows the view of the node at --addr.",
		Flags: client.Flags(
			&cli.BoolFlag{
				Name: "load", EnvVars: flags.Env("load"),
				Usage: "show reserved and maximum resources, and what the node processes use",
			},
		),
		Action: client.Action(func(ctx context.Context, c *client.Client) error {
			resp, err := client.Ask(ctx, c, c.Control.ListMembers, &pb.ListMembersRequest{})
			if err != nil {
				return err
			}
			members := api.FromMembers(resp.GetMembers())
			if c.IO.JSON {
				return output.JSON(c.IO.Out, members)
			}
			for _, m := range members {
				if m.Vitals != nil && m.Vitals.DiskProblem != "" {
					defer c.IO.Note("the disk of %s needs attention: %s", m.Name, m.Vitals.DiskProblem) // below the table
				}
			}
			for _, text := range resp.GetWarnings() {
				defer c.IO.Note("%s", text)
			}
			if c.Bool("load") {
				return view.LoadTable(c.IO.Out, members)
			}
			return view.MemberTable(c.IO.Out, members)
		}),
	}
}

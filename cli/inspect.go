package cli

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const inspectOfApps = "for the app, run `wasmatrix app inspect APP`"

func inspectCommand() *cli.Command {
	return &cli.Command{
		Name:        "inspect",
		Usage:       "show details of an instance",
		ArgsUsage:   "REF",
		Description: refHelp + " The name must belong to only one instance.",
		Flags:       client.Flags(),
		Action: client.Action(forInstances(inspectOfApps, client.Query(func(ctx context.Context, c *client.Client) error {
			args, err := usage.Exactly(c.Context, "REF")
			if err != nil {
				return err
			}
			resp, err := client.Ask(ctx, c, c.Control.QueryInstance, &pb.QueryInstanceRequest{Ref: args[0]})
			if err != nil {
				return err
			}
			c.NoteCopy(resp.GetCopy())
			instance := api.FromInstance(resp.GetInstance())
			if silentFor := resp.GetInstance().GetSilentFor(); silentFor != nil {
				c.IO.Note("node %s can't be reached: %s ago, the instance was %s",
					instance.NodeName, output.Lasted(silentFor.AsDuration()), instance.ReportedStatus)
			}
			if c.IO.JSON {
				return output.JSON(c.IO.Out, instance)
			}
			return view.InstanceFields(c.IO.Out, instance)
		}))),
	}
}

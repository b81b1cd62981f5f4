package cli

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const stopOfApps = "`wasmatrix app maintenance APP on` takes the app offline, and `wasmatrix app rm APP` removes it"

func stopCommand() *cli.Command {
	return &cli.Command{
		Name:      "stop",
		Usage:     "stop one or more instances",
		ArgsUsage: "REF...",
		Description: refHelp + " A name stops all instances with that name.\n\n" +
			"An instance that has ended keeps its status. The exception is a crashed instance while a node is\n" +
			"unreachable: the instance is marked as stopped, because that node may be running a copy of it.",
		Flags: client.Flags(),
		Action: client.Action(forInstances(stopOfApps, func(ctx context.Context, c *client.Client) error {
			refs := c.Args().Slice()
			if len(refs) == 0 {
				return usage.Errorf(c.Context, "REF is missing")
			}
			resp, err := client.Ask(ctx, c, c.Control.StopInstance, &pb.StopInstanceRequest{Refs: refs})
			if err != nil {
				return err
			}
			for _, note := range resp.GetNotes() {
				c.IO.Note("%s", note)
			}
			return view.Instances(c.IO.Out, c.IO.JSON, api.FromInstances(resp.GetInstances()))
		})),
	}
}

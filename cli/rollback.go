package cli

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/launch"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const rollbackOfApps = "for the app, run `wasmatrix app rollback APP`"

func rollbackCommand() *cli.Command {
	return &cli.Command{
		Name:      "rollback",
		Usage:     "undo the last update of instances",
		ArgsUsage: "NAME",
		Description: "Replaces all updated instances with this name. A second rollback undoes the first. Permissions that were\n" +
			"revoked since the update stay revoked.\n\n" +
			howUpdatesWork,
		Flags: client.Flags(),
		Action: client.Action(forInstances(rollbackOfApps, func(ctx context.Context, c *client.Client) error {
			args, err := usage.Exactly(c.Context, "NAME")
			if err != nil {
				return err
			}
			return launch.CarryOutUpdate(ctx, c, &pb.Update{Name: args[0], Rollback: true})
		})),
	}
}

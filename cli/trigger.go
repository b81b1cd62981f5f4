package cli

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func triggerCommand() *cli.Command {
	return &cli.Command{
		Name:      "trigger",
		Usage:     "run a cron job now",
		ArgsUsage: "REF",
		Description: refHelp + "\n" +
			"The command returns when the run has started, and fails if another run is in progress. The times of the\n" +
			"schedule stay as they are.\n\n" +
			"    wasmatrix trigger shop.report",
		Flags: client.Flags(),
		Action: client.Action(forInstances("", func(ctx context.Context, c *client.Client) error {
			args, err := usage.Exactly(c.Context, "REF")
			if err != nil {
				return err
			}
			resp, err := client.Ask(ctx, c, c.Schedules.TriggerRun, &pb.TriggerRunRequest{Ref: args[0], TriggerId: uuid.NewString()})
			if err != nil {
				return err
			}
			i := api.FromInstance(resp.GetInstance())
			if c.IO.JSON {
				return output.JSON(c.IO.Out, i)
			}
			_, err = fmt.Fprintf(c.IO.Out, "%s has started a run. Its output: wasmatrix logs --run last %[1]s\n", output.Clean(i.Name))
			return err
		})),
	}
}

package cli

import (
	"context"
	"os"

	"github.com/charmbracelet/x/term"
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/top"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

func topCommand() *cli.Command {
	return &cli.Command{
		Name:      "top",
		Usage:     "show a live view of the cluster",
		ArgsUsage: " ",
		Description: "Shows nodes with their load, instances and recent events. Press Enter to see\n" +
			"the details and output of an instance, or ? for help. The view is read-only.\n" +
			"After an outage it reconnects by itself.\n\n" +
			"In scripts, use `wasmatrix ps`, `wasmatrix members` or `wasmatrix events -f`\n" +
			"instead.",
		Flags: client.Flags(),
		Action: client.Action(func(ctx context.Context, c *client.Client) error {
			out, isFile := c.IO.Out.(*os.File)
			if c.IO.JSON || !isFile || !term.IsTerminal(out.Fd()) || !term.IsTerminal(os.Stdin.Fd()) {
				return usage.Errorf(c.Context, "top needs a terminal; in scripts use `wasmatrix ps`, `wasmatrix members` "+
					"or `wasmatrix events -f`, with -o json")
			}
			return top.Run(ctx, c, out)
		}),
	}
}

package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/launch"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

const howUpdatesWork = "A new instance starts for each old one, and takes over the HTTP requests once it runs. The old\n" +
	"instance gets up to 30 seconds to finish requests in flight, and is then stopped. Without HTTP, old and new\n" +
	"instances overlap for a second. If a new instance fails before then, all instances are rolled back. The\n" +
	"cluster finishes the update even if the command is interrupted.\n\n" +
	"Instances with --on-partition stop must not overlap, so they can be updated only if they are processes\n" +
	"or have a schedule. Such a process stops before its new version starts."

const updateOfApps = "change the app with `wasmatrix deploy`, or with `wasmatrix app scale`"

func updateCommand() *cli.Command {
	own := slices.DeleteFunc(spec.Flags(), func(f cli.Flag) bool {
		return slices.Contains([]string{"name", "count", "process", "project", "omit-dev"}, f.Names()[0])
	})
	own = append([]cli.Flag{&cli.GenericFlag{
		Name: "count", Value: flags.Whole(0), DefaultText: "as many as now",
		Usage: "run `N` instances from now on",
	}}, own...)
	return &cli.Command{
		Name:      "update",
		Usage:     "change the module, settings or number of running instances",
		ArgsUsage: "NAME [MODULE] [-- ARG...]",
		Description: "Replaces all instances with this name. Flags and arguments that you omit keep their values. A repeatable\n" +
			"flag replaces its whole list of values. If you change any setting with a flag, environment variables for\n" +
			"settings, such as WASMATRIX_MEMORY, are ignored. `wasmatrix rollback` undoes an update.\n\n" +
			howUpdatesWork + "\n\n" +
			"    wasmatrix update web web-2.wasm\n" +
			"    wasmatrix update --memory 128MiB --env MODE=fast web\n" +
			"    wasmatrix update --static ./public site\n" +
			"    wasmatrix update --count 5 web",
		Flags: client.Flags(own...),
		Action: client.Action(forInstances(updateOfApps, func(ctx context.Context, c *client.Client) error {
			words := c.Args().Slice()
			if len(words) == 0 {
				return usage.Errorf(c.Context, "NAME is missing")
			}
			if len(words) > 1 && strings.HasPrefix(words[1], "-") && words[1] != "--" {
				return usage.Errorf(c.Context, "flag %q must come before NAME", words[1])
			}
			return launch.Update(ctx, c, words[0], words[1:])
		})),
	}
}

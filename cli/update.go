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

const howUpdatesWork = "For each instance, a new one starts. Once it runs, it gets the HTTP requests, and the old one\n" +
	"finishes those that it has, for up to 30 seconds. Then the old one is stopped. Instances that serve no HTTP\n" +
	"requests run together for a second. If a new instance fails before that, all return to what ran before. The\n" +
	"cluster finishes the update even if the command is interrupted. Instances with --on-partition stop must not run\n" +
	"twice, so they can't be replaced like this, unless they have a schedule."

func updateCommand() *cli.Command {
	own := slices.DeleteFunc(spec.Flags(), func(f cli.Flag) bool {
		return slices.Contains([]string{"name", "count", "process", "project"}, f.Names()[0])
	})
	own = append([]cli.Flag{&cli.GenericFlag{
		Name: "count", Value: flags.Whole(0), DefaultText: "as many as now",
		Usage: "run `N` instances from now on",
	}}, own...)
	return &cli.Command{
		Name:      "update",
		Usage:     "replace running instances by a new module or new settings, or change their number",
		ArgsUsage: "NAME [MODULE] [-- ARG...]",
		Description: "Replaces all instances with this name. Flags and arguments that are not given keep their values. A given flag\n" +
			"replaces all its values, also if it is repeatable. `wasmatrix rollback` undoes an update. If a flag changes\n" +
			"a setting, variables for settings such as WASMATRIX_MEMORY are ignored.\n\n" +
			howUpdatesWork + "\n\n" +
			"    wasmatrix update web web-2.wasm\n" +
			"    wasmatrix update --memory 128MiB --env MODE=fast web\n" +
			"    wasmatrix update --static ./public site\n" +
			"    wasmatrix update --count 5 web",
		Flags: client.Flags(own...),
		Action: client.Action(func(ctx context.Context, c *client.Client) error {
			words := c.Args().Slice()
			if len(words) == 0 {
				return usage.Errorf(c.Context, "NAME is missing")
			}
			if len(words) > 1 && strings.HasPrefix(words[1], "-") && words[1] != "--" {
				return usage.Errorf(c.Context, "flag %q must come before NAME", words[1])
			}
			return launch.Update(ctx, c, words[0], words[1:])
		}),
	}
}

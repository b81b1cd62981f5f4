package cli

import (
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/oneoff"
	"github.com/wasmatrix/wasmatrix/fact"
)

func execCommand() *cli.Command {
	return &cli.Command{
		Name:      "exec",
		Usage:     "run a one-off command with a component's program and data",
		ArgsUsage: "APP.COMPONENT [-- ARG...]",
		Description: "The program gets the component's volume, databases, variables, secrets and grants. The arguments replace\n" +
			"those of the app file, so repeat flags that name its data directory. Arguments and output are not\n" +
			"logged.\n\n" +
			"In a Node.js project, `node FILE` runs another file in place of the main one.\n\n" +
			"A process with a volume is paused while the program runs, and its requests wait for up to a minute. With\n" +
			"--no-pause, both run at once, like two containers with one volume. The exit code is the program's, or 4 if\n" +
			"the outcome is unknown. Ctrl-C stops the program.\n\n" +
			"    wasmatrix exec notes.web -- superuser upsert me@example.com PASSWORD\n" +
			"    wasmatrix exec --no-pause shop.web -- node scripts/backfill.js",
		Flags: client.Flags(
			&cli.BoolFlag{Name: "stdin", Aliases: []string{"i"}, Usage: "read all of standard input, and pass it to the " +
				"program; up to 3MiB"},
			&cli.BoolFlag{Name: "no-pause", Usage: "run the program beside the process whose volume it uses"},
			&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "run it even without the paths in the component's arguments"},
			&cli.GenericFlag{Name: "run-timeout", Value: flags.Duration(fact.ExecTimeout), Usage: "stop the program after this `TIME`"},
		),
		Action: client.Action(oneoff.Run),
	}
}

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
		Usage:     "run the program of a component once, with its data",
		ArgsUsage: "APP.COMPONENT [-- ARG...]",
		Description: "The program gets the component's volume, databases, variables, secrets and grants. The arguments replace\n" +
			"those of the app file, so repeat flags that name its data directory. They and the output are not logged.\n" +
			"A process with a volume pauses meanwhile, and its requests wait for up to a minute.\n" +
			"The exit code is the program's, or 4 if it is unknown how far the program came. Ctrl-C stops it.\n\n" +
			"    wasmatrix exec notes.web -- superuser upsert me@example.com PASSWORD",
		Flags: client.Flags(
			&cli.BoolFlag{Name: "stdin", Aliases: []string{"i"}, Usage: "read standard input to its end, and pass it on; up to 3MiB"},
			&cli.GenericFlag{Name: "run-timeout", Value: flags.Duration(fact.ExecTimeout), Usage: "stop the program after this `TIME`"},
		),
		Action: client.Action(oneoff.Run),
	}
}

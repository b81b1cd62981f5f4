package cli

import (
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/debug"
	"github.com/wasmatrix/wasmatrix/cli/flags"
)

func debugCommand() *cli.Command {
	return &cli.Command{
		Name:      "debug",
		Usage:     "collect logs, profiles and state for a bug report",
		ArgsUsage: " ",
		Description: "Writes a .tar.gz archive that only you can read. It contains the state of the cluster, and logs, metrics,\n" +
			"profiles, settings and host details of the node at --addr, or of those chosen with --node or --all. README.txt\n" +
			"in the archive explains the files, and errors.txt lists nodes that did not answer.\n\n" +
			"Passwords are removed. Arguments, environment and output of guests are included only with --with-guest-data.\n" +
			"Names, labels, addresses and crash reasons are always included, so review the archive before you share it.",
		Flags: client.Flags(
			&cli.StringFlag{
				Name: "file", DefaultText: "wasmatrix-debug-TIME.tar.gz", EnvVars: flags.Env("file"),
				Usage: "write the archive to this `FILE`",
			},
			&cli.GenericFlag{
				Name: "duration", Value: flags.Duration(5 * time.Second), EnvVars: flags.Env("duration"),
				Usage: "record a CPU profile for this `TIME`, up to 1m; 0s records none",
			},
			&cli.BoolFlag{
				Name: "with-guest-data", EnvVars: flags.Env("with-guest-data"),
				Usage: "include arguments, environment and recent output of instances, which may contain secrets",
			},
			client.NodeFlag(), client.AllNodesFlag(),
		),
		Action: client.Action(debug.Collect),
	}
}

package cli

import (
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/snapshot"
)

func snapshotCommand() *cli.Command {
	return &cli.Command{
		Name:      "snapshot",
		Usage:     "back up and restore the cluster",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name:      "save",
				Usage:     "save metadata, keys and databases to a file",
				ArgsUsage: "FILE",
				Description: "Saves nodes, providers, settings, secrets and tokens, and the replicated keys and databases, but no\n" +
					"instances, modules or output. FILE is replaced atomically; - is standard output. Only you can read it: it\n" +
					"contains the key of the cluster's authority, and passwords of providers.",
				Flags:  client.Flags(metadataOnlyFlag()),
				Action: client.Action(snapshot.Save),
			},
			{
				Name:        "inspect",
				Usage:       "check a snapshot file and show what it contains",
				ArgsUsage:   "FILE",
				Description: "Reads the whole file, and fails if it is damaged or incomplete. It needs no cluster.",
				Flags:       []cli.Flag{flags.Output()},
				Action:      snapshot.Inspect,
			},
			{
				Name:      "restore",
				Usage:     "restore metadata, keys and databases from a file",
				ArgsUsage: "FILE",
				Description: "Replaces providers and settings with those in the file. Existing nodes stay, and missing ones are added. No\n" +
					"instance is started. An instance stops only if the file records that its node was declared lost, and the\n" +
					"cluster no longer knows that.\n\n" +
					"Databases and buckets of keys are restored if the cluster lacks them. The others keep their current data,\n" +
					"unless you confirm or add --overwrite. If the command is interrupted, run it again.\n\n" +
					"To keep your tokens on new hosts, start the first node with `wasmatrix agent --bootstrap-from FILE`.",
				Flags: client.Flags(
					&cli.BoolFlag{Name: "force", Usage: "restore even if the snapshot is from another cluster"},
					&cli.BoolFlag{Name: "overwrite", Usage: "also replace databases and buckets that have data; later changes are lost"},
					metadataOnlyFlag(),
				),
				Action: client.Action(snapshot.Restore),
			},
		},
	}
}

func metadataOnlyFlag() cli.Flag {
	return &cli.BoolFlag{Name: "metadata-only", EnvVars: flags.Env("metadata-only"), Usage: "leave out keys and databases"}
}

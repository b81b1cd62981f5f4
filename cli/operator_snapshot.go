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
				Usage:     "save metadata, apps, keys and databases to a file",
				ArgsUsage: "FILE",
				Description: "Saves nodes, providers, settings, secrets and tokens, the apps with their releases, modules and files,\n" +
					"and the replicated keys and databases, but no other instances and no output. FILE is replaced atomically;\n" +
					"- is standard output. Only you can read it: it contains the key of the cluster's authority, and passwords\n" +
					"of providers.\n\n" +
					"Each database is checked. If one is damaged, the command saves everything else, and fails. If FILE exists\n" +
					"then, it stays, and the new file is FILE.damaged.",
				Flags: client.Flags(metadataOnlyFlag(), &cli.StringSliceFlag{
					Name: "encrypt", EnvVars: flags.Env("encrypt"),
					Usage: "encrypt the file for `RECIPIENT`: a public key of age, @FILE with such keys, or new for a key that is " +
						"generated and shown once; repeatable",
				}),
				Action: client.Action(snapshot.Save),
			},
			{
				Name:        "inspect",
				Usage:       "check a snapshot file or a backup, and show what it contains",
				ArgsUsage:   "FILE|URL",
				Description: "Reads the whole file, and fails if it or one of its databases is damaged or incomplete. It needs no cluster.",
				Flags:       snapshot.SourceFlags(snapshot.TimeFlag(), snapshot.CompleteFlag(), flags.Output()),
				Action:      snapshot.Inspect,
			},
			{
				Name:      "restore",
				Usage:     "restore metadata, apps, keys and databases from a file or a backup",
				ArgsUsage: "FILE|URL",
				Description: "Replaces providers and settings with those in the file. Existing nodes stay, and missing ones are added. An\n" +
					"instance stops only if the file records that its node was declared lost, and the cluster no longer knows that.\n\n" +
					"Databases and buckets of keys are restored if the cluster lacks them. The others keep their current data,\n" +
					"unless you confirm or add --overwrite. Then the apps that the cluster lacks are started. If the command is\n" +
					"interrupted, run it again.\n\n" +
					"On new hosts, start the first node with `wasmatrix agent --bootstrap-from FILE` instead, which keeps your tokens.",
				Flags: client.Flags(
					&cli.BoolFlag{Name: "force", Usage: "restore even if the snapshot is from another cluster"},
					&cli.BoolFlag{Name: "overwrite", Usage: "also replace databases and buckets that have data; later changes are lost"},
					metadataOnlyFlag(),
					snapshot.KeyFlag(), snapshot.EndpointFlag(), snapshot.RegionFlag(), snapshot.TimeFlag(), snapshot.CompleteFlag(),
				),
				Action: client.Action(snapshot.Restore),
			},
		},
	}
}

func metadataOnlyFlag() cli.Flag {
	return &cli.BoolFlag{Name: "metadata-only", EnvVars: flags.Env("metadata-only"), Usage: "leave out apps, keys and databases"}
}

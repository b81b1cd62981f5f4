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
				Usage:     "save the cluster's metadata, apps and data to a file",
				ArgsUsage: "FILE",
				Description: "Saves nodes, providers, settings, secrets and tokens, the apps with their releases, modules and files,\n" +
					"and the replicated key-value data, databases and blobs. Logs are not saved, nor are instances that\n" +
					"belong to no app. FILE is replaced atomically; - is standard output. The file is readable only by you,\n" +
					"because it contains the cluster's CA key and provider passwords.\n\n" +
					"Each database is checked. If one is damaged, the command saves everything else, and fails. In that case,\n" +
					"an existing FILE is kept, and the new snapshot is saved as FILE.damaged.",
				Flags: client.Flags(metadataOnlyFlag(), &cli.StringSliceFlag{
					Name: "encrypt", EnvVars: flags.Env("encrypt"),
					Usage: "encrypt the file for `RECIPIENT`: an age public key, @FILE with such keys, or new for a key that is " +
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
				Usage:     "restore metadata, apps and data from a snapshot or a backup",
				ArgsUsage: "FILE|URL",
				Description: "Replaces providers and settings with those in the file. Existing nodes stay, and missing ones are added. An\n" +
					"instance stops only if the file records that its node was declared lost, and the cluster no longer knows that.\n\n" +
					"Missing databases, key-value buckets and blobs are restored. Existing databases and buckets keep their\n" +
					"current data, unless you confirm or add --overwrite. Then the missing apps are started. In a script, kept\n" +
					"data fails the command, unless you add --overwrite=false. If the command is interrupted, run it again.\n\n" +
					"On new hosts, start the first node with `wasmatrix agent --bootstrap-from FILE` instead, which keeps your tokens.",
				Flags: client.Flags(
					&cli.BoolFlag{Name: "force", Usage: "restore even if the snapshot is from another cluster"},
					&cli.BoolFlag{
						Name: "overwrite", Usage: "also replace databases and buckets that have data, and lose later changes; " +
							"--overwrite=false keeps them",
					},
					metadataOnlyFlag(),
					snapshot.KeyFlag(), snapshot.EndpointFlag(), snapshot.RegionFlag(), snapshot.BucketAtFlag(),
					snapshot.TimeFlag(), snapshot.CompleteFlag(), snapshot.IncompleteFlag(),
				),
				Action: client.Action(snapshot.Restore),
			},
		},
	}
}

func metadataOnlyFlag() cli.Flag {
	return &cli.BoolFlag{
		Name: "metadata-only", EnvVars: flags.Env("metadata-only"),
		Usage: "leave out apps, keys, databases and blobs",
	}
}

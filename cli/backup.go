package cli

import (
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/backup"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/snapshot"
)

func backupCommand() *cli.Command {
	return &cli.Command{
		Name: "backup", Usage: "back up the cluster continuously", ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name: "start", Usage: "start an encrypted backup, and show its key once", ArgsUsage: "URL",
				Description: "URL is s3://BUCKET/PREFIX, or file:///DIR for a directory that all voters have mounted. The cluster\n" +
					"stores the credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. To change them, run the command again.",
				Flags: client.Flags(snapshot.EndpointFlag(), snapshot.RegionFlag(), &cli.StringFlag{
					Name: "recipient", DefaultText: "that of a new key", EnvVars: flags.Env("recipient"),
					Usage: "encrypt for this public key of age, a `TEXT` that begins with age1",
				}),
				Action: client.Action(backup.Start),
			},
			{
				Name: "status", Usage: "show the age of the last good backup", ArgsUsage: " ",
				Flags: client.Flags(), Action: client.Action(backup.Status),
			},
			{
				Name: "verify", Usage: "restore a backup into a temporary file, and check it", ArgsUsage: "[URL]",
				Description: "Fails if something is damaged or missing. Without URL, it takes the running backup, and also compares the\n" +
					"databases with the cluster's. It needs the key, the credentials of the storage, and room for twice the data.",
				Flags:  client.Flags(snapshot.SourceFlags(snapshot.TimeFlag(), snapshot.CompleteFlag())...),
				Action: client.Action(snapshot.Verify),
			},
			{
				Name: "stop", Usage: "save the latest changes, and stop the backup", ArgsUsage: " ",
				Flags: client.Flags(), Action: client.Action(backup.Stop),
			},
		},
	}
}

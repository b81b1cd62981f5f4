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
					"saves the credentials from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. To change them, run the command again.",
				Flags: client.Flags(snapshot.EndpointFlag(), snapshot.RegionFlag(), &cli.StringFlag{
					Name: "recipient", DefaultText: "the public key of a new key pair", EnvVars: flags.Env("recipient"),
					Usage: "encrypt for this age public key, a `TEXT` that begins with age1",
				}),
				Action: client.Action(backup.Start),
			},
			{
				Name: "status", Usage: "show the age of the last good backup", ArgsUsage: " ",
				Flags: client.Flags(), Action: client.Action(backup.Status),
			},
			{
				Name: "verify", Usage: "restore a backup into a temporary file, and check it", ArgsUsage: "[URL]",
				Description: "Fails if something is damaged or missing. Without URL, the command checks the running backup, and also\n" +
					"compares its databases with the cluster's databases. It needs the backup key, the credentials of the storage,\n" +
					"and disk space for twice the size of the data.",
				Flags:  client.Flags(snapshot.SourceFlags(snapshot.TimeFlag(), snapshot.CompleteFlag())...),
				Action: client.Action(snapshot.Verify),
			},
			{
				Name: "stop", Usage: "save the latest changes, and stop the backup", ArgsUsage: " ",
				Flags:  client.Flags(&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "stop even if the changes can't be saved"}),
				Action: client.Action(backup.Stop),
			},
		},
	}
}

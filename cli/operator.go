package cli

import (
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/snapshot"
)

func operatorCommand() *cli.Command {
	return &cli.Command{
		Name:      "operator",
		Usage:     "diagnose nodes and repair the quorum",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name:      "raft",
				Usage:     "inspect and change the Raft quorum",
				ArgsUsage: "COMMAND",
				Subcommands: []*cli.Command{
					{
						Name:      "ls",
						Usage:     "list the voters",
						ArgsUsage: " ",
						Description: "Shows the leader's view. Without a leader, it shows the view of the node at --addr, and a note says so.\n" +
							"BEHIND is the number of log entries that a voter is missing; it is empty if the voter doesn't answer.",
						Flags:  client.Flags(),
						Action: client.Action(listRaft),
					},
					{
						Name:      "remove",
						Usage:     "remove a dead voter from the quorum",
						ArgsUsage: "NODE",
						Description: "NODE is a name or an id. The cluster replaces dead voters automatically while another node can take over.\n" +
							"Use this command if it can't. It refuses to remove the leader, a voter that is alive, or one whose removal\n" +
							"would leave too few live voters. To go on with fewer hosts, use `wasmatrix node remove`.",
						Flags: client.Flags(
							&cli.BoolFlag{Name: "force", Usage: "remove the voter even if it is alive or the quorum may be lost"},
						),
						Action: client.Action(removeVoter),
					},
					{
						Name:      "transfer",
						Usage:     "transfer leadership to another voter",
						ArgsUsage: " ",
						Description: "Makes one voter the leader of the metadata, the key-value store and the databases, and returns once it\n" +
							"is elected. Open transactions may fail, and Durable Objects restart. If the key-value store or the\n" +
							"databases keep their old leader, a note says why.",
						Flags: client.Flags(
							&cli.StringFlag{
								Name: "to", Usage: "the new leader `NODE` (name or id)", DefaultText: "any voter", EnvVars: flags.Env("to"),
							},
							&cli.BoolFlag{
								Name: "metadata-only", EnvVars: flags.Env("metadata-only"),
								Usage: "don't move the key-value and database leaders",
							},
						),
						Action: client.Action(transferLeadership),
					},
				},
			},
			snapshotCommand(),
			verifyCommand(),
			{
				Name:      "repair",
				Usage:     "fetch lost contents of blobs from a snapshot or a backup",
				ArgsUsage: " ",
				Description: "Finds the blobs and the files of volumes whose contents neither a live node nor S3 has, and fetches those\n" +
					"contents by their hashes. Nothing is rolled back, and apps keep running. The exit code is 1 if a blob stays\n" +
					"unreadable.\n\n" +
					"The command doesn't read all contents. It repairs a damaged one once a read has failed, or once\n" +
					"`wasmatrix operator verify` has found it on the disks.",
				Flags: client.Flags(snapshot.SourceFlags(
					&cli.StringFlag{Name: "from", EnvVars: flags.Env("from"), Usage: "the snapshot `FILE`, or the URL of a backup"},
				)...),
				Action: client.Action(snapshot.Repair),
			},
			logLevelCommand(),
			debugCommand(),
			{
				Name:      "recover",
				Usage:     "create a new quorum after the old one is permanently lost",
				ArgsUsage: " ",
				Description: "Run it on the host of a surviving node: it doesn't work with a token from elsewhere. That node becomes\n" +
					"the only voter of a new quorum and keeps the metadata that it has. The cluster then adds more voters.\n" +
					"Running instances are not interrupted. Old voters that return join the new quorum.\n\n" +
					"The key-value store and the databases continue from their newest replica, on whichever node it is. If\n" +
					"the metadata still has a quorum, only the Raft groups that lost theirs are recreated.\n\n" +
					"The command fails if every group still has a quorum. Without --yes it only shows what it would do, and\n" +
					"what would be lost.",
				Flags: client.Flags(
					&cli.BoolFlag{Name: "yes", Usage: "create the quorum; confirms that the lost voters will not return"},
					&cli.BoolFlag{Name: "force", Usage: "continue even if another surviving node has newer metadata or doesn't answer"},
					&cli.StringFlag{
						Name: "snapshot", EnvVars: flags.Env("snapshot"),
						Usage: "read tokens and the cluster's CA key from this snapshot `FILE`; needed if the node was never a voter",
					},
					snapshot.KeyFlag(),
				),
				Action: client.Action(recoverQuorum),
			},
		},
	}
}

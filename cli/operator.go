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
						Description: "Makes one voter the leader of the metadata, the keys and the databases, and returns once it is elected.\n" +
							"Open transactions may fail, and Durable Objects restart. If the keys or the databases keep their leader, a note\n" +
							"says why.",
						Flags: client.Flags(
							&cli.StringFlag{
								Name: "to", Usage: "the new leader `NODE` (name or id)", DefaultText: "any voter", EnvVars: flags.Env("to"),
							},
							&cli.BoolFlag{
								Name: "metadata-only", Usage: "keep the leaders of the keys and the databases", EnvVars: flags.Env("metadata-only"),
							},
						),
						Action: client.Action(transferLeadership),
					},
				},
			},
			snapshotCommand(),
			verifyCommand(),
			logLevelCommand(),
			debugCommand(),
			{
				Name:      "recover",
				Usage:     "create a new quorum after the old one is permanently lost",
				ArgsUsage: " ",
				Description: "Run it on the host of a surviving node: it doesn't work with a token from elsewhere. That node becomes the\n" +
					"only voter of a new quorum and keeps the metadata that it has. The cluster then adds more voters. Running\n" +
					"instances are not interrupted. Old voters that return join the new quorum.\n" +
					"The keys and the databases continue with their newest copy, on whichever node. If only they have lost their\n" +
					"quorum, only they are founded again.\n" +
					"The command fails while all groups have enough voters. Without --yes it only shows what it would do, and\n" +
					"what would be lost.",
				Flags: client.Flags(
					&cli.BoolFlag{Name: "yes", Usage: "create the quorum; confirms that the lost voters will not return"},
					&cli.BoolFlag{Name: "force", Usage: "continue even if another surviving node has newer metadata or doesn't answer"},
					&cli.StringFlag{
						Name: "snapshot", EnvVars: flags.Env("snapshot"),
						Usage: "take tokens and the key of the cluster's authority from this `FILE`; needed if the node never voted",
					},
					snapshot.KeyFlag(),
				),
				Action: client.Action(recoverQuorum),
			},
		},
	}
}

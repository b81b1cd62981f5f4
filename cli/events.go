package cli

import (
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/events"
	"github.com/wasmatrix/wasmatrix/cli/flags"
)

func eventsCommand() *cli.Command {
	return &cli.Command{
		Name:      "events",
		Usage:     "show events of the cluster",
		ArgsUsage: " ",
		Description: "Shows the events that the leader keeps, up to 10,000. With --follow, it reconnects after an interruption\n" +
			"or a change of leader without repeating events, through another node if necessary, and gives up if an\n" +
			"outage lasts longer than --timeout.\n\n" +
			"    wasmatrix events -f --tail 20\n" +
			"    wasmatrix events -o json | jq '.[] | select(.type == \"instance.crashed\")'",
		Flags: client.Flags(
			&cli.BoolFlag{
				Name: "follow", Aliases: []string{"f"}, EnvVars: flags.Env("follow"),
				Usage: "keep showing new events",
			},
			&cli.GenericFlag{
				Name: "tail", Aliases: []string{"n"}, Value: flags.Natural(), EnvVars: flags.Env("tail"),
				Usage: "show only the last `N` past events; 0 shows all",
			},
			&cli.StringFlag{Name: "instance", Usage: "only events of the instance `REF`", EnvVars: flags.Env("instance")},
		),
		Action: client.Action(client.Query(events.Show)),
	}
}

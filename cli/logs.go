package cli

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/logs"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

func logsCommand() *cli.Command {
	return &cli.Command{
		Name:      "logs",
		Usage:     "show the output of instances, or of an app",
		ArgsUsage: "REF",
		Description: refHelp + "\n" +
			"A name shows all running instances of that name, or the ended ones if none is running. With several instances,\n" +
			"each line starts with the instance's id. The name of an app shows all its components, and lines start with the\n" +
			"component's name. Without --follow, that includes instances that have ended.\n\n" +
			"The guest's stdout goes to stdout and its stderr to stderr. On a terminal, control characters are replaced, so\n" +
			"that only colors have an effect. A pipe gets the output unchanged.\n\n" +
			"With --follow, the command reconnects after an interruption, through another node if necessary, and\n" +
			"gives up if an outage lasts longer than --timeout.\n\n" +
			"Without --follow, all nodes search their stored logs (7 days by default), and the newest 10,000 results\n" +
			"are shown. A time is a duration such as 10m or 2d, a time of day such as 15:04, or a date such as\n" +
			"2006-01-02 15:04.\n\n" +
			"    wasmatrix logs -f -n 20 web\n" +
			"    wasmatrix logs --since 10m --timestamps web\n" +
			"    wasmatrix logs --run last cleanup\n" +
			"    wasmatrix logs --search timeout shop\n" +
			"    wasmatrix logs --errors shop\n" +
			"    wasmatrix logs --status 5xx --path /api shop\n" +
			"    wasmatrix logs 01930000-0002 2>errors.txt",
		Flags: client.Flags(
			&cli.BoolFlag{
				Name: "follow", Aliases: []string{"f"}, EnvVars: flags.Env("follow"),
				Usage: "keep showing new output until the instances end; with a name, also follow new instances",
			},
			&cli.GenericFlag{
				Name: "tail", Aliases: []string{"n"}, Value: flags.Natural(), EnvVars: flags.Env("tail"),
				Usage: "show only the last `N` lines of each instance; 0 shows all, up to 10,000 stored lines",
			},
			runLogFlag(),
			&cli.StringFlag{
				Name: "search", EnvVars: flags.Env("search"),
				Usage: "show only lines that contain this `TEXT`, ignoring case, and those of the HTTP request with this X-Request-Id",
			},
			&cli.StringFlag{Name: "since", EnvVars: flags.Env("since"), Usage: "show only lines that were written after this `TIME`"},
			&cli.StringFlag{Name: "until", Usage: "show only what happened before this `TIME`"},
			&cli.StringFlag{
				Name:  "level",
				Usage: "show lines, requests, runs and SQL statements at or above this `LEVEL`: debug, info, warn or error",
			},
			&cli.StringFlag{Name: "status", Usage: "show the requests with this status, as a `TEXT` such as 404 or 5xx"},
			&cli.StringFlag{Name: "path", Usage: "show the requests whose path begins with this `TEXT`"},
			&cli.GenericFlag{Name: "release", Value: flags.Natural(), Usage: "show only the instances that release `N` has started"},
			&cli.StringFlag{Name: "request", Usage: "show the request or job with this `ID`, its log lines and its timing breakdown"},
			&cli.BoolFlag{Name: "slow", Usage: "show slow requests and SQL statements"},
			&cli.BoolFlag{Name: "errors", Usage: "group errors by message, with counts and the release where each first appeared"},
			&cli.BoolFlag{
				Name: "timestamps", EnvVars: flags.Env("timestamps"),
				Usage: "begin each line with the time at which it was written",
			},
		),
		Action: client.Action(client.Query(func(ctx context.Context, c *client.Client) error {
			args, err := usage.Exactly(c.Context, "REF")
			if err != nil {
				return err
			}
			return logs.Show(ctx, c, args[0])
		})),
	}
}

func runLogFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "run", EnvVars: flags.Env("run"),
		Usage: "show only this `RUN` of a schedule: last, 2 for the one before it, and so on, or the time at which it was due",
	}
}

package cli

import (
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/queue"
)

const queueHelp = "QUEUE is APP/NAME, or NAME if only one queue has that name."

func queueCommand() *cli.Command {
	return &cli.Command{
		Name:      "queue",
		Usage:     "list, send, retry and purge jobs",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name: "ls", Usage: "list the queues, or the jobs of one with their last errors", ArgsUsage: "[QUEUE]",
				Description: queueHelp + " LAG is for how long the next job has been due.",
				Flags: client.Flags(
					&cli.BoolFlag{Name: "dead", Usage: "list only the jobs whose attempts have all failed"},
					&cli.GenericFlag{Name: "limit", Value: flags.Whole(100), Usage: "list up to `N` jobs of each state"},
				),
				Action: client.Action(queue.List),
			},
			{
				Name: "send", Usage: "add a job to a queue, and print its id", ArgsUsage: "QUEUE [DATA|-]",
				Description: queueHelp + " Without DATA, or with -, the command reads standard input.\n\n" +
					"    wasmatrix queue send thumbnails cat.jpg\n" +
					"    wasmatrix queue send --delay 1h --key report shop/mail < report.json",
				Flags: client.Flags(
					&cli.GenericFlag{Name: "delay", Value: flags.Duration(0), Usage: "let the job start after this `TIME`"},
					&cli.StringFlag{Name: "key", Usage: "add nothing while a job with this key, a `TEXT`, waits or runs"},
				),
				Action: client.Action(queue.Send),
			},
			{
				Name: "retry", Usage: "let the dead jobs of a queue run again", ArgsUsage: "QUEUE [JOB...]",
				Description: queueHelp + " The jobs get all their attempts again. With ids, only those jobs are\n" +
					"retried, also if they wait for a delay or a backoff.",
				Flags: client.Flags(), Action: client.Action(queue.Retry),
			},
			{
				Name: "purge", Usage: "delete the dead jobs of a queue", ArgsUsage: "QUEUE [JOB...]",
				Description: queueHelp + " With ids, those jobs are deleted, in whichever state. The guest of a\n" +
					"running job is interrupted.",
				Flags:  client.Flags(&cli.BoolFlag{Name: "all", Usage: "also delete the jobs that wait or run"}),
				Action: client.Action(queue.Purge),
			},
		},
	}
}

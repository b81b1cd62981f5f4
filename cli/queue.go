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
		Usage:     "list, send, retry, release and purge jobs",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name: "ls", Usage: "list queues, or a queue's jobs with their last errors", ArgsUsage: "[QUEUE]",
				Description: queueHelp + "\n" +
					"LAG is how long the next job has been due.",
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
					&cli.StringFlag{
						Name:  "key",
						Usage: "deduplication key: add no job while another job with the key `TEXT` is pending or running",
					},
				),
				Action: client.Action(queue.Send),
			},
			{
				Name: "retry", Usage: "retry the dead jobs of a queue", ArgsUsage: "QUEUE [JOB...]",
				Description: queueHelp + "\n" +
					"Each job's attempt count is reset. With JOB ids, only those jobs are retried, even if they are waiting\n" +
					"for a delay or a backoff.",
				Flags: client.Flags(), Action: client.Action(queue.Retry),
			},
			{
				Name: "release", Usage: "run the jobs and cron jobs that a restore or a load has held", ArgsUsage: "APP|QUEUE",
				Description: queueHelp + "\n" +
					"Held jobs may have run before. A job with a delay waits for its time again. To run single jobs, use\n" +
					"`wasmatrix queue retry QUEUE JOB`.",
				Flags:  client.Flags(&cli.BoolFlag{Name: "all", Usage: "release all apps and queues"}),
				Action: client.Action(queue.Release),
			},
			{
				Name: "purge", Usage: "delete the dead jobs of a queue", ArgsUsage: "QUEUE [JOB...]",
				Description: queueHelp + "\n" +
					"With JOB ids, those jobs are deleted, whatever their state. The guest of a running job is interrupted.",
				Flags: client.Flags(
					&cli.BoolFlag{Name: "all", Usage: "also delete pending, running and held jobs"},
					&cli.BoolFlag{Name: "held", Usage: "delete the held jobs instead of the dead ones"},
				),
				Action: client.Action(queue.Purge),
			},
		},
	}
}

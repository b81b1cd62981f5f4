package cli

import (
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/agent"
)

func agentCommand(build Build) *cli.Command {
	return &cli.Command{
		Name:      "agent",
		Usage:     "run a node",
		ArgsUsage: " ",
		Description: "Starts a node in the foreground. With --join, the node joins an existing\n" +
			"cluster and keeps retrying until it succeeds. Without --join, and with an\n" +
			"empty data directory, it creates a new cluster.\n\n" +
			"SIGTERM or SIGINT makes the node leave the cluster gracefully; a second\n" +
			"signal stops it immediately.\n\n" +
			"Nodes and users authenticate each other. On a host of the cluster,\n" +
			"`wasmatrix join-token` prints the command that adds another host.\n\n" +
			"OpenTelemetry's OTEL_* environment variables enable tracing, for this and\n" +
			"all other commands.\n\n" +
			"    wasmatrix agent --bind 10.0.0.5\n" +
			"    wasmatrix agent --bind 10.0.0.6 --join 10.0.0.5 --join-token @token.txt",
		Flags: agent.Flags(),
		Action: func(c *cli.Context) error {
			return agent.Run(c, build)
		},
	}
}

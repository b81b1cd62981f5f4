package cli

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/launch"
	"github.com/wasmatrix/wasmatrix/cli/spec"
)

func runCommand() *cli.Command {
	return &cli.Command{
		Name:      "run",
		Usage:     "run a module without an app file",
		ArgsUsage: "MODULE [-- ARG...]",
		Description: "MODULE is a .wasm file, a file with JavaScript or TypeScript, the directory of a Go program, - for standard\n" +
			"input, an image in an OCI registry (REGISTRY/REPOSITORY:TAG or @sha256:DIGITS), or the hash of a module in the\n" +
			"cluster: sha256: and at least its first 4 digits.\n\n" +
			"Words after -- are passed to the guest. The command returns when the instances are running,\n" +
			"and fails if one doesn't start. --timeout limits only the time without progress: a large module may take longer\n" +
			"to fetch and compile. With --static or --redirect, there is no MODULE.\n\n" +
			"With --attach, the command shows the output of the guests instead, and ends with them. Its exit code is the\n" +
			"guest's, or that of the first one that failed. Ctrl-C stops the instances. They are not restarted unless you\n" +
			"give --restart.\n\n" +
			"    wasmatrix run hello.wasm -- --verbose\n" +
			"    wasmatrix run --http / ghcr.io/example/hello:1.2\n" +
			"    wasmatrix run --http / app.ts\n" +
			"    wasmatrix run --attach batch.wasm >result.txt\n" +
			"    wasmatrix run --name web --count 3 --restart always --memory 32MiB web.wasm\n" +
			"    wasmatrix run --files ./site:/www --files ./config:/etc server.wasm\n" +
			"    wasmatrix run --http /hello --http hello.example.com/ --count 3 hello.wasm\n" +
			"    wasmatrix run --static ./public --http /\n" +
			"    wasmatrix run --schedule '*/5 * * * *' cleanup.wasm\n" +
			"    wasmatrix run --restart never --fuel 5000000000 --run-timeout 1m batch.wasm\n" +
			"    wasmatrix run --secret API_KEY=api-key --env MODE=fast fetch.wasm\n" +
			"    wasmatrix run --capability kv=kv:read,kv:write --constraint zone=north counter.wasm",
		Flags: client.Flags(
			append(spec.Flags(),
				&cli.BoolFlag{
					Name: "attach", EnvVars: flags.Env("attach"),
					Usage: "show the output until the instances end, and exit with the guest's code",
				},
				&cli.StringFlag{
					Name: "instance-id", DefaultText: "random", EnvVars: flags.Env("instance-id"),
					Usage: "`UUID` of the instance; repeating a command with the same one doesn't start a second instance",
				})...,
		),
		Action: client.Action(func(ctx context.Context, c *client.Client) error {
			req, err := spec.ForRun(c.Context)
			if err != nil {
				return err
			}
			return launch.Run(ctx, c, req)
		}),
	}
}

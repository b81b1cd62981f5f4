package cli

import (
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/dev"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/spec"
)

func devCommand(build Build) *cli.Command {
	return &cli.Command{
		Name:      "dev",
		Usage:     "run an app or a module locally, and reload it on changes",
		ArgsUsage: "[MODULE|FILE] [-- ARG...]",
		Description: "Runs a development cluster in this process, on 127.0.0.1, with its data in a\n" +
			"temporary directory. Other commands of the same user find the cluster. If they\n" +
			"may also mean your login or a node on this host, they ask; --addr dev answers that.\n\n" +
			"The command builds and deploys the app FILE. The default is wasmatrix.yaml,\n" +
			"spin.toml or the Wrangler configuration in this directory. When files change,\n" +
			"the affected components are rebuilt and redeployed. Errors appear in the\n" +
			"terminal and in the browser, and the previous version keeps running.\n\n" +
			"If you give a MODULE (a .wasm, .js or .ts file, a Go program or an image), it\n" +
			"starts as with `wasmatrix run`, and its output is printed. For modules with\n" +
			"--http, and for those that only handle HTTP requests, the URL is printed, too.\n" +
			"When the module or a directory of --files changes, a new instance replaces the\n" +
			"old one. If the new one fails to start, the old one keeps running.\n\n" +
			"Ctrl-C stops everything and deletes the data, unless you give --data-dir. Compiled\n" +
			"code stays in the user's cache directory, so a large module starts faster the\n" +
			"next time.",
		Flags: slices.Concat([]cli.Flag{
			&cli.GenericFlag{Name: "nodes", Value: flags.Whole(1), Usage: "start `N` nodes", EnvVars: flags.Env("nodes")},
			&cli.StringFlag{Name: "data-dir", Usage: "keep databases, keys and secrets in `DIR` for the next run, such as .wasmatrix"},
			&cli.BoolFlag{
				Name: "no-open", EnvVars: flags.Env("no-open"),
				Usage: "don't open the status page in a browser",
			},
			&cli.BoolFlag{
				Name: "watch", Value: true, Usage: "reload the app or module when its files change", EnvVars: flags.Env("watch"),
			},
			&cli.StringFlag{
				Name: "log-level", Value: "error", EnvVars: flags.Env("log-level"),
				Usage: "minimum log `LEVEL` of the nodes: debug, info, warn or error",
			},
			deploy.KeepChangedFlag(),
		}, deploy.VariableFlags(), deploy.WorkerFlags(), spec.Flags()),
		Action: func(c *cli.Context) error { return dev.Run(c, build) },
	}
}

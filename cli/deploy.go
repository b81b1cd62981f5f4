package cli

import (
	"context"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

func deployCommand() *cli.Command {
	return &cli.Command{
		Name:      "deploy",
		Usage:     "deploy an app from its app file",
		ArgsUsage: "[FILE|IMAGE]",
		Description: "FILE is an app file or its directory; the default is wasmatrix.yaml, or else Spin's spin.toml, or the\n" +
			"wrangler.jsonc, wrangler.json or wrangler.toml of a Cloudflare Workers app. A component's settings are\n" +
			"the flags of `wasmatrix run`, plus keys such as module, args, build, watch and release-step:\n\n" +
			"    app: shop\n" +
			"    migrations: migrations\n" +
			"    components:\n" +
			"      api: {module: api.wasm, build: make, http: /api, count: 3}\n" +
			"      site: {static: public, http: /}\n\n" +
			"IMAGE is a Spin app that `spin registry push` has written, as REGISTRY/REPOSITORY:TAG or with\n" +
			"@sha256:DIGITS. The image determines the app's name and permissions; --plan shows both.\n\n" +
			"The build commands run if a source is newer than their results. Before a deploy changes data or stops a\n" +
			"process, it has a trial: the migrations, the release steps and the new version run on the real data, but\n" +
			"their writes are discarded, and they reach nothing outside. If the trial fails, nothing has changed.\n" +
			"The migrations and release steps then run for real. If one of them fails, nothing is replaced.\n\n" +
			"The command starts, replaces or stops the components that changed, waits until that is done, and prints\n" +
			"the URLs. If a component fails, the whole release is rolled back. The cluster finishes the release even\n" +
			"if the command is interrupted. If another deploy of the app is in progress, the command waits for it.\n" +
			"--timeout limits how long the cluster may be unresponsive, not how long the deploy takes.\n\n" +
			"Exit codes: 0 if the app runs as described, 1 if it runs as before, 2 for a mistake in the command or the file,\n" +
			"3 if --exit-code finds differences, and 4 if the result is unknown or a release could not be undone.",
		Flags: client.Flags(append([]cli.Flag{
			&cli.BoolFlag{
				Name: "plan", EnvVars: flags.Env("plan"),
				Usage: "print the differences and whether the cluster has enough capacity, but change nothing",
			},
			&cli.BoolFlag{
				Name: "exit-code", EnvVars: flags.Env("exit-code"),
				Usage: "with --plan, exit with 3 if there are differences",
			},
			&cli.BoolFlag{
				Name: "trial", EnvVars: flags.Env("trial"),
				Usage: "with --plan, also upload the new version, run its trial, and stop there",
			},
			&cli.BoolFlag{
				Name: "no-trial", EnvVars: flags.Env("no-trial"),
				Usage: "run the migrations and stop old processes without trying the new version first",
			},
			&cli.BoolFlag{
				Name: "build", EnvVars: flags.Env("build"),
				Usage: "run the build commands even if their results are up to date; --build=false never runs them",
			},
			&cli.StringSliceFlag{
				Name: "baseline", Usage: "record the migrations up to `FILE` as applied, without running them; repeat for each database",
			},
			&cli.StringFlag{
				Name: "preview", Usage: "deploy the preview APP-`NAME`, with a copy of the data and a URL of its own",
			},
			&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "deploy even if that changes, leaves or takes over data"},
			deploy.KeepChangedFlag(),
		}, slices.Concat(deploy.VariableFlags(), deploy.WorkerFlags())...)...),
		Action: client.Action(client.Interruptible(deployApp)),
	}
}

func deployApp(ctx context.Context, c *client.Client) error {
	switch {
	case c.Args().Len() > 1:
		return usage.Errorf(c.Context, "unexpected argument %q", c.Args().Get(1))
	case c.Bool("exit-code") && !c.Bool("plan"):
		return usage.Errorf(c.Context, "--exit-code needs --plan")
	case c.IsSet("trial") && !c.Bool("plan"):
		return usage.Errorf(c.Context, "--trial needs --plan; a deploy has a trial unless it has --no-trial")
	}
	if err := checkPreviewName(c.Context); err != nil {
		return err
	}
	a, err := deploy.Open(ctx, c, c.Args().First())
	if err != nil {
		return err
	}
	if err := a.CheckUnused(c.Context); err != nil {
		return err
	}
	if err := deploy.CheckSecrets(ctx, c, a); err != nil {
		return err
	}
	if err := a.BuildIfNeeded(ctx, c); err != nil {
		return err
	}
	resolved, err := deploy.Resolve(ctx, c, a)
	if err != nil {
		return err
	}
	defer resolved.Close()
	if c.Bool("plan") {
		return resolved.Plan(ctx, c)
	}
	return c.WithFailover(ctx, func(ctx context.Context, c *client.Client) error {
		outcome, err := resolved.Deploy(ctx, c)
		if err != nil {
			return err
		}
		return outcome.Print(ctx, c)
	})
}

package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func providerCommand() *cli.Command {
	return &cli.Command{
		Name:        "provider",
		Usage:       "manage the services that guests can use",
		Description: "Providers give guests these services: " + servicesHelp() + ".",
		ArgsUsage:   "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name:      "ls",
				Usage:     "list providers",
				ArgsUsage: " ",
				Description: "A new cluster has the providers " + listTypes("and") + ". Calls, errors and latencies cover\n" +
					"the last minute on all nodes.",
				Flags:  client.Flags(),
				Action: client.Action(listProviders),
			},
			{
				Name:      "inspect",
				Usage:     "show details and errors of a provider",
				ArgsUsage: "ID",
				Flags:     client.Flags(),
				Action:    client.Action(inspectProvider),
			},
			{
				Name:      "start",
				Usage:     "add a provider, or restart a stopped one",
				ArgsUsage: "TYPE",
				Description: "TYPE is " + listTypes("or") + ". " + backendHelp() + "\n\nExamples:\n\n" +
					"    wasmatrix provider start kv --id cache --backend redis://10.0.0.9:6379 --set timeout=2s\n" +
					"    wasmatrix provider start sql --id shop --backend @shop.url --set max_connections=50\n" +
					"    wasmatrix provider start kv --id local --backend memory: --on disk=ssd",
				Flags: client.Flags(slices.Concat([]cli.Flag{
					&cli.StringFlag{Name: "id", Usage: "`ID` of the provider, as used in grants", EnvVars: flags.Env("id")},
				}, providerFlags())...),
				Action: client.Action(startProvider),
			},
			{
				Name:        "stop",
				Usage:       "stop a provider",
				ArgsUsage:   "ID",
				Description: "Guests keep running, but their calls to it fail. Its data is kept, unless the backend is memory:.",
				Flags:       client.Flags(),
				Action:      client.Action(stopProvider),
			},
			{
				Name:      "update",
				Usage:     "change a provider's backend, configuration or nodes",
				ArgsUsage: "ID",
				Description: "Guests that use it keep running. Changing the backend doesn't copy any data. The command lists the data\n" +
					"that remains in the old backend, and asks for confirmation on a terminal.\n\n" + backendHelp(),
				Flags:  client.Flags(providerFlags()...),
				Action: client.Action(updateProvider),
			},
		},
	}
}

func providerFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{
			Name: "backend", DefaultText: "depends on the type", EnvVars: flags.Env("backend"),
			Usage: "`URL` of the backend; @FILE reads it from a file",
		},
		&cli.StringSliceFlag{
			Name: "on", EnvVars: flags.Env("on"),
			Usage: "run it only on nodes with the label `K=V`; guests on other nodes can still use it; repeatable or comma-separated",
		},
		&cli.StringSliceFlag{
			Name: "set", EnvVars: flags.Env("set"),
			Usage: "set the option `K=V`: " + settingsHelp() + "; repeatable",
		},
		&cli.BoolFlag{
			Name: "yes", Aliases: []string{"y"},
			Usage: "change the backend without asking, even if data remains in the old backend",
		},
	}
}

func listProviders(ctx context.Context, c *client.Client) error {
	resp, err := client.Ask(ctx, c, c.Providers.ListProviders, &pb.ListProvidersRequest{})
	if err != nil {
		return err
	}
	all := api.FromProviders(resp.GetProviders())
	if c.IO.JSON {
		return output.JSON(c.IO.Out, all)
	}
	return view.ProviderTable(c.IO.Out, all)
}

func inspectProvider(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "ID")
	if err != nil {
		return err
	}
	resp, err := client.Ask(ctx, c, c.Providers.ListProviders, &pb.ListProvidersRequest{ProviderId: args[0]})
	if err != nil {
		return err
	}
	return printProvider(c, resp.GetProviders()[0])
}

func startProvider(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "TYPE")
	if err != nil {
		return err
	}
	if c.String("id") == "" {
		return usage.Errorf(c.Context, "--id is missing: grants refer to the provider by its id")
	}
	config, on, err := providerConfig(c.Context)
	if err != nil {
		return err
	}
	done := func() {}
	if len(config)+len(on) > 0 { // these replace all settings of a stopped provider, also its backend
		known, err := client.Ask(ctx, c, c.Providers.ListProviders, &pb.ListProvidersRequest{})
		for _, s := range known.GetProviders() {
			if p := s.GetProvider(); p.GetProviderId() == c.String("id") && p.GetProviderType() == args[0] &&
				p.GetState() == pb.ProviderState_PROVIDER_STATE_STOPPED {
				done, err = confirmBackend(ctx, c, p, config[capability.ConfigBackend])
			}
		}
		if err != nil {
			return err
		}
	}
	resp, err := client.Ask(ctx, c, c.Providers.StartProvider, &pb.StartProviderRequest{Provider: &pb.Provider{
		ProviderId: c.String("id"), ProviderType: args[0], Config: config, Constraints: on,
	}})
	if err != nil {
		return err
	}
	if done(); strings.HasPrefix(config[capability.ConfigBackend], "s3://") {
		c.IO.Remark("blobs of the backend s3:// have no undo, clones, quotas or backups; `wasmatrix blob move` uses S3 with them")
	}
	return printProvider(c, resp.GetProvider())
}

func stopProvider(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "ID")
	if err != nil {
		return err
	}
	resp, err := client.Ask(ctx, c, c.Providers.StopProvider, &pb.StopProviderRequest{ProviderId: args[0]})
	if err != nil {
		return err
	}
	return printProvider(c, resp.GetProvider())
}

func updateProvider(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "ID")
	if err != nil {
		return err
	}
	config, on, err := providerConfig(c.Context)
	if err != nil {
		return err
	}
	req := &pb.UpdateProviderRequest{ProviderId: args[0], Config: config}
	if c.IsSet("on") {
		req.On = &pb.ProviderNodes{Constraints: on}
	}
	done := func() {}
	if backend, changes := config[capability.ConfigBackend]; changes {
		known, err := client.Ask(ctx, c, c.Providers.ListProviders, &pb.ListProvidersRequest{ProviderId: args[0]})
		for _, s := range known.GetProviders() {
			if s.GetProvider().GetProviderId() == args[0] {
				done, err = confirmBackend(ctx, c, s.GetProvider(), backend)
			}
		}
		if err != nil {
			return err
		}
	}
	resp, err := client.Ask(ctx, c, c.Providers.UpdateProvider, req)
	if err != nil {
		return err
	}
	done()
	return printProvider(c, resp.GetProvider())
}

// providerConfig returns the values of the provider flags.
func providerConfig(c *cli.Context) (config, on map[string]string, err error) {
	if config, err = flags.Pairs(c, "set", c.StringSlice("set")); err != nil {
		return nil, nil, err
	}
	for _, key := range capability.FileSettings() {
		given := config[key]
		if given == "" {
			continue
		}
		if config[key], err = flags.ReadValue(given); err != nil {
			return nil, nil, usage.Errorf(c, "--set %s: %s", key, err)
		}
		if config[key] == "" { // it would remove the setting
			return nil, nil, usage.Errorf(c, "--set %s: the file %s is empty", key, given[1:])
		}
	}
	backend, err := flags.ReadValue(c.String("backend"))
	if err != nil {
		return nil, nil, usage.Errorf(c, "--backend: %s", err)
	}
	if backend = strings.TrimSpace(backend); backend != "" {
		config["backend"] = backend
	}
	on, err = flags.Pairs(c, "on", flags.SplitCommas(c.StringSlice("on")))
	return config, on, err
}

func printProvider(c *client.Client, s *pb.ProviderStatus) error {
	p := api.FromProvider(s)
	if c.IO.JSON {
		return output.JSON(c.IO.Out, p)
	}
	return view.ProviderFields(c.IO.Out, p)
}

func backendHelp() string {
	return "Backends by type:\n\n" + helpByType(func(h capability.Help) string { return h.Backends }) + "\n\n" +
		"Passwords are part of the URL. To keep them out of process lists and the shell's history, write the\n" +
		"URL to a file and use --backend @FILE. No command shows them again."
}

func servicesHelp() string {
	var all []string
	for _, name := range capability.Types() {
		all = append(all, capability.HelpOf(name).Provides)
	}
	return strings.Join(all, ", ")
}

func settingsHelp() string {
	help := "timeout (per call, or for each wait of an HTTP request, such as 5s)"
	for _, name := range capability.Types() {
		if settings := capability.HelpOf(name).Settings; settings != "" {
			help += "; for " + name + ", " + settings
		}
	}
	return help
}

// helpByType returns a table with one text of each provider type's help.
func helpByType(text func(capability.Help) string) string {
	var lines []string
	for _, name := range capability.Types() {
		for line := range strings.SplitSeq(text(capability.HelpOf(name)), "\n") {
			lines = append(lines, fmt.Sprintf("    %-9s  %s", name, line))
			name = ""
		}
	}
	return strings.Join(lines, "\n")
}

// listTypes returns the provider types as part of a sentence, with a conjunction before the last.
func listTypes(conjunction string) string {
	all := capability.Types()
	return strings.Join(all[:len(all)-1], ", ") + " " + conjunction + " " + all[len(all)-1]
}

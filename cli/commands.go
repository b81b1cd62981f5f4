package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/usage"
)

func newApp(stdout, stderr io.Writer, build Build) *cli.App {
	app := &cli.App{
		Name:      "wasmatrix",
		HelpName:  "wasmatrix",
		Usage:     "run WebAssembly across hosts",
		UsageText: "wasmatrix COMMAND [flags] [arguments]",
		Description: "Create an app with `wasmatrix init`, and run it on this computer with `wasmatrix dev`.\n" +
			"Set up your servers with `wasmatrix cluster up`, and then run `wasmatrix deploy`.\n\n" +
			"`wasmatrix COMMAND --help` explains a command. The manual is in the directory docs\n" +
			"of the source: https://github.com/wasmatrix/wasmatrix/tree/main/docs",
		Version:     build.Version,
		HideVersion: true,
		Writer:      stdout,
		ErrWriter:   stderr,
		Commands: []*cli.Command{
			agentCommand(build), clusterCommand(), initCommand(), devCommand(build), deployCommand(), appCommand(), execCommand(),
			runCommand(), updateCommand(), rollbackCommand(), psCommand(), routesCommand(), inspectCommand(), stopCommand(),
			logsCommand(),
			triggerCommand(), eventsCommand(), alertCommand(), dnsCommand(),
			membersCommand(), statusCommand(), topCommand(), uiCommand(), nodeCommand(),
			joinTokenCommand(), tokenCommand(), loginCommand(), logoutCommand(),
			capabilityCommand(), providerCommand(), secretCommand(), sqlCommand(),
			kvCommand(), blobCommand(), volumeCommand(), objectCommand(), queueCommand(), moduleCommand(),
			backupCommand(), operatorCommand(),
			completionCommand(), completeCommand(), manCommand(build),
			versionCommand(build), licensesCommand(),
		},
		Flags:  []cli.Flag{&cli.BoolFlag{Name: "version", Usage: "print the version", DisableDefaultText: true}},
		Action: atRoot(build),
		// List values may contain commas. Flags that accept comma-separated lists are split where
		// they are read.
		DisableSliceFlagSeparator: true,
		// Main prints all errors.
		ExitErrHandler: func(*cli.Context, error) {},
		OnUsageError:   wrongFlags,
	}
	for _, c := range app.Commands {
		complete(c, app.Name)
	}
	return app
}

// complete fills in the fields that all commands share, for a command and its subcommands.
func complete(c *cli.Command, above string) {
	words := []string{above, c.Name}
	if len(c.Flags) > 0 {
		words = append(words, "[flags]")
	}
	c.UsageText = strings.TrimSpace(strings.Join(append(words, c.ArgsUsage), " "))
	c.OnUsageError = wrongFlags
	c.HideHelpCommand = true
	for _, f := range c.Flags {
		if f, ok := f.(*cli.BoolFlag); ok {
			f.DisableDefaultText = !f.Value // "default: false" goes without saying
		}
	}
	if c.ArgsUsage == " " {
		c.Before = noArguments
	}
	if len(c.Subcommands) > 0 {
		c.Action = atGroup
	}
	for _, sub := range c.Subcommands {
		complete(sub, above+" "+c.Name)
	}
}

func noArguments(c *cli.Context) error {
	_, err := usage.Exactly(c)
	return err
}

func wrongFlags(c *cli.Context, err error, _ bool) error { return usage.Errorf(c, "%s", err) }

// atRoot handles a command line without a known command.
func atRoot(build Build) cli.ActionFunc {
	return func(c *cli.Context) error {
		switch {
		case c.Args().Present():
			message := fmt.Sprintf("unknown command %q", c.Args().First())
			given, best := c.Args().First(), usage.Similar(c.Args().First(), commandNames(c.App.Commands))
			if !slices.Contains(genericNames, given) {
				best = cmp.Or(elsewhere(c.App, given), best)
			}
			if best != "" {
				message += fmt.Sprintf("; did you mean %q?", best)
			}
			return &usage.Error{Command: c.App.Name, Message: message}
		case c.Bool("version"):
			return printVersion(c.App.Writer, build, false)
		default:
			return cli.ShowAppHelp(c)
		}
	}
}

// atGroup handles a command group, such as `node`, without a known subcommand.
func atGroup(c *cli.Context) error {
	names := commandNames(c.Command.Subcommands)
	given := c.Args().First()
	best := usage.Similar(given, names)
	if other := elsewhere(c.App, given); best == "" && other != "" && !slices.Contains(genericNames, given) {
		best = c.App.Name + " " + other
	}
	switch {
	case given == "":
		return usage.Errorf(c, "%s needs a command: %s", c.Command.Name, strings.Join(names, ", "))
	case best != "":
		return usage.Errorf(c, "%s has no command %q; did you mean %q?", c.Command.Name, given, best)
	}
	return usage.Errorf(c, "%s has no command %q; choose one of %s", c.Command.Name, given, strings.Join(names, ", "))
}

// genericNames are commands of several groups, so they don't show which group a user means.
var genericNames = []string{"ls", "rm", "get", "put", "set", "add", "remove", "start"}

// elsewhere returns the command that has a name at the top level, or else in a group, or "".
func elsewhere(app *cli.App, name string) string {
	if slices.Contains(commandNames(app.Commands), name) {
		return name
	}
	for _, group := range app.Commands {
		if usage.Documented(group) && slices.Contains(commandNames(group.Subcommands), name) {
			return group.Name + " " + name
		}
	}
	return ""
}

// renamed returns a command under another name, for the place where users look for it.
func renamed(c *cli.Command, name, args, does string) *cli.Command {
	c.Name, c.ArgsUsage, c.Usage, c.Description = name, args, does, ""
	return c
}

// commandNames returns the names of the commands that users should know.
func commandNames(commands []*cli.Command) []string {
	var names []string
	for _, c := range commands {
		if usage.Documented(c) {
			names = append(names, c.Name)
		}
	}
	return names
}

const refHelp = "REF is an instance's name, its id, or the first characters of its id."

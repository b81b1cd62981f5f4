package cli

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/cli/agent"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/tracing"
)

// Build identifies the build of the binary.
type Build = agent.Build

// Main runs one command line and returns the exit code. args starts with the program name.
func Main(args []string, stdout, stderr io.Writer, build Build) int {
	cli.FlagStringer = flagHelp
	app := newApp(stdout, stderr, build)
	args, err := flags.Tidy(app, client.Flags(), args)
	if err == nil {
		flags.KeepTyped(app, args)
		spec.IgnoreVariablesOfRun(app)
		err = app.Run(args)
	}
	if err == nil {
		return exit.Done
	}
	if ended, ok := errors.AsType[*exit.Error](err); ok {
		return ended.End()
	}
	asLog := logsJSON(args, err)
	mistake, wrong := errors.AsType[*usage.Error](err)
	if _, ok := errors.AsType[cli.ExitCoder](err); ok && !wrong { // such as `help` for an unknown command
		mistake, wrong = &usage.Error{Command: "wasmatrix", Message: err.Error()}, true
	}
	if wrong {
		err = rpc.Errorf(rpc.InvalidRequest, "%w", mistake)
	}
	if _, node := errors.AsType[*agent.Failure](err); !node {
		err = localfile.Explain(err)
	}
	e := rpc.FromError(err)
	problems, inFile := errors.AsType[appfile.Problems](err)
	switch {
	case wantsJSON(args):
		output.JSON(stderr, api.FromError(err)) //nolint:errcheck // there is no other place to report it
	case asLog:
		slog.New(slog.NewJSONHandler(stderr, nil)).Error("the node can't run", "err", e.Message, "code", e.Code)
	case inFile:
		for _, p := range problems {
			output.ErrorLine(stderr, fmt.Sprintf("%s (%s)", p, e.Code))
		}
	default:
		output.ErrorLine(stderr, fmt.Sprintf("%s (%s)", e.Message, e.Code))
		if id := e.Details[tracing.CorrelationKey]; e.Code == rpc.Internal && id != "" {
			fmt.Fprintf(stderr, "for details, search the logs of the nodes for correlation id %s\n", output.Clean(id))
		}
		if wrong {
			fmt.Fprintf(stderr, "run `%s --help` for usage\n", mistake.Command)
		}
	}
	return exitCodeOf(e, wrong || inFile)
}

// exitCodeOf returns the exit code for an error. mistake is set if the user has typed something
// wrong.
func exitCodeOf(e *rpc.Error, mistake bool) int {
	switch {
	case mistake:
		return exit.Usage
	case e.Details[deploy.Unsettled] != "":
		return exit.Unsettled
	}
	return exit.Failed
}

// helpWidth is the width of descriptions in the help of a command.
const helpWidth = 74

var flagOnOneLine = cli.FlagStringer

// flagHelp returns the help for one flag, with the description below its name, so that it fits a
// narrow terminal.
func flagHelp(f cli.Flag) string {
	name, usage, _ := strings.Cut(flagOnOneLine(f), "\t")
	name, _, _ = strings.Cut(name, " [ ") // the library repeats the name of a repeatable flag
	return name + "\n" + ansi.Wrap(usage, helpWidth, "")
}

func newApp(stdout, stderr io.Writer, build Build) *cli.App {
	app := &cli.App{
		Name:      "wasmatrix",
		HelpName:  "wasmatrix",
		Usage:     "run WebAssembly across hosts",
		UsageText: "wasmatrix COMMAND [flags] [arguments]",
		Description: "Start the first node with `wasmatrix agent` and add others with `wasmatrix agent --join ADDRESS`.\n" +
			"Then run apps with `wasmatrix deploy`, or modules with `wasmatrix run`. Commands can ask any node.",
		Version:     build.Version,
		HideVersion: true,
		Writer:      stdout,
		ErrWriter:   stderr,
		Commands: []*cli.Command{
			agentCommand(build), devCommand(build), deployCommand(), appCommand(),
			runCommand(), updateCommand(), rollbackCommand(), psCommand(), routesCommand(), inspectCommand(), stopCommand(), logsCommand(),
			eventsCommand(),
			membersCommand(), statusCommand(), topCommand(), uiCommand(), nodeCommand(),
			joinTokenCommand(), tokenCommand(), loginCommand(), logoutCommand(),
			capabilityCommand(), providerCommand(), secretCommand(), sqlCommand(),
			moduleCommand(),
			operatorCommand(),
			completionCommand(), completeCommand(), manCommand(build),
			versionCommand(build),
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
	if len(c.Subcommands) > 0 {
		c.Action = atGroup
	}
	for _, sub := range c.Subcommands {
		complete(sub, above+" "+c.Name)
	}
}

func wrongFlags(c *cli.Context, err error, _ bool) error { return usage.Errorf(c, "%s", err) }

// atRoot handles a command line without a known command.
func atRoot(build Build) cli.ActionFunc {
	return func(c *cli.Context) error {
		switch {
		case c.Args().Present():
			message := fmt.Sprintf("unknown command %q", c.Args().First())
			if best := usage.Similar(c.Args().First(), commandNames(c.App.Commands)); best != "" {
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
	switch {
	case given == "":
		return usage.Errorf(c, "%s needs a command: %s", c.Command.Name, strings.Join(names, ", "))
	case best != "":
		return usage.Errorf(c, "%s has no command %q; did you mean %q?", c.Command.Name, given, best)
	}
	return usage.Errorf(c, "%s has no command %q; choose one of %s", c.Command.Name, given, strings.Join(names, ", "))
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

// wantsJSON reports whether a command line asks for JSON output, even if it can't be parsed.
func wantsJSON(args []string) bool { return valueOf(args, "output", "o") == "json" }

// logsJSON reports whether an error ended a node that logs JSON.
func logsJSON(args []string, err error) bool {
	if ended, ok := errors.AsType[*agent.Failure](err); ok {
		return ended.LogFormat == "json"
	}
	return len(args) > 1 && args[1] == "agent" && valueOf(args, "log-format") == "json"
}

// valueOf returns the value of a flag from a command line that may be invalid, or else from the
// environment. names are the flag's name and its aliases.
func valueOf(args []string, names ...string) string {
	if end := slices.Index(args, "--"); end >= 0 {
		args = args[:end]
	}
	given := os.Getenv(flags.EnvName(names[0]))
	for i, arg := range args {
		name, value, joined := strings.Cut(arg, "=")
		flag := strings.TrimPrefix(strings.TrimPrefix(name, "-"), "-")
		if flag == name || !slices.Contains(names, flag) {
			continue
		}
		if !joined && i+1 < len(args) {
			value = args[i+1]
		}
		given = value
	}
	return given
}

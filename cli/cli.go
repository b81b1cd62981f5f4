package cli

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"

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
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Build identifies the build of the binary.
type Build = agent.Build

// Main runs one command line and returns the exit code. args starts with the program name.
func Main(args []string, stdout, stderr io.Writer, build Build) int {
	cli.FlagStringer, cli.HelpPrinter = flagHelp, printHelp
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
			output.ErrorLines(stderr, fmt.Sprintf("%s (%s)", p, e.Code))
		}
	case upload.IsCompileError(err):
		output.ErrorLines(stderr, fmt.Sprintf("%s (%s)", e.Message, e.Code))
	default:
		output.ErrorLine(stderr, fmt.Sprintf("%s (%s)", e.Message, e.Code))
		if id := e.Details[tracing.CorrelationKey]; e.Code == rpc.Internal && id != "" {
			fmt.Fprintf(stderr, "for details, search the logs of the nodes for correlation id %s\n", output.Clean(id))
		}
		if wrong {
			fmt.Fprintf(stderr, "run `%s --help` for usage\n", mistake.Command)
		}
	}
	if ended, ok := errors.AsType[*agent.Failure](err); ok && ended.Final {
		return exit.Removed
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

package spec

import (
	"fmt"
	"os"
	"path"
	"strings"

	"github.com/urfave/cli/v2"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/builder/gobuild"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func processFlags() []cli.Flag {
	return []cli.Flag{
		&cli.BoolFlag{
			Name: "process", EnvVars: flags.Env("process"),
			Usage: "run a Go or Node.js program, or a WASI server, as one long-running guest " +
				"that handles all requests; a Go server is one unless this is false; its default memory limit is 512MiB",
		},
		&cli.StringFlag{
			Name: "project", EnvVars: flags.Env("project"),
			Usage: "run a script as a Node.js process, with the project directory `DIR` at /app, and load modules from there",
		},
		&cli.BoolFlag{
			Name: "omit-dev", EnvVars: flags.Env("omit-dev"),
			Usage: "leave the packages out of the project that only its devDependencies need",
		},
		&cli.StringFlag{
			Name: "volume", EnvVars: flags.Env("volume"),
			Usage: "give a process a persistent, replicated volume at `PATH`; / persists everything except /tmp; " +
				"a process with sql:write has / unless this is none; a cron job or a release step names that of a process in its app",
		},
		&cli.StringFlag{Name: "volume-size", Value: "10GiB", EnvVars: flags.Env("volume-size"),
			Usage: "maximum `SIZE` of the volume"},
		&cli.BoolFlag{
			Name: "writable-files", EnvVars: flags.Env("writable-files"),
			Usage: "let a process change the shipped files that lie in its volume; the volume keeps the changes",
		},
		&cli.StringFlag{
			Name: "database", DefaultText: "the first one that it opens", EnvVars: flags.Env("database"),
			Usage: "the `PATH` of a process's SQLite file that is the app's own database",
		},
		&cli.StringFlag{
			Name: "stop-signal", Value: "SIGTERM", EnvVars: flags.Env("stop-signal"),
			Usage: "the `SIGNAL` that asks a Go or Node.js process to exit",
		},
		&cli.GenericFlag{
			Name: "stop-timeout", Value: flags.Duration(fact.UsualStop), EnvVars: flags.Env("stop-timeout"),
			Usage: "the `TIME` that a Go or Node.js process has to exit after its signal, from 1s to 5m",
		},
		&cli.BoolFlag{
			Name: "early-commits", EnvVars: flags.Env("early-commits"),
			Usage: "let a process continue while its SQLite commits are stored; its output waits for them",
		},
	}
}

// noVolume is the value of --volume for a process that keeps no files.
const noVolume = "none"

// AsksForPool reports whether some flags say that a Go server isn't a process.
func AsksForPool(c *cli.Context) bool {
	return c.IsSet("process") && !c.Bool("process") || c.Bool("http-reuse") || len(c.StringSlice("warm")) > 0
}

// chooseProcess sets --process for a Node.js project, and for a Go server, which is written for one
// long run. It reports whether it has done so for a Go server. An update keeps the kind of its
// instances.
func chooseProcess(c *cli.Context, module string) (isGoServer bool, _ error) {
	if c.Command.Name == "update" || c.IsSet("process") || AsksForPool(c) {
		return false, nil
	}
	isGoServer = len(c.StringSlice("http")) > 0 && gobuild.IsOrdinary(module)
	if !isGoServer && c.String("project") == "" {
		return false, nil
	}
	return isGoServer, c.Set("process", "true") //nolint:wrapcheck // it fails only for an unknown flag
}

// ChooseVolume gives a process with rows a volume, unless it names one or none. Those rows may name
// its uploads. All other settings of the spec must be complete.
func ChooseVolume(c *cli.Context, spec *pb.InstanceSpec) error {
	if c.String("volume") == "" && fact.WritesAlone(spec) {
		spec.Volume = "/"
	}
	if c.IsSet("volume-size") && spec.GetVolume() == "" {
		return usage.Errorf(c, "--volume-size needs a --volume")
	}
	return nil
}

// checkCopies returns an error if so many instances can't run outside of an app.
func (r *Request) checkCopies(count int) error {
	err := fact.ValidateLoose(r.Spec, count)
	if err != nil && r.AutoProcess {
		return fmt.Errorf("%w. A Go server is a process by default: remove --count, or set --process to false for a pool", err)
	}
	return err //nolint:wrapcheck // it is the whole reason
}

// readProject returns the directory of --project, or "".
func readProject(c *cli.Context) (string, error) {
	dir := c.String("project")
	if dir == "" && c.Bool("omit-dev") {
		return "", usage.Errorf(c, "--omit-dev needs --project; a bundle has only the packages that it imports")
	}
	if dir == "" {
		return "", nil
	}
	switch info, err := os.Stat(dir); {
	case err != nil:
		return "", usage.Errorf(c, "--project %s: %s", dir, err)
	case !info.IsDir():
		return "", usage.Errorf(c, "--project %s: must be a directory, usually the one with package.json", dir)
	case !c.Bool("process"):
		return "", usage.Errorf(c, "--project needs --process")
	}
	return dir, nil
}

// readProcess copies the settings of a process into a spec. The cluster has other defaults for it
// than the flags.
func readProcess(c *cli.Context, spec *pb.InstanceSpec) (err error) {
	if where := c.String("volume"); where != "" && !strings.EqualFold(where, noVolume) {
		spec.Volume = path.Clean(where)
	}
	if file := strings.TrimSpace(c.String("database")); file != "" {
		spec.DatabaseFile = path.Clean(file)
	}
	signal, err := fact.ParseStopSignal(c.String("stop-signal"))
	if err != nil {
		return usage.Errorf(c, "--stop-signal: %s", err)
	}
	spec.StopSignal = signal
	if timeout := c.Duration("stop-timeout"); timeout < fact.ShortestStop {
		return usage.Errorf(c, "--stop-timeout %s: want 1s to 5m", timeout)
	} else if timeout != fact.UsualStop {
		spec.StopTimeout = durationpb.New(timeout)
	}
	spec.EarlyCommits, spec.WritableFiles = c.Bool("early-commits"), c.Bool("writable-files")
	if c.IsSet("volume-size") {
		spec.VolumeBytes, err = flags.Size(c, "volume-size")
	}
	if spec.Process = c.Bool("process"); !spec.GetProcess() {
		return err
	}
	if !c.IsSet("scratch") {
		spec.ScratchLimitBytes = nil
	}
	if !c.IsSet("on-partition") {
		spec.OnPartition = pb.OnPartition_ON_PARTITION_UNSPECIFIED
	}
	return err
}

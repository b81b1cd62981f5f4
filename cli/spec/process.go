package spec

import (
	"os"
	"path"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func processFlags() []cli.Flag {
	return []cli.Flag{
		&cli.BoolFlag{
			Name: "process", EnvVars: flags.Env("process"),
			Usage: "run a Go or Node.js program, or a WASI server, as one long-running guest " +
				"that handles all requests; its default memory limit is 512MiB",
		},
		&cli.StringFlag{
			Name: "project", EnvVars: flags.Env("project"),
			Usage: "mount the project directory `DIR` at /app in a Node.js process, and load modules from there",
		},
		&cli.BoolFlag{
			Name: "omit-dev", EnvVars: flags.Env("omit-dev"),
			Usage: "leave the packages out of the project that only its devDependencies need",
		},
		&cli.StringFlag{
			Name: "volume", EnvVars: flags.Env("volume"),
			Usage: "give a process a persistent, replicated volume at `PATH`; / persists everything except /tmp",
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
		&cli.BoolFlag{
			Name: "early-commits", EnvVars: flags.Env("early-commits"),
			Usage: "let a process continue while its SQLite commits are stored; its output waits for them",
		},
	}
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
	if c.String("volume") != "" {
		spec.Volume = path.Clean(c.String("volume"))
	}
	if file := strings.TrimSpace(c.String("database")); file != "" {
		spec.DatabaseFile = path.Clean(file)
	}
	spec.EarlyCommits, spec.WritableFiles = c.Bool("early-commits"), c.Bool("writable-files")
	if c.IsSet("volume-size") {
		if spec.GetVolume() == "" && c.Command.Name != "update" {
			return usage.Errorf(c, "--volume-size needs a --volume")
		}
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

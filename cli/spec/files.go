package spec

import (
	"os"
	"path"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

func filesFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{
			Name: "files", EnvVars: flags.Env("files"),
			Usage: "give the guest the files in a directory, as `DIR[:/PATH]`; the default path is /. Each instance has a copy that it " +
				"may change, and that is lost when it ends; repeatable",
		},
		&cli.StringFlag{
			Name: "scratch", Value: "64MiB", EnvVars: flags.Env("scratch"),
			Usage: "how much each instance may write to its files and to /tmp, a `SIZE`",
		},
	}
}

// Directory is a value of --files.
type Directory struct {
	Dir  string // on this machine
	Path string // for the guest
}

// ParseDirectory splits a value of --files. It doesn't check that the directory exists.
func ParseDirectory(given string) Directory {
	if at := strings.LastIndex(given, ":/"); at > 1 || at == 1 && os.PathSeparator == '/' { // not C:/
		return Directory{Dir: given[:at], Path: path.Clean(given[at+1:])}
	}
	return Directory{Dir: given, Path: "/"}
}

// ParseFiles returns the directories of --files, or an error if one doesn't exist.
func ParseFiles(c *cli.Context) ([]Directory, error) {
	var all []Directory
	for _, given := range c.StringSlice("files") {
		d := ParseDirectory(given)
		if info, err := os.Stat(d.Dir); err != nil {
			return nil, usage.Errorf(c, "--files %s: %s", given, err)
		} else if !info.IsDir() {
			return nil, usage.Errorf(c, "--files %s: %s is not a directory", given, d.Dir)
		}
		all = append(all, d)
	}
	return all, nil
}

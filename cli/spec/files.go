package spec

import (
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

func filesFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{
			Name: "files", EnvVars: flags.Env("files"),
			Usage: "give the guest the files in a directory, as `DIR[:/PATH]`, or one file, as FILE[:/PATH]; " +
				"by default, they are in /. Each instance gets a writable copy, and changes are lost when the instance ends; " +
				"repeatable",
		},
		&cli.StringFlag{
			Name: "scratch", Value: "64MiB", EnvVars: flags.Env("scratch"),
			Usage: "let each instance write up to `SIZE` to its private files and /tmp; a process defaults to 1GiB",
		},
	}
}

// Directory is a value of --files.
type Directory struct {
	Dir  string // on this machine
	Path string // for the guest
	// Name is set if Dir is a single file. The guest finds it under this name in Path.
	Name string
	// Empty are the paths of empty directories, which the guest gets in place of Dir.
	Empty []string
	// Build says that Dir is the output of a build.
	Build bool
}

// ParseDirectory splits a value of --files. It doesn't check that the directory exists.
func ParseDirectory(given string) Directory {
	if at := strings.LastIndex(given, ":/"); at > 1 || at == 1 && os.PathSeparator == '/' { // not C:/
		return Directory{Dir: given[:at], Path: path.Clean(given[at+1:])}
	}
	return Directory{Dir: given, Path: "/"}
}

// ParseFiles returns the values of --files, or an error if one doesn't exist.
func ParseFiles(c *cli.Context) ([]Directory, error) {
	var all []Directory
	for _, given := range c.StringSlice("files") {
		d := ParseDirectory(given)
		switch info, err := os.Stat(d.Dir); {
		case err != nil:
			return nil, usage.Errorf(c, "--files %s: %s", given, err)
		case info.IsDir():
		case !info.Mode().IsRegular():
			return nil, usage.Errorf(c, "--files %s: %s is neither a directory nor a regular file", given, d.Dir)
		case d.Path == "/" || d.Path == "/tmp" || strings.HasSuffix(given, "/") || strings.HasSuffix(given, "/."):
			d.Name = filepath.Base(d.Dir)
		default:
			d.Path, d.Name = path.Dir(d.Path), path.Base(d.Path)
		}
		all = append(all, d)
	}
	return all, nil
}

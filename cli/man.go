package cli

import (
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/man"
)

func manCommand(build Build) *cli.Command {
	return &cli.Command{
		Name:      "man",
		Usage:     "print a manual page, or write all of them to a directory",
		ArgsUsage: "[COMMAND]",
		Description: "The pages have the date in SOURCE_DATE_EPOCH, or else the date of the commit\n" +
			"that this binary was built from.\n\n" +
			"    wasmatrix man run | man -l -\n" +
			"    wasmatrix man --dir /usr/local/share/man/man1",
		Flags: []cli.Flag{
			&cli.StringFlag{
				Name: "dir", EnvVars: flags.Env("dir"),
				Usage: "write wasmatrix.1 and a page for each command to `DIR`; creates it if necessary",
			},
		},
		Action: func(c *cli.Context) error { return man.Print(c, build.Version) },
	}
}

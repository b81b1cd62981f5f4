package cli

import (
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
)

func runLogFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "run", EnvVars: flags.Env("run"),
		Usage: "show only this `RUN` of a schedule: last, 2 for the one before it, and so on, or the time at which it was due",
	}
}

package cli

import (
	"fmt"
	"io"
	"runtime"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/runtime/js/quickjs"
	"github.com/wasmatrix/wasmatrix/runtime/patch"
)

func versionCommand(build Build) *cli.Command {
	return &cli.Command{
		Name:      "version",
		Usage:     "print the versions of wasmatrix, Go and the built-in engines",
		ArgsUsage: " ",
		Flags:     []cli.Flag{flags.Output()},
		Action: func(c *cli.Context) error {
			asked, err := flags.JSONAsked(c)
			if err != nil {
				return err
			}
			return printVersion(c.App.Writer, build, asked)
		},
	}
}

func printVersion(w io.Writer, build Build, json bool) error {
	if json {
		return output.JSON(w, struct {
			Version    string `json:"version"`
			Commit     string `json:"commit"`
			GoVersion  string `json:"go_version"`
			Wazero     string `json:"wazero_version"`
			QuickJS    string `json:"quickjs_version"`
			DataFormat int    `json:"data_format"`
		}{build.Version, build.Commit, runtime.Version(), patch.Compiler(), quickjs.Used.Name, feature.DataFormat})
	}
	compiler := "patched"
	if patch.Name() == "" {
		compiler = "stock"
	}
	engine := quickjs.Used.Name
	if quickjs.Used == quickjs.Older {
		engine += " (the older engine)"
	}
	_, err := fmt.Fprintf(w, "wasmatrix %s (commit %s, %s) with %s wazero %s and QuickJS-NG %s\n", build.Version, build.Commit,
		runtime.Version(), compiler, patch.Compiler(), engine)
	return err
}

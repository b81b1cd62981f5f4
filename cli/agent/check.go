package agent

import (
	"errors"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/node"
)

// checkConfig prints all problems that would keep a node from starting. If there are none, it
// prints the settings that differ from their defaults, and where each was set.
func checkConfig(c *cli.Context, build Build) error {
	s, err := checkedSettings(c, build)
	if wrong, ok := errors.AsType[*settingsError](err); ok {
		for _, problem := range wrong.problems {
			fmt.Fprintln(c.App.Writer, output.Clean(problem))
		}
		return usage.Errorf(c, "invalid configuration: %s; the node would not start", output.Count(len(wrong.problems), "problem"))
	}
	if err != nil {
		return err
	}
	fmt.Fprintln(c.App.Writer, "ok")
	var rows [][]string
	for _, f := range s.Command.Flags {
		if name := f.Names()[0]; s.given(name) && !slices.Contains(CommandLineOnly, name) {
			rows = append(rows, []string{name, s.value(f).shown, s.origins[name]})
		}
	}
	if rows == nil {
		return nil
	}
	return output.Table(c.App.Writer, []output.Column{{Heading: "SETTING"}, {Heading: "VALUE", Least: 10}, {Heading: "FROM"}}, rows)
}

// checkedSettings reads the settings, and validates them and the files and directories that they
// refer to. The error lists all problems.
func checkedSettings(c *cli.Context, build Build) (*settings, error) {
	s, wrongFile := readSettings(c)
	if s == nil {
		return nil, wrongFile
	}
	log, wrongLog := newLog(s)
	if log != nil {
		log.Level.Close()
	}
	cfg, wrongValues := nodeConfig(s, build)
	wrong := &settingsError{}
	for _, err := range []error{wrongFile, s.invalid(errors.Join(wrongLog, wrongValues, node.Check(cfg)))} {
		if one, ok := errors.AsType[*settingsError](err); ok {
			wrong.problems = append(wrong.problems, one.problems...)
		}
	}
	if wrong.problems != nil {
		return nil, s.usage(wrong)
	}
	return s, nil
}

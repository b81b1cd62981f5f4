package usage

import (
	"fmt"

	"github.com/urfave/cli/v2"
)

// Error reports a command line that can't be parsed or makes no sense.
type Error struct {
	Command string // whose help explains the right usage, such as "wasmatrix node drain"
	Message string
	Cause   error // may be nil
}

func (e *Error) Error() string { return e.Message }

func (e *Error) Unwrap() error { return e.Cause }

// Errorf returns an [Error] for the running command.
func Errorf(c *cli.Context, format string, args ...any) error {
	return &Error{Command: CommandName(c), Message: fmt.Sprintf(format, args...)}
}

// Exactly returns the arguments, or a usage error unless there is one for each name.
func Exactly(c *cli.Context, names ...string) ([]string, error) {
	args := c.Args().Slice()
	switch {
	case len(args) < len(names):
		return nil, Errorf(c, "%s is missing", names[len(args)])
	case len(args) > len(names):
		return nil, Errorf(c, "unexpected argument %q", args[len(names)])
	}
	return args, nil
}

// CommandName returns the full name of the command, such as "wasmatrix node drain".
func CommandName(c *cli.Context) string {
	if c.Command != nil && c.Command.HelpName != "" {
		return c.Command.HelpName
	}
	return c.App.Name
}

// Documented reports whether a command gets a manual page.
func Documented(c *cli.Command) bool { return !c.Hidden && c.Name != "help" }

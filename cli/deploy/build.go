package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// buildRest is how long an interrupted build may take to end, and how long programs that a build
// has left in the background may keep its output open.
const buildRest = 2 * time.Second

// Builders returns the first component with each build command, in the order of the file.
func (a *Source) Builders() (all []appfile.Component) {
	for _, c := range a.Components {
		same := func(other appfile.Component) bool { return other.Text("build") == c.Text("build") }
		if c.Text("build") != "" && !slices.ContainsFunc(all, same) {
			all = append(all, c)
		}
	}
	return all
}

// Build runs the build command of a component in the directory of the app file.
func (a *Source) Build(ctx context.Context, c appfile.Component, out io.Writer) error {
	fmt.Fprintf(out, "building %s: %s\n", c.Name, output.Clean(c.Text("build")))
	cmd := shellCommand(ctx, c.Text("build"))
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = a.dir, out, out, buildRest
	cmd.Env = cmd.Environ()
	for name, value := range a.Variables {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	if err := cmd.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		// The cause isn't wrapped, because its exit code must not become the command's.
		return rpc.Errorf(rpc.InvalidRequest, "%s: the build of %s failed: %s", c.Get("build").Place, c.Name, err.Error())
	}
	return nil
}

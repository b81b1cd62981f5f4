package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/builder/toolchain"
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

// Build runs the build command of a component in the app file's directory, or in the one that
// Spin's or wrangler's file names.
func (a *Source) Build(ctx context.Context, c appfile.Component, out io.Writer) error {
	fmt.Fprintf(out, "building %s: %s\n", c.Name, output.Clean(c.Text("build")))
	for dir, script := range a.scripts(c) {
		if err := a.runScript(ctx, dir, script, out); err != nil {
			// The cause isn't wrapped, because its exit code must not become the command's.
			causes := append([]string{err.Error()}, toolchain.Missing(ctx, dir, script)...)
			return rpc.Errorf(rpc.InvalidRequest, "%s: the build of %s failed: %s", c.Get("build").Place, c.Name,
				strings.Join(causes, "; "))
		}
	}
	a.markBuilt(c)
	return nil
}

// scripts returns the directory and the text of each command that builds a component.
func (a *Source) scripts(c appfile.Component) iter.Seq2[string, string] {
	return func(yield func(dir, script string) bool) {
		builds := a.origin(c.Name).Builds()
		for _, b := range builds {
			for _, script := range b.Commands {
				if !yield(a.Local(b.Dir), script) {
					return
				}
			}
		}
		switch {
		case len(builds) > 0:
		case a.worker != nil && a.worker.BuildDir != "":
			yield(a.Local(a.worker.BuildDir), c.Text("build"))
		default:
			yield(a.dir, c.Text("build"))
		}
	}
}

func (a *Source) runScript(ctx context.Context, dir, script string, out io.Writer) error {
	cmd := shellCommand(ctx, script)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = dir, out, out, buildRest
	cmd.Env = cmd.Environ()
	for name, value := range a.Variables {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	if _, err := os.Stat(cmp.Or(dir, ".")); err != nil { // Run would blame the shell
		return err
	}
	if err := cmd.Run(); !errors.Is(err, exec.ErrWaitDelay) {
		return err
	}
	return nil
}

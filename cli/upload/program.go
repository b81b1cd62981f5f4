package upload

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/gobuild"
	"github.com/wasmatrix/wasmatrix/cli/output"
)

// Program is a directory with a Go program, and how that runs.
type Program struct {
	Dir  string
	Kind gobuild.Kind
}

// ProgramFor returns the program of instances with or without routes.
func ProgramFor(dir string, routes bool) Program {
	if routes {
		return Program{dir, gobuild.Server}
	}
	return Program{dir, gobuild.Command}
}

// Open builds the program, and opens its module. keep names a directory that holds the module for
// the next build, or is empty.
func (p Program) Open(ctx context.Context, c *client.Client, keep string) (_ *File, err error) {
	if keep == "" {
		if keep, err = os.MkdirTemp("", "wasmatrix-module-"); err != nil {
			return nil, fmt.Errorf("build %s: %w", p.Dir, err)
		}
		defer func() { err = errors.Join(err, os.RemoveAll(keep)) }() // the file stays readable while it is open
	}
	shown := filepath.Clean(p.Dir)
	fmt.Fprintf(c.IO.Err, "building %s with Go\n", output.Clean(shown))
	target := filepath.Join(keep, fmt.Sprintf("%x.wasm", sha256.Sum256(fmt.Append(nil, p))))
	if err := gobuild.Build(ctx, shown, p.Kind, target); err != nil {
		return nil, err
	}
	file, err := OpenModule(target)
	if err == nil {
		file.Shown = NameFor(p.Dir)
	}
	return file, err
}

// OpenOrBuild opens a module's file, or builds a Go program: as a server if it can be one.
func OpenOrBuild(ctx context.Context, c *client.Client, module string) (*File, error) {
	if gobuild.Is(module) {
		return Program{module, gobuild.Detect}.Open(ctx, c, "")
	}
	return OpenModule(module)
}

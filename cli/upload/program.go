package upload

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/builder/gobuild"
	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// Program is source code that the command line builds: the directory of a Go program, or a file
// with JavaScript or TypeScript.
type Program struct {
	Path string
	// Kind is how it runs. For a script, only [gobuild.Process] matters.
	Kind gobuild.Kind
	// Tags and Variables are those of [gobuild.Options].
	Tags, Variables []string
	// Project is the directory from which a process loads its modules, or "".
	Project string
	// Workdir is the directory in which a Node.js process starts, or "" for the usual one.
	Workdir string
	// Script says how JavaScript is bundled. Its Entry is ignored.
	Script jsbuild.Options
}

// IsProgram reports whether a module is given as source code.
func IsProgram(module string) bool { return gobuild.Is(module) || jsbuild.Is(module) }

// IsCompileError reports whether an error goes on with lines about a program's source.
func IsCompileError(err error) bool {
	return errors.Is(err, gobuild.ErrCompile) || errors.Is(err, jsbuild.ErrCompile)
}

// ProgramFor returns the program of a request.
func ProgramFor(req *spec.Request) Program {
	module := filepath.Clean(req.Module)
	switch s := cmp.Or(req.Updated, req.Spec); {
	case s.GetProcess():
		return Program{Path: module, Kind: gobuild.Process, Project: req.Project, Workdir: workdirOf(req, s.GetEnv()["PWD"])}
	case len(s.GetHttp()) > 0:
		return Program{Path: module, Kind: gobuild.Server}
	}
	return Program{Path: module, Kind: gobuild.Command}
}

// workdirOf returns the directory that PWD names, or "" if a Node.js process starts there anyway.
func workdirOf(req *spec.Request, pwd string) string {
	usual := "/"
	if req.Project != "" {
		usual = jsbuild.ProjectPath
	}
	if pwd = path.Clean(pwd); !path.IsAbs(pwd) || pwd == usual || !jsbuild.Is(req.Module) {
		return ""
	}
	if member, isBelow := strings.CutPrefix(pwd, usual+"/"); isBelow {
		if _, err := os.Stat(filepath.Join(req.Project, member, "package.json")); err == nil {
			return ""
		}
	}
	return pwd
}

// Builder builds the programs of one deploy. The zero value is for a cluster in production.
type Builder struct {
	// Keep is a directory that holds modules for the next build, or "".
	Keep string
	// Development and Reads are those of [jsbuild.Options].
	Development bool
	Reads       func(path string)

	bundles map[string]func() (*script.Script, error) // by their options
}

// Open builds a program, and opens its module.
func (b *Builder) Open(ctx context.Context, c *client.Client, p Program) (_ *File, err error) {
	p.Path = filepath.Clean(p.Path)
	dir := b.Keep
	if dir == "" {
		if dir, err = os.MkdirTemp("", "wasmatrix-module-"); err != nil {
			return nil, fmt.Errorf("build %s: %w", p.Path, err)
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }() // the file stays readable while it is open
	}
	target := filepath.Join(dir, fmt.Sprintf("%x.wasm", sha256.Sum256(fmt.Append(nil, p))))
	if jsbuild.Is(p.Path) {
		err = b.bundle(ctx, c, p, target)
	} else {
		fmt.Fprintf(c.IO.Err, "building %s with Go\n", output.Clean(p.Path))
		progress := c.IO.Progress()
		err = gobuild.Build(ctx, p.Path, p.Kind, target, &gobuild.Options{
			Tags: p.Tags, Variables: p.Variables,
			Progress: func(done, all int, name string) {
				progress.Show("compiled %d of about %d packages: %s", done, all, name)
			},
			Note: func(format string, args ...any) {
				progress.End()
				c.IO.Note(format, args...)
			},
		})
		progress.End()
	}
	if err != nil {
		return nil, err
	}
	file, err := OpenModule(target)
	if err == nil {
		file.Shown, file.IsPool = NameFor(p.Path), !jsbuild.Is(p.Path) && p.Kind == gobuild.Detect && gobuild.IsPool(target)
	}
	return file, err
}

// LacksHandler reports whether a program is a script that surely has no handler with a name. Open
// reports why a script can't be bundled.
func (b *Builder) LacksHandler(ctx context.Context, c *client.Client, p Program, handler string) bool {
	if p.Path = filepath.Clean(p.Path); !jsbuild.Is(p.Path) || p.Kind == gobuild.Process {
		return false
	}
	s, err := b.bundled(ctx, c, p)
	return err == nil && jsbuild.LacksHandler(s.Source, handler)
}

// Script returns the bundle of a program, or an empty one if it is no script or can't be bundled.
// Open reports why.
func (b *Builder) Script(ctx context.Context, c *client.Client, p Program) *script.Script {
	if p.Path = filepath.Clean(p.Path); jsbuild.Is(p.Path) {
		if s, err := b.bundled(ctx, c, p); err == nil {
			return s
		}
	}
	return &script.Script{}
}

// bundled bundles a script. Components that differ only in their bindings or schedules share one
// bundle.
func (b *Builder) bundled(ctx context.Context, c *client.Client, p Program) (*script.Script, error) {
	options := p.Script
	options.Entry, options.Development, options.Reads = p.Path, b.Development, b.Reads
	options.Settings = script.Settings{Node: p.Script.Settings.Node, Process: p.Kind == gobuild.Process}
	verb := "bundling"
	if p.Project != "" {
		verb, options.Dir, options.Settings.Project = "checking", p.Project, true
		b.reportProject(p)
	}
	key := fmt.Sprint(options)
	if b.bundles == nil {
		b.bundles = map[string]func() (*script.Script, error){}
	}
	if b.bundles[key] == nil {
		b.bundles[key] = sync.OnceValues(func() (*script.Script, error) {
			fmt.Fprintf(c.IO.Err, "%s %s\n", verb, output.Clean(p.Path))
			result, err := jsbuild.Build(ctx, options)
			if err != nil {
				return nil, err
			}
			for _, note := range result.Notes {
				c.IO.Note("%s", note)
			}
			return result.Script, nil
		})
	}
	return b.bundles[key]()
}

// bundle writes the module of a script.
func (b *Builder) bundle(ctx context.Context, c *client.Client, p Program, target string) error {
	shared, err := b.bundled(ctx, c, p)
	if err != nil {
		return err
	}
	s := *shared
	s.Settings = p.Script.Settings.WithBundle(shared.Settings)
	s.Settings.FollowsPWD = p.Workdir != ""
	s.ResolveVersion()
	module, err := s.Module()
	if err == nil {
		err = errors.Join(os.MkdirAll(filepath.Dir(target), 0o700), os.WriteFile(target, module, 0o600))
	}
	if err != nil {
		return fmt.Errorf("store the bundle of %s: %w", p.Path, err)
	}
	return nil
}

// OpenOrBuild opens a module's file, or builds a program: one in Go as a server if it can be one.
// The flag --process decides how a server is built, and those who run the module can't change that.
func OpenOrBuild(ctx context.Context, c *client.Client, module string) (*File, error) {
	if !IsProgram(module) {
		return OpenModule(module)
	}
	if c.Bool("process") {
		return new(Builder).Open(ctx, c, Program{Path: module, Kind: gobuild.Process})
	}
	file, err := new(Builder).Open(ctx, c, Program{Path: module, Kind: gobuild.Detect})
	if err == nil && file.IsPool && !c.IsSet("process") {
		return nil, errors.Join(usage.Errorf(c.Context, "%s is a Go server: add --process to build it for `process: true`, "+
			"as on a host, or --process=false for a pool; see docs/reference/go.md", module), file.Close())
	}
	return file, err
}

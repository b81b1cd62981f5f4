package gobuild

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// Kind is how a program runs.
type Kind int

// The kinds of programs.
const (
	Detect  Kind = iota // a Server if the program can start an http.Server, and else a Command
	Command             // main runs to its end
	Server              // the program answers HTTP requests, in a pool
	Process             // main runs as on a host, and gets the requests if there are any
)

// ErrCompile is in the errors that go on with lines of the compiler's output.
var ErrCompile = errors.New("can't be built")

// Is reports whether a module is given as a directory, which must then have a Go program.
func Is(module string) bool {
	info, err := os.Stat(module)
	return err == nil && info.IsDir()
}

// Options are the optional settings of a build.
type Options struct {
	// Tags are build tags, in addition to those of GOFLAGS.
	Tags []string
	// Variables have the form PACKAGE.NAME=VALUE. The linker sets them, as with its flag -X.
	Variables []string
	// Progress is called for each package that is not in Go's cache.
	Progress func(done, all int, name string)
	// Note is told how the module differs from a native build.
	Note func(format string, args ...any)
}

// Build compiles the program in a directory to a module. If the file target is up to date, it is
// kept. Errors that the user can correct have the code INVALID_REQUEST. opts may be nil.
func Build(ctx context.Context, dir string, kind Kind, target string, opts *Options) (err error) {
	opts = cmp.Or(opts, &Options{})
	if !HasGoFiles(dir) {
		return invalid("%s is a directory without Go files: give a .wasm file, or the directory of a Go program", dir)
	}
	scratch, err := os.MkdirTemp("", "wasmatrix-go-")
	if err != nil {
		return fmt.Errorf("build %s: %w", dir, err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	if target, err = filepath.Abs(target); err != nil {
		return fmt.Errorf("build %s: %w", dir, err)
	}
	tool, err := findGo(ctx, dir, scratch)
	if err != nil {
		return err
	}
	tool.tags = append(tool.tags, opts.Tags...)
	if err := tool.setVariables(opts.Variables); err != nil {
		return err
	}
	files := overlay{}
	if err := replaceDrivers(ctx, tool, files); err != nil {
		return err
	}
	var more []string
	if kind == Process {
		more = []string{"net"} // its glue needs that
	}
	p, err := listProgram(ctx, tool, files, more...)
	if err != nil {
		return err
	}
	if err := checkDrivers(tool, p); err != nil {
		return err
	}
	forks := forksIn(p)
	if len(forks) == 0 {
		return opts.compileListed(ctx, tool, files, p, kind, target)
	}
	standIns, changed, withStandIns := replaceForks(ctx, tool, files, forks, more)
	if withStandIns == nil {
		withStandIns = opts.compileListed(ctx, tool, standIns, changed, kind, target)
	}
	switch {
	case withStandIns == nil:
		opts.note("%s is a fork of a driver for SQLite, and gets our driver, which has no encryption", pathsOf(forks))
	case !errors.Is(withStandIns, ErrCompile) || opts.compileListed(ctx, tool, files, p, kind, target) != nil:
		return withStandIns
	default: // the program may use another database
		opts.note("%s can't open a database; with our driver in its place, %.400s",
			pathsOf(forks), strings.ReplaceAll(withStandIns.Error(), "\n", " "))
	}
	return nil
}

func (o *Options) note(format string, args ...any) {
	if o.Note != nil {
		o.Note(format, args...)
	}
}

// compileListed compiles a program with its files for the tag cgo, or else without them.
func (o *Options) compileListed(ctx context.Context, tool *toolchain, files overlay, p *program, kind Kind, target string) error {
	if done := 0; o.Progress != nil {
		tool.compiling = func(name string) {
			done++
			o.Progress(done, max(done, len(p.packages)), name)
		}
	}
	tagged, taggedFiles, withTag := withCgoTag(ctx, tool, files, p)
	if _, byGo := errors.AsType[*failure](withTag); withTag != nil && !byGo {
		return withTag
	}
	if tagged != nil {
		if withTag = compileAs(ctx, tool, taggedFiles, tagged, kind, target); withTag == nil {
			o.noteLeftOut(tool, tagged, nil)
			return nil
		} else if !errors.Is(withTag, ErrCompile) {
			return withTag
		}
	}
	err := compileAs(ctx, tool, files, p, kind, target)
	if err == nil {
		o.noteLeftOut(tool, p, withTag)
	} else if withTag != nil && withTag.Error() != err.Error() {
		err = fmt.Errorf("%w\nwith the files for the tag cgo, %w", err, withTag)
	}
	return err
}

// noteLeftOut names what a program lacks, such as its files for cgo. cause is the error of a build
// with these files, or nil.
func (o *Options) noteLeftOut(tool *toolchain, p *program, cause error) {
	if o.Note == nil {
		return
	}
	if p.imports("golang.org/x/net/icmp") { // monitors report its error as a host that is down
		o.Note("the program can send pings, but guests have no ICMP, so each ping fails; check hosts with TCP or HTTP")
	}
	if names := leftToCgo(tool, p); len(names) > 0 {
		o.Note("as with CGO_ENABLED=0, the build leaves out %s; check that the program works without that code",
			strings.Join(names, ", "))
	}
	for _, d := range p.dummies {
		o.Note("package %s does without %s, because its code for Linux can't run in a process; "+
			"check that the program doesn't depend on that", d.importPath, strings.Join(d.lacks, " and "))
	}
	if cause != nil {
		o.Note("with the files for the tag cgo, %.400s", strings.ReplaceAll(cause.Error(), "\n", " "))
	}
}

// compileAs is like compile, but also takes the kind Detect.
func compileAs(ctx context.Context, tool *toolchain, files overlay, p *program, kind Kind, target string) error {
	if err := p.checkMain(tool.shown); err != nil {
		return err
	}
	if kind == Detect && !p.imports("net/http") {
		kind = Command
	}
	if err := compile(ctx, tool, files, p, cmp.Or(kind, Server), target); err != nil || kind != Detect || p.handles {
		return err
	}
	module, err := os.ReadFile(target)
	if err != nil || bytes.Contains(module, []byte(serveFunction)) {
		return err
	}
	return compile(ctx, tool, files, p, Command, target)
}

// serveFunction is in the table of a module's functions unless the linker has found it unused.
const serveFunction = "net/http.(*Server).Serve\x00"

// compile builds a program. If it fails with replaced dummies, it is built with them.
func compile(ctx context.Context, tool *toolchain, drivers overlay, p *program, kind Kind, target string) error {
	switch {
	case p.handles && kind == Command:
		return invalid("%s calls wasmhttp.Handle, so it only answers requests: give it a route, such as --http /", tool.shown)
	case p.handles && kind == Process:
		return invalid("%s calls wasmhttp.Handle, but a process has its own server: call http.ListenAndServe in main, "+
			"or set `process: false`", tool.shown)
	}
	var dummies []dummy
	if kind == Process {
		var err error
		if dummies, err = findDummies(tool, drivers, p); err != nil {
			return tool.failed(err)
		}
	}
	for {
		a := newAttempt(tool, p, kind, dummies)
		err := a.run(ctx, drivers, target)
		if err == nil {
			p.dummies = slices.DeleteFunc(dummies, func(d dummy) bool {
				return a.ports.onLinux(d.importPath) || d.extra && a.ports.system[d.importPath] == 0
			})
			return checkDummies(p.dummies)
		}
		if ctx.Err() != nil || !keepDummies(dummies, a.failed) {
			return err
		}
	}
}

// attempt is a series of runs of the compiler, in which packages get the files of further systems.
type attempt struct {
	tool     *toolchain
	program  *program
	kind     Kind
	ports    ports
	preempts bool
	failed   map[string]string // the errors of the last run, by package
}

func newAttempt(tool *toolchain, p *program, kind Kind, dummies []dummy) *attempt {
	a := &attempt{tool: tool, program: p, kind: kind, preempts: true}
	a.ports = ports{stubs: kind == Process, system: map[string]int{}, tags: tool.tags}
	if kind == Process {
		a.ports.useInotify(p)
		a.ports.replace(dummies)
	}
	return a
}

// run runs the compiler until it succeeds, or no port is left to try.
func (a *attempt) run(ctx context.Context, drivers overlay, target string) error {
	args := []string{"-v", "-o", target, "-trimpath", "-buildvcs=false"} // the same source gives the same hash
	if a.kind == Server {
		args = append(args, "-buildmode=c-shared")
	}
	unported := map[string]string{} // the errors of each package with its own files
	for {
		files := drivers.clone()
		if err := a.prepare(ctx, files); err != nil {
			return err
		}
		_, err := a.tool.runWith(ctx, files, "build", append(args, ".")...)
		failure, ok := errors.AsType[*failure](err)
		if !ok {
			return err
		}
		output := failure.output
		a.failed = errorsByPackage(output)
		for name, text := range a.failed {
			if a.ports.system[name] == 0 {
				unported[name] = text
			}
			output = strings.Replace(output, text, strings.TrimSpace(cmp.Or(unported[name], text))+"\n", 1)
		}
		if a.failed["runtime"] != "" && a.preempts {
			a.preempts = false
		} else if !a.ports.next(a.program, a.failed) {
			return invalid("%s %w:\n%s", a.tool.shown, ErrCompile, explain(a.program, strings.TrimSpace(output)))
		}
	}
}

// prepare completes the overlay.
func (a *attempt) prepare(ctx context.Context, files overlay) error {
	tool, p := a.tool, a.program
	err := a.ports.apply(tool, files, p)
	if err == nil && len(a.ports.system) > 0 { // other files have other imports
		now, err := listProgram(ctx, tool, files)
		if err != nil {
			return err
		}
		p.add(now)
	}
	if a.ports.stubs {
		err = errors.Join(err, addStubs(tool, files, p))
	}
	if a.kind == Process {
		err = errors.Join(err, hookStdlib(files, p, processHooks), addToStdlib(files, p, a.preempts), addNetwork(files, p))
	} else {
		err = errors.Join(err, hookStdlib(files, p, hooks))
	}
	if err == nil && a.kind == Process {
		err = addLinuxCalls(tool, files, p)
	}
	if err != nil {
		return tool.failed(err)
	}
	return addGlue(tool, files, p, a.kind)
}

// IsPool reports whether a module that was just built runs main in each of its guests.
func IsPool(target string) bool {
	module, _ := os.ReadFile(target) // its upload reports that
	return bytes.Contains(module, []byte("wasmatrix_http_server"))
}

// HasGoFiles reports whether a directory has source in Go.
func HasGoFiles(dir string) bool {
	entries, _ := os.ReadDir(dir) // it may be a file
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) == ".go" {
			return true
		}
	}
	return false
}

// Sources returns the directory whose files the program in dir is built from: that of its module.
func Sources(dir string) string {
	dir, _ = filepath.Abs(dir) // if there is no working directory, the build says so
	for root := dir; ; root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil { //nolint:gosec // the user's own project
			return root
		}
		if root == filepath.Dir(root) {
			return dir
		}
	}
}

func invalid(format string, args ...any) error {
	return rpc.Errorf(rpc.InvalidRequest, format, args...)
}

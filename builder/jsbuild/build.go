package jsbuild

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/evanw/esbuild/pkg/api"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// Options say what to bundle, and how. Only Entry is required.
type Options struct {
	// Entry is the file with the app's default export.
	Entry string
	// Dir is the project, to which the paths below and those in stack traces are relative. The default
	// is the nearest directory with a package.json, or else that of Entry.
	Dir string
	// Define replaces expressions, such as a global name, with other JavaScript.
	Define map[string]string
	// Alias replaces imported packages with other packages or files.
	Alias map[string]string
	// TSConfig replaces the nearest tsconfig.json of each file.
	TSConfig string
	// JSXFactory and JSXFragment replace React.createElement and React.Fragment.
	JSXFactory, JSXFragment string
	// DropNames omits the calls of a helper that give renamed functions and classes their names back.
	DropNames bool
	// Rules choose the files that are imported as text or bytes. They come before the default ones.
	Rules []Rule
	// Development sets process.env.NODE_ENV to development instead of production.
	Development bool
	// Settings are those of the script. Build reads Node, Process and Project, and sets those that
	// [script.Settings.WithBundle] copies.
	Settings script.Settings
	// Reads is called, from any goroutine, with the absolute path of each file that affects the
	// result, before the file is read. The file may not exist. Reads may be nil.
	Reads func(path string)
}

// Result is a bundled app.
type Result struct {
	Script *script.Script
	// Notes tell the user about likely mistakes.
	Notes []string
}

// ErrCompile is in the errors that go on with lines of the source.
var ErrCompile = errors.New("can't be bundled")

// extensions are those of source files, in the order in which an import tries them.
var extensions = []string{".tsx", ".ts", ".jsx", ".js", ".mts", ".mjs", ".cts", ".cjs"}

// Is reports whether a module is given as JavaScript or TypeScript. The file need not exist.
func Is(module string) bool {
	if extensionOf(module) == "" { // such as bin/www of Express's generator
		return runsNode.MatchString(startOf(module))
	}
	if !slices.Contains(extensions, extensionOf(module)) {
		return false
	}
	if info, err := os.Stat(module); err != nil || !info.Mode().IsRegular() {
		return err != nil
	}
	return !strings.HasPrefix(startOf(module), wasmbin.Magic)
}

var runsNode = regexp.MustCompile(`^#!.*\bnode\b`)

// startOf returns the first bytes of a regular file, as far as it can be read.
func startOf(path string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	start, _ := io.ReadAll(io.LimitReader(f, 64)) // the build reports the error
	return string(start)
}

// listens matches the handlers of an app in the older format of Workers.
var listens = regexp.MustCompile(`addEventListener\(\s*["'\x60](fetch|scheduled)\b`)

// bundleName is the file as which nodes evaluate the bundle.
const bundleName = "app.js"

// bundler holds the state of one build.
type bundler struct {
	Options

	entry string // absolute and without links, like Dir
	// first sets up a plugin that comes before all others. It may be nil.
	first func(api.PluginBuild)
	wasm  wasmFiles
	builtIns
	program
}

// Build bundles an app. Errors that the user can correct have the code INVALID_REQUEST.
func Build(ctx context.Context, o Options) (*Result, error) {
	b, err := newBundler(o)
	if err != nil {
		return nil, err
	}
	if b.Settings.Project {
		return b.buildProject(ctx)
	}
	build := b.buildOnce
	if b.Settings.Process {
		build, b.Settings.Node = b.buildProcess, true
	}
	built := build(ctx)
	if len(built.Errors) > 0 && !b.Settings.Node && b.usesNode.Load() { // its packages may import what only gets a stand-in
		b.Settings.Node = true
		built = build(ctx)
	}
	for b.lacking.addFrom(built.Errors) {
		built = build(ctx)
	}
	if ctx.Err() != nil {
		return nil, fmt.Errorf("bundle %s: %w", o.Entry, context.Cause(ctx))
	}
	if len(built.Errors) > 0 {
		return nil, b.failure(built.Errors)
	}
	return b.finish(built)
}

func (b *bundler) buildOnce(ctx context.Context) api.BuildResult {
	build, wrong := api.Context(b.esbuildOptions())
	if wrong != nil {
		return api.BuildResult{Errors: wrong.Errors}
	}
	defer build.Dispose()
	defer context.AfterFunc(ctx, build.Cancel)()
	return build.Rebuild()
}

func newBundler(o Options) (_ *bundler, err error) {
	b := &bundler{Options: o}
	if b.Reads == nil {
		b.Reads = func(string) {}
	}
	given, err := filepath.Abs(o.Entry)
	if err == nil {
		b.Reads(given)
		b.entry, err = filepath.EvalSymlinks(given)
	}
	if err != nil {
		return nil, invalid("read the module: %w", err)
	}
	if b.Dir == "" {
		b.Dir = projectOf(b.entry)
	}
	if b.Dir, err = filepath.Abs(b.Dir); err == nil {
		b.Dir, err = filepath.EvalSymlinks(b.Dir)
	}
	if err != nil {
		return nil, invalid("find the project of %s: %w", o.Entry, err)
	}
	return b, nil
}

func projectOf(entry string) string {
	for dir := range upwards(filepath.Dir(entry)) {
		if _, err := os.Stat(filepath.Join(dir, "package.json")); err == nil {
			return dir
		}
	}
	return filepath.Dir(entry)
}

func (b *bundler) esbuildOptions() api.BuildOptions {
	mode := strconv.Quote("production")
	if b.Development {
		mode = strconv.Quote("development")
	}
	define := map[string]string{
		"process.env.NODE_ENV": mode, "global.process.env.NODE_ENV": mode, "globalThis.process.env.NODE_ENV": mode,
	}
	maps.Copy(define, b.Define)
	o := api.BuildOptions{
		AbsWorkingDir: b.Dir, EntryPoints: []string{b.entry}, Outfile: bundleName,
		Bundle: true, Metafile: true, LogLevel: api.LogLevelSilent,
		Format: api.FormatESModule, Target: api.ES2024,
		Platform: api.PlatformBrowser, Conditions: []string{"workerd", "worker", "browser"},
		Loader: map[string]api.Loader{".js": api.LoaderJSX, ".mjs": api.LoaderJSX, ".cjs": api.LoaderJSX},
		Define: define, Alias: b.Alias, Tsconfig: b.TSConfig, JSXFactory: b.JSXFactory, JSXFragment: b.JSXFragment,
		// Each guest has the text of all functions in its memory. Names stay, for stack traces.
		MinifyWhitespace: true, LegalComments: api.LegalCommentsNone, KeepNames: !b.DropNames,
		Sourcemap: api.SourceMapExternal, SourcesContent: api.SourcesContentExclude,
		Plugins: []api.Plugin{
			{Name: "packages", Setup: b.setUpPackages}, {Name: "files", Setup: b.setUpFiles}, {Name: "built-ins", Setup: b.setUpBuiltIns},
		},
	}
	if b.first != nil {
		o.Plugins = slices.Insert(o.Plugins, 0, api.Plugin{Name: "first", Setup: b.first})
	}
	if b.Settings.Process {
		b.asProcess(&o, mode)
	}
	return o
}

// bundle is what esbuild's metafile says about an output.
type bundle struct {
	Exports []string            `json:"exports"`
	Inputs  map[string]struct{} `json:"inputs"`
}

// finish makes a script of esbuild's output.
func (b *bundler) finish(built api.BuildResult) (*Result, error) {
	var meta struct {
		Outputs map[string]bundle `json:"outputs"`
	}
	if err := json.Unmarshal([]byte(built.Metafile), &meta); err != nil {
		return nil, fmt.Errorf("bundle %s: read esbuild's report: %w", b.Entry, err)
	}
	out := meta.Outputs[bundleName]
	s := &script.Script{
		Settings: b.Settings, Source: fileIn(built, bundleName), SourceMap: fileIn(built, bundleName+".map"), Imported: b.wasm.in(out),
	}
	if readsTypes(s.Source) {
		if err := b.refuseDecoratorMetadata(); err != nil {
			return nil, err
		}
	}
	set, used := &s.Settings, usedModules(out, s.Source)
	set.Node = set.Node || needsGlobals(out, used)
	switch set.Listeners = !set.Process && !slices.Contains(out.Exports, "default"); {
	case set.Process:
		set.CommonJS, set.NodeTimers, set.BlobMessages, used = !b.isModule, true, true, append(used, script.WebSocketClient)
	case !set.Listeners || listens.Match(s.Source):
	case slices.Contains(used, "node:http") && mentions(s.Source, ".listen("):
		return nil, invalid("%s is a server for Node.js: run it with --process, or with `process: true` in the app file", b.Entry)
	default:
		return nil, invalid("%s has no default export: add `export default { fetch(request, env, ctx) { … } }`; "+
			"a program for Node.js, which runs from top to bottom, needs --project, or `project: .` in the app file", b.Entry)
	}
	set.Modules = slices.Compact(slices.Sorted(slices.Values(append(used, mentionedModules(s.Source)...))))
	set.NativeAwait = slices.Contains(set.Modules, script.AsyncHooks)
	notes := slices.Concat(b.warnings(built.Warnings), b.substitutes(out), replacements(out), mentionedTrouble(s))
	return &Result{Script: s, Notes: notes}, nil
}

func fileIn(built api.BuildResult, name string) []byte {
	for _, file := range built.OutputFiles {
		if filepath.Base(file.Path) == name {
			return file.Contents
		}
	}
	return nil
}

func isOfNode(module string) bool { return strings.HasPrefix(module, "node:") }

func invalid(format string, args ...any) error {
	return rpc.Errorf(rpc.InvalidRequest, format, args...)
}

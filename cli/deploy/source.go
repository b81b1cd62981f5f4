package deploy

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/spin"
	"github.com/wasmatrix/wasmatrix/appfile/wrangler"
	"github.com/wasmatrix/wasmatrix/builder/gobuild"
	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/migrations"
	"github.com/wasmatrix/wasmatrix/cli/oci"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Source is an app file on this machine, or a Spin app in a registry.
type Source struct {
	*appfile.File

	dir       string            // what its paths are relative to
	Variables map[string]string // those of flags that are added to the environment
	Unused    []string          // names from --set that the file doesn't contain
	// Private are the files and directories that static components and Spin's files leave out,
	// because they have settings, passwords or data.
	Private []string
	// Builder builds the modules that are given as source code.
	Builder upload.Builder
	// Scripts says how JavaScript is bundled, by the names of components. Most need no entry.
	Scripts map[string]jsbuild.Options
	// Inputs are further files that the settings come from. Some may not exist.
	Inputs []string
	// Drafts is set only by dev.
	Drafts migrations.Drafts

	notes      []string                // about the files with variables
	fromFiles  map[string]string       // the variables of --env-file
	overridden []string                // those of them that have another value in the environment
	inserted   []string                // the variables whose values the app file has taken
	misread    map[string]misreadValue // by variable
	secrets    []appSecret
	preview    *asPreview        // nil unless it is deployed as a preview
	worker     *worker           // nil unless it is a Workers app
	spin       *spin.Translation // nil unless it is a Spin app
	spinApp    *spin.App         // what that was translated from
	spinSet    map[string]string // the variables of --set for it
	image      *spinImage        // nil unless that app is in a registry
}

// VariableFlags returns the flags that set the variables of an app file.
func VariableFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{
			Name: "set", EnvVars: flags.Env("set"), KeepSpace: true,
			Usage: "set a variable of the app file, as `KEY=VALUE`; overrides the environment; repeatable",
		},
		&cli.StringSliceFlag{
			Name: "env-file", EnvVars: flags.Env("env-file"),
			Usage: "read variables of the app file from a `FILE` with lines KEY=VALUE; the environment overrides them; repeatable",
		},
	}
}

// Find returns the app file that an argument stands for: a file, a directory, or nothing.
func Find(given string) string {
	if info, err := os.Stat(cmp.Or(given, ".")); err != nil || !info.IsDir() {
		return given
	}
	names := append([]string{"wasmatrix.yaml", "wasmatrix.yml", spin.Manifest, wrangler.Redirect}, wrangler.Names...)
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(given, name)); !errors.Is(err, fs.ErrNotExist) {
			return filepath.Join(given, name)
		}
	}
	return filepath.Join(given, names[0])
}

// Read reads an app file with the variables of a command.
func Read(c *cli.Context, path string) (*Source, error) {
	if filepath.Ext(path) == ".wasm" || jsbuild.Is(path) {
		return nil, usage.Errorf(c, "%s is a module, not an app file; start it with `wasmatrix run %[1]s`", path)
	}
	text, err := textfile.Read(path)
	if err != nil {
		return nil, usage.Errorf(c, "read the app file: %s%s", err, oci.Hint(path))
	}
	a := &Source{dir: filepath.Dir(path), preview: previewFrom(c)}
	set, err := a.readVariables(c)
	if err != nil {
		return nil, err
	}
	switch wrong := rejectWorkerFlags(c, path); {
	case isWrangler(path, text):
		err = a.readWorker(c, path, text, set)
	case wrong != nil:
		return nil, wrong
	case IsSpinManifest(path):
		err = a.readSpin(path, text, set)
	default:
		a.Private = []string{path}
		a.File, err = appfile.Parse(path, text, appfile.Options{
			Settings: Settings(), Similar: usage.Similar, Boolean: flags.Boolean,
			Lookup: func(name string) (string, bool) {
				delete(set, name)
				value, ok := a.Variable(name)
				if ok {
					a.inserted = append(a.inserted, name)
				}
				return value, ok
			},
		})
		if err == nil {
			a.App = a.preview.rename(a.App, a.App)
			err = a.declareAppSecrets(c, set)
		}
	}
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	a.Private = slices.Concat(a.Private, c.StringSlice("env-file"), a.Absolute(a.Migrations.Words))
	a.Unused = slices.Sorted(maps.Keys(set))
	return a, nil
}

// CheckUnused returns an error for variables of --set that have no effect. With a misspelled name,
// the app would get a default instead, such as the name of production.
func (a *Source) CheckUnused(c *cli.Context) error {
	builds := len(a.Builders()) > 0
	if len(a.Unused) == 0 || a.preview != nil || builds && c.Bool("build") { // a preview sets them in env
		return nil
	}
	advice := "correct the name, or remove the flag"
	if builds {
		advice = "correct the name, or add --build if a build command reads it"
	}
	return usage.Errorf(c, "--set %s: the app file has no such variable; %s", strings.Join(a.Unused, ", "), advice)
}

// IsTranslated reports whether the app has the file of another tool: Spin or wrangler.
func (a *Source) IsTranslated() bool { return a.spin != nil || a.worker != nil }

func (a *Source) isDev() bool { return a.Drafts != nil }

func (a *Source) notef(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); !slices.Contains(a.notes, note) {
		a.notes = append(a.notes, note)
	}
}

// readVariables reads the variables of a command, and returns those of --set.
func (a *Source) readVariables(c *cli.Context) (set map[string]string, err error) {
	if set, err = flags.Pairs(c, "set", c.StringSlice("set")); err != nil {
		return nil, err
	}
	a.fromFiles, err = a.readEnvFiles(c.StringSlice("env-file"))
	if err == nil {
		err = a.checkSyntax()
	}
	if unread, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, usage.Errorf(c, "--env-file: %s", unread)
	} else if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	a.Variables = map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(a.fromFiles)) {
		_, isSet := set[name]
		if value, inShell := os.LookupEnv(name); !inShell {
			a.Variables[name] = a.fromFiles[name]
		} else if value != a.fromFiles[name] && !isSet {
			a.overridden = append(a.overridden, name)
		}
	}
	maps.Copy(a.Variables, set)
	return set, nil
}

// Variable returns the value of a variable of the app file, and reports whether it is set.
func (a *Source) Variable(name string) (string, bool) {
	if value, ok := a.Variables[name]; ok {
		return value, true
	}
	return os.LookupEnv(name)
}

// Artifacts returns the absolute paths of the modules and directories that an app deploys.
func (a *Source) Artifacts() (paths []string) {
	paths = a.Migrations.Words
	for _, c := range a.Components {
		if !a.isProgram(c) {
			paths = slices.Concat(paths, c.Get("module").Words)
		}
		paths = slices.Concat(paths, c.Get("static").Words)
		for _, d := range c.Dependencies {
			if d.Module != "" {
				paths = append(paths, d.Module)
			}
		}
		for _, given := range c.Get("files").Words {
			paths = append(paths, spec.ParseDirectory(given).Dir)
		}
	}
	return append(a.Absolute(paths), a.workerArtifacts()...)
}

// GoPrograms returns the absolute paths of the Go programs that an app deploys.
func (a *Source) GoPrograms() (dirs []string) {
	for _, c := range a.Components {
		if a.isProgram(c) && gobuild.Is(a.Local(c.Text("module"))) {
			dirs = append(dirs, c.Text("module"))
		}
	}
	return a.Absolute(dirs)
}

// isProgram reports whether the module of a component is source code that people edit. A script in
// a directory such as dist is the result of a build command.
func (a *Source) isProgram(c appfile.Component) bool {
	module := c.Text("module")
	generated := jsbuild.Is(a.Local(module)) && slices.ContainsFunc(strings.Split(filepath.ToSlash(module), "/"), isToolDirectory)
	return module != "" && upload.IsProgram(a.Local(module)) && !generated
}

// Sources returns the absolute paths whose changes need a build command to run again.
func (a *Source) Sources(build string) (paths []string) {
	for _, c := range a.Components {
		switch watch := c.Get("watch").Words; {
		case c.Text("build") != build:
		case watch == nil:
			paths = append(paths, ".")
		default:
			paths = append(paths, watch...)
		}
	}
	return a.Absolute(paths)
}

// Absolute returns paths of the app file as sorted absolute paths, without duplicates.
func (a *Source) Absolute(paths []string) (all []string) {
	for _, path := range paths {
		if path, err := filepath.Abs(a.Local(path)); err == nil {
			all = append(all, path)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

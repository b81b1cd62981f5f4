package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// appSource is an app file on this machine.
type appSource struct {
	*appfile.File

	dir       string            // what its paths are relative to
	variables map[string]string // those of flags that are added to the environment
	unused    []string          // names from --set that the file doesn't contain
}

// variableFlags returns the flags that set the variables of an app file.
func variableFlags() []cli.Flag {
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

// findAppFile returns the app file that an argument stands for: a file, a directory, or nothing.
func findAppFile(given string) string {
	if info, err := os.Stat(cmp.Or(given, ".")); err != nil || !info.IsDir() {
		return given
	}
	usual, short := filepath.Join(given, "wasmatrix.yaml"), filepath.Join(given, "wasmatrix.yml")
	if _, err := os.Stat(usual); errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(short); err == nil {
			return short
		}
	}
	return usual
}

// readApp reads an app file with the variables of a command.
func readApp(c *cli.Context, path string) (*appSource, error) {
	if filepath.Ext(path) == ".wasm" {
		return nil, usage.Errorf(c, "%s is a module, not an app file; start it with `wasmatrix run %[1]s`", path)
	}
	text, err := textfile.Read(path)
	if err != nil {
		return nil, usage.Errorf(c, "read the app file: %s", err)
	}
	set, err := flags.Pairs(c, "set", c.StringSlice("set"))
	if err != nil {
		return nil, err
	}
	a := &appSource{dir: filepath.Dir(path)}
	if a.variables, err = readEnvFiles(c); err != nil {
		return nil, err
	}
	maps.Copy(a.variables, set)
	a.File, err = appfile.Parse(path, text, appfile.Options{
		Settings: appSettings(), Similar: usage.Similar,
		Lookup: func(name string) (string, bool) {
			delete(set, name)
			return a.variable(name)
		},
	})
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	a.unused = slices.Sorted(maps.Keys(set))
	return a, nil
}

// readEnvFiles returns the variables of --env-file that the environment lacks.
func readEnvFiles(c *cli.Context) (map[string]string, error) {
	all := map[string]string{}
	for _, path := range c.StringSlice("env-file") {
		text, err := textfile.Read(path)
		if err != nil {
			return nil, usage.Errorf(c, "--env-file: %s", err)
		}
		some, err := appfile.ParseEnv(path, text)
		if err != nil {
			return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
		}
		maps.Copy(all, some)
	}
	maps.DeleteFunc(all, func(name, _ string) bool {
		_, set := os.LookupEnv(name)
		return set
	})
	return all, nil
}

func (a *appSource) variable(name string) (string, bool) {
	if value, ok := a.variables[name]; ok {
		return value, true
	}
	return os.LookupEnv(name)
}

// resolvedApp is an app with hashes in place of file names.
type resolvedApp struct {
	components []*pb.Component
	modules    map[string]*moduleFile // by path
	packed     []*moduleFile
}

// resolveApp checks the components of an app, and reads their modules and files. The caller must
// close the result.
func resolveApp(ctx context.Context, c *client.Client, a *appSource) (_ *resolvedApp, err error) {
	r := &resolvedApp{modules: map[string]*moduleFile{}}
	defer func() {
		if err != nil {
			r.close()
		}
	}()
	var problems appfile.Problems
	for _, from := range a.Components {
		one, err := a.component(from, c.IO.Err)
		if err != nil {
			problems = append(problems, a.blame(from, err))
			continue
		}
		switch err := r.add(ctx, c, one); {
		case err == nil:
		case rpc.CodeOf(err) == rpc.InvalidRequest, rpc.CodeOf(err) == rpc.ModuleNotFound:
			if errors.Is(err, fs.ErrNotExist) && from.Text("build") != "" && c.Command.Name == "deploy" && !c.Bool("build") {
				err = fmt.Errorf("%w; to build it, add --build", err)
			}
			problems = append(problems, appfile.Problem{
				Place: from.Get("module").Place, Message: fmt.Sprintf("component %s: %s", from.Name, err),
			})
		default:
			return nil, err
		}
	}
	if len(problems) > 0 {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", problems)
	}
	if err := fact.ValidateApp(a.App, r.components); err != nil {
		at := a.Components[0].Place
		if wrong, ok := errors.AsType[*fact.ComponentError](err); ok {
			at = a.Components[slices.IndexFunc(a.Components, func(c appfile.Component) bool { return c.Name == wrong.Component })].Place
		}
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", appfile.Problems{{Place: at, Message: err.Error()}})
	}
	return r, nil
}

// add reads the module and files of a component.
func (r *resolvedApp) add(ctx context.Context, c *client.Client, one appComponent) (err error) {
	switch req := one.request; {
	case req.module == "":
	case isHash(req.module), isHashBeginning(req.module):
		if req.spec.ModuleHash, err = wholeHash(ctx, c, req.module); err != nil {
			return err
		}
	default:
		if r.modules[req.module] == nil {
			file, err := openModule(req.module)
			if err != nil {
				return err
			}
			r.modules[req.module] = file
		}
		req.spec.ModuleHash = r.modules[req.module].hash
	}
	packed, err := packFiles(c, one.request)
	if err == nil {
		r.components, r.packed = append(r.components, one.message()), append(r.packed, packed...)
	}
	return err
}

// upload makes sure that the cluster stores the modules and files. It returns nodes that have them.
func (r *resolvedApp) upload(ctx context.Context, c *client.Client) (holders []string, err error) {
	for _, file := range slices.AppendSeq(slices.Clone(r.packed), maps.Values(r.modules)) {
		more, err := ensureFile(ctx, c, file)
		if err != nil {
			e := rpc.FromError(err)
			return nil, rpc.Errorf(e.Code, "upload %s: %w", file.shown, e)
		}
		holders = append(holders, more...)
	}
	return holders, nil
}

func (r *resolvedApp) close() {
	for _, file := range r.modules {
		_ = file.Close() // it was only read
	}
	closeAll(r.packed)
}

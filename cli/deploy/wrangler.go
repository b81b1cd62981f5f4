package deploy

import (
	"context"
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
	"github.com/wasmatrix/wasmatrix/appfile/wrangler"
	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/controlplane/preview"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// worker is an app for Cloudflare Workers.
type worker struct {
	*wrangler.Translation

	project string // the directory with the configuration that people edit
	options wrangler.Options
	path    string
	text    []byte
}

// WorkerFlags returns the flags for the apps of Cloudflare Workers.
func WorkerFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{
			Name: "environment", EnvVars: flags.Env("environment"), DefaultText: "$" + wrangler.EnvironmentVariable,
			Usage: "use the environment `NAME` of the Wrangler configuration",
		},
		&cli.StringSliceFlag{
			Name: "without", EnvVars: flags.Env("without"),
			Usage: "leave out the binding or secret `NAME` of a Workers app; repeatable or comma-separated",
		},
		&cli.StringSliceFlag{
			Name: "route", EnvVars: flags.Env("route"),
			Usage: "serve a Workers app at `[HOST]/PATH` instead of the routes in the Wrangler configuration; repeatable. " +
				"If that has none, later deploys keep these routes",
		},
	}
}

// rejectWorkerFlags returns an error if the command line has flags that only Workers apps take.
func rejectWorkerFlags(c *cli.Context, path string) error {
	for _, f := range WorkerFlags() {
		if name := f.Names()[0]; flags.IsTyped(c.App, name) {
			return usage.Errorf(c, "--%s is only for Workers apps, and %s is not wrangler's file", name, path)
		}
	}
	return nil
}

// IsWrangler reports whether a file is read as wrangler's configuration, or leads to one.
func IsWrangler(path string) bool {
	text, _ := textfile.Read(path) // Read reports it
	return isWrangler(path, text)
}

func isWrangler(path string, text []byte) bool { return isRedirect(path) || wrangler.Is(path, text) }

func isRedirect(path string) bool {
	return strings.HasSuffix("/"+filepath.ToSlash(path), "/"+wrangler.Redirect)
}

// readWorker reads wrangler's configuration. set has the variables of --set.
func (a *Source) readWorker(c *cli.Context, path string, text []byte, set map[string]string) (err error) {
	w := &worker{project: a.dir}
	if isRedirect(path) {
		redirect := path
		if path, err = wrangler.FollowRedirect(redirect, text); err != nil {
			return err
		}
		if text, err = textfile.Read(path); err != nil {
			return fmt.Errorf("%s names the result of a build: %w; build the app again, or delete that file", redirect, err)
		}
		w.project, a.dir = filepath.Join(a.dir, "..", ".."), filepath.Dir(path)
	}
	a.Private, a.Inputs = []string{path}, []string{path}
	opts := wrangler.Options{
		Settings: Settings(), Similar: usage.Similar, Without: flags.SplitCommas(c.StringSlice("without")), Getenv: os.Getenv,
		Routes: c.StringSlice("route"), Local: c.Command.Name == "dev", Variables: map[string]string{}, Rename: a.preview.rename,
		Draft: true, // so that the builds and secrets are known before the cluster is asked
	}
	if opts.Environment, opts.EnvironmentBy, err = a.environmentOf(c, w.project); err != nil {
		return err
	}
	secrets := map[string]string{}
	for name := range a.fromFiles {
		secrets[name], _ = a.Variable(name)
	}
	if opts.Local { // its variables need no protection, and so they can be empty or go away
		if opts.Variables, err = a.readDevVars(w.project, opts.Environment); err != nil {
			return err
		}
		maps.Copy(opts.Variables, secrets)
		secrets = nil
		a.noteMisread(opts.Variables)
	}
	maps.Copy(opts.Variables, set)
	a.worker, w.options, w.path, w.text = w, opts, path, text
	if err := a.translate(); err != nil {
		return err
	}
	maps.DeleteFunc(secrets, func(name, _ string) bool {
		_, isSet := set[name]
		return isSet || slices.Contains(w.Unwanted, name)
	})
	clear(set)
	return a.declareSecrets(secrets)
}

// translate makes an app file of a Worker's configuration, with the current options.
func (a *Source) translate() error {
	w := a.worker
	translation, err := wrangler.Translate(w.path, w.text, w.options)
	if err != nil {
		return err
	}
	w.Translation, a.File, a.Scripts = translation, translation.File, map[string]jsbuild.Options{}
	for name, settings := range w.Scripts {
		options := jsbuild.Options{
			Dir: a.dir, Define: w.Bundle.Define, Alias: w.Bundle.Alias, TSConfig: w.Bundle.TSConfig,
			JSXFactory: w.Bundle.JSXFactory, JSXFragment: w.Bundle.JSXFragment, DropNames: w.Bundle.DropNames, Settings: settings,
		}
		for _, rule := range w.Bundle.Rules {
			options.Rules = append(options.Rules, jsbuild.Rule(rule))
		}
		a.Scripts[name] = options
	}
	return nil
}

// adaptWorker translates a Worker again, now that its last release and its handlers are known.
func (r *Resolved) adaptWorker(ctx context.Context, c *client.Client) error {
	if err := r.askCluster(ctx, c); err != nil {
		return err
	}
	a, w, was := r.source, r.source.worker, r.earlierProvenance()
	w.options.Draft = false
	w.options.Earlier = wrangler.Earlier{
		Stores: was.GetStores(), Permissions: permissionsOf(r.deployed().GetComponents()), Routes: was.GetRoutes(),
	}
	if first := a.Components[0]; len(a.Scripts) > 0 {
		program := upload.Program{Path: a.Local(first.Text("module")), Script: a.Scripts[first.Name]}
		found := r.builder.Script(ctx, c, program).Settings
		w.options.Connects, w.options.HasEntrypoints = found.Connects(), slices.Contains(found.Modules, script.Objects)
		hasOtherWork := len(a.Components) > 1 || w.HasObjects || w.options.HasEntrypoints
		w.options.NoFetch = w.UsualRoute && w.Assets == nil && hasOtherWork &&
			r.builder.LacksHandler(ctx, c, program, "fetch")
	}
	if a.preview != nil && !a.preview.isReady() { // its data isn't cloned yet
		w.options.Earlier.Stores = a.preview.known.GetStores()
	} else if err := r.inheritStores(ctx, c); err != nil {
		return err
	}
	if err := a.translate(); err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	is := r.provenance
	is.Without, is.Routes, is.Stores = w.Unwanted, w.OtherRoutes, w.Stores
	for id, name := range w.options.Earlier.Stores { // a binding that is left out may return
		if w.Stores[id] == "" && len(w.Stores) < keptStores {
			w.Stores[id] = name
		}
	}
	return nil
}

// keptStores is up to which size the record of a Worker's data keeps the ids of former bindings.
const keptStores = 200

// prepareWorker finds what all components of a Worker share: its secrets and its assets.
func (r *Resolved) prepareWorker(ctx context.Context, c *client.Client) error {
	if err := r.adaptWorker(ctx, c); err != nil {
		return err
	}
	a, w := r.source, r.source.worker
	for _, note := range w.Notes {
		c.IO.Note("%s", note)
	}
	stored, err := c.FetchSecrets(ctx, "")
	if err != nil {
		return err
	}
	r.secrets = map[string]string{}
	if a.preview != nil {
		maps.Copy(r.secrets, preview.Secrets(a.preview.of, a.preview.known.GetRules()))
		c.IO.Remark("the secrets %s.* of production don't reach the preview", a.preview.of)
	}
	for _, s := range a.secrets {
		if !s.optional {
			r.secrets[s.variable] = s.name
		}
	}
	for _, s := range stored {
		if variable, ok := strings.CutPrefix(s.GetName(), a.App+"."); ok {
			r.secrets[variable] = s.GetName()
		}
	}
	for _, name := range w.Unwanted {
		if r.secrets[name] == "" && !slices.Contains(w.LeftOut, name) {
			c.IO.Remark("--without %s: the app has no such binding or secret", name)
		}
		delete(r.secrets, name)
	}
	if err := a.checkShadowed(r.secrets); err != nil || w.Assets == nil {
		return err
	}
	file, err := upload.PackAssets(c, a.Local(w.Assets.Dir), w.Assets.Routing, a.Private)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) && len(a.Builders()) == 0 {
			err = fmt.Errorf("%w; build the app first, for example with `npm run build`", err)
		}
		return rpc.Errorf(rpc.InvalidRequest, "%w", appfile.Problems{{Place: w.Assets.Place, Message: "assets: " + err.Error()}})
	}
	r.assets, r.packed = file.Hash, append(r.packed, file)
	return nil
}

// forgottenFlags compares the --route and --without of a Worker with those of the last deploy.
func (r *Resolved) forgottenFlags() (all []caution) {
	w := r.source.worker
	if w == nil {
		return nil
	}
	if len(w.DroppedRoutes) > 0 {
		all = append(all, caution{level: required, text: fmt.Sprintf("the routes of the file would replace %s of the last deploy; "+
			"to keep that, repeat --route, or set route in the key wasmatrix", strings.Join(w.DroppedRoutes, ", "))})
	}
	dropped := slices.DeleteFunc(slices.Clone(r.earlierProvenance().GetWithout()), func(name string) bool {
		options := w.options
		options.Without = append(slices.Clone(options.Without), name)
		before, err := wrangler.Translate(w.path, w.text, options) // it fails if nothing else would run
		exists := err != nil || slices.Contains(before.LeftOut, name) || r.secrets[name] != ""
		return !exists || slices.Contains(w.Unwanted, name) || name == "migrations" // those have a check of their own
	})
	if len(dropped) > 0 {
		all = append(all, caution{level: required, text: fmt.Sprintf("the app would get %s, which the last deploy has left out; "+
			"to keep that, repeat --without, or set without in the key wasmatrix", strings.Join(dropped, ", "))})
	}
	return all
}

// addWorker is like add for a component of a Worker.
func (r *Resolved) addWorker(ctx context.Context, c *client.Client, one appComponent) error {
	spec := one.request.Spec
	if spec.GetStatic() {
		spec.ModuleHash, one.request.Static = r.assets, ""
		return r.add(ctx, c, one)
	}
	if basicAuth := spec.GetBasicAuth(); len(r.secrets) > 0 {
		spec.Secrets = maps.Clone(r.secrets)
		maps.DeleteFunc(spec.Secrets, func(_, name string) bool { return name == basicAuth })
	}
	maps.DeleteFunc(spec.Env, func(variable, _ string) bool { return spec.GetSecrets()[variable] != "" })
	if err := r.add(ctx, c, one); err != nil {
		return err
	}
	if r.assets != "" && (fact.ServesHTTP(spec) || r.source.worker.Assets.Bound) {
		spec.Files = []*pb.FileMount{{Path: fact.AssetsPath, FilesHash: r.assets}}
	}
	return nil
}

// migrationDirs returns the directories with the migrations of a Worker's databases.
func (a *Source) migrationDirs() (all []wrangler.Database) {
	if a.worker == nil {
		return nil
	}
	for _, d := range a.worker.Databases {
		written := d.Dir
		d.Dir = a.Local(written)
		// Some build tools copy the path without adapting it.
		if _, err := os.Stat(d.Dir); err != nil && a.worker.project != a.dir {
			d.Dir = filepath.Join(a.worker.project, written)
		}
		if _, err := os.Stat(d.Dir); err == nil || d.Named && filepath.Base(written) != "migrations" {
			all = append(all, d)
		}
	}
	return all
}

// workerArtifacts returns the absolute paths of the assets and the migrations of a Worker.
func (a *Source) workerArtifacts() (paths []string) {
	if a.worker != nil && a.worker.Assets != nil {
		paths = a.Absolute([]string{a.worker.Assets.Dir})
	}
	for _, d := range a.migrationDirs() {
		if dir, err := filepath.Abs(d.Dir); err == nil {
			paths = append(paths, dir)
		}
	}
	return paths
}

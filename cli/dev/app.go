package dev

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/builder/gobuild"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/launch"
	"github.com/wasmatrix/wasmatrix/cli/migrations"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// mostRebuilds is how often in a row a build is repeated because its sources changed while it ran.
const mostRebuilds = 3

// devApp runs an app. When files change, it builds what depends on them, and deploys the app again.
type devApp struct {
	client *client.Client

	path     string // of the app file
	ingress  string // where the cluster receives HTTP requests
	page     *failurePage
	programs *programs

	app       *deploy.Source // the last valid content of the file
	files     scanner
	drafts    migrations.Drafts
	built     map[string]contents // by build command: its sources when it last succeeded
	routes    []*pb.HTTPRoute     // those whose URLs were printed
	lacks     string              // a secret that the last reload has missed
	generated []string            // files that each build changes
}

// newDevApp returns the app that the command line names, or else the one in this directory. It
// returns nil if there is none.
func newDevApp(c *client.Client) (*devApp, error) {
	given := c.Args().First()
	path := deploy.Find(given)
	isWorker := deploy.IsWrangler(path)
	translated := isWorker || deploy.IsSpinManifest(path)
	if ext := filepath.Ext(path); ext != ".yaml" && ext != ".yml" && !translated || c.String("static") != "" {
		return nil, nil
	}
	if text, _ := textfile.Read(path); given == "" && !translated && !appfile.Is(text) {
		return nil, nil
	}
	if _, err := os.Stat(path); (err != nil || isWorker && given != "" && given != path) && gobuild.HasGoFiles(given) {
		return nil, nil // without an app file, the directory is a module
	}
	if c.Args().Len() > 1 {
		return nil, usage.Errorf(c.Context, "unexpected argument %q; flags come before the app file", c.Args().Get(1))
	}
	for _, f := range spec.Flags() {
		if name := f.Names()[0]; name == "env" && isWorker && flags.IsTyped(c.App, name) {
			return nil, usage.Errorf(c.Context, "--env needs a MODULE; choose an environment of %s with --environment, "+
				"or set a variable with --set", path)
		} else if flags.IsTyped(c.App, name) {
			return nil, usage.Errorf(c.Context, "--%s needs a MODULE; the settings of an app are in %s", name, path)
		}
	}
	app, err := deploy.Read(c.Context, path)
	return &devApp{client: c, path: path, app: app, files: scanner{}, drafts: migrations.Drafts{}, built: map[string]contents{}}, err
}

// start runs the app and prints its output, until ctx ends.
func (d *devApp) start(ctx context.Context, g *errgroup.Group) {
	var names []string
	for _, c := range d.app.Components {
		names = append(names, c.Name)
	}
	g.Go(func() error { return showComponents(ctx, d.client, names) })
	g.Go(func() error { return d.run(ctx) })
}

// run keeps the app up to date until ctx ends. Without --watch it returns an error if the app fails
// to start.
func (d *devApp) run(ctx context.Context) error {
	for ctx.Err() == nil {
		seen := d.scanSettings()
		err := d.reload(ctx, seen)
		select {
		case <-ctx.Done(): // the user has interrupted it
			return nil
		default:
		}
		if !d.client.Bool("watch") {
			return err
		}
		d.page.show(err)
		if err != nil {
			showError(d.client, err)
			d.client.IO.Note("waiting for a change")
		}
		d.awaitChange(ctx, seen)
	}
	return nil
}

func showError(c *client.Client, err error) { output.ErrorLines(c.IO.Err, err.Error()) }

// reload builds and deploys what has changed. It adds the files that it has used to seen, as they
// were before that. So no change is lost while it works.
func (d *devApp) reload(ctx context.Context, seen contents) error {
	d.programs.forget()
	err := d.readFile(ctx)
	for _, c := range d.app.Builders() {
		sources := d.scanSources(c)
		if err == nil {
			sources, err = d.build(ctx, c, sources)
		}
		addNew(seen, sources)
	}
	addNew(seen, d.scanArtifacts())
	if err != nil {
		return err
	}
	defer func() { addNew(seen, d.programs.asRead()) }()
	return d.deploy(ctx)
}

func addNew(seen, more contents) {
	for path, sum := range more {
		if _, known := seen[path]; !known {
			seen[path] = sum
		}
	}
}

func (d *devApp) readFile(ctx context.Context) error {
	app, err := deploy.Read(d.client.Context, d.path)
	if err != nil {
		return err
	}
	if app.App != d.app.App { // the old name holds the routes
		if _, _, err := deploy.CarryOutRelease(ctx, d.client, &pb.StartReleaseRequest{App: d.app.App, Removal: true}); err != nil {
			return err
		}
	}
	if !maps.Equal(app.Variables, d.app.Variables) {
		clear(d.built)
	}
	app.Private, app.Builder = append(app.Private, keptData(d.client.Context)...), d.programs.builder()
	d.app, app.Drafts = app, d.drafts
	return nil
}

// build runs the build command of a component if its sources have changed, and again if they change
// meanwhile. It returns the sources that the result is based on.
func (d *devApp) build(ctx context.Context, c appfile.Component, sources contents) (_ contents, err error) {
	command := c.Text("build")
	if before, ok := d.built[command]; ok && sources.changed(before) == "" {
		return sources, nil
	}
	for _, path := range c.Get("watch").Words {
		if _, err := os.Stat(d.app.Local(path)); err != nil {
			d.client.IO.Note("%s: watch takes files and directories: %s", c.Get("watch").Place, err)
		}
	}
	for round, changed := 1, "all"; changed != "" && ctx.Err() == nil; round++ {
		if round > mostRebuilds {
			d.client.IO.Note("%s changes with each build of %s, and is ignored from now on", changed, c.Name)
			d.generated = append(d.generated, changed)
			delete(sources, changed)
			break
		}
		failure := &buildError{}
		if err = d.app.Build(ctx, c, io.MultiWriter(d.client.IO.Err, failure)); err != nil {
			failure.error, err = err, failure
		}
		now := d.scanSources(c)
		sources, changed = now, now.changed(sources)
	}
	if delete(d.built, command); err == nil {
		d.built[command] = sources
	}
	return sources, err
}

func (d *devApp) deploy(ctx context.Context) error {
	resolved, err := deploy.Resolve(ctx, d.client, d.app)
	if err != nil {
		return err
	}
	defer resolved.Close()
	if err := d.setSecrets(ctx, resolved.Components); err != nil {
		return err
	}
	outcome, err := resolved.Deploy(ctx, d.client)
	if err != nil {
		return err
	}
	r := outcome.Release
	if outcome.Changed || d.page.shown() || d.routes == nil && d.client.IsSet("data-dir") {
		fmt.Fprintf(d.client.IO.Out, "Release %d of %s is running.\n", r.GetNumber(), r.GetApp())
	}
	if routes := deploy.RoutesOf(r); fmt.Sprint(routes) != fmt.Sprint(d.routes) {
		d.routes = routes
		launch.NoteRoutes(d.client, "http://"+d.ingress, routes)
	}
	return nil
}

// setSecrets gives each secret the value of the variable in which guests get it.
func (d *devApp) setSecrets(ctx context.Context, components []*pb.Component) (err error) {
	if d.lacks, err = d.app.CheckOwnSecrets(ctx, d.client); err != nil || d.app.IsTranslated() {
		return err
	}
	variables := map[string]string{} // by secret
	for _, c := range components {
		for variable, name := range c.GetSpec().GetSecrets() {
			if value, _ := d.app.Variable(variable); value != "" || variables[name] == "" {
				variables[name] = variable
			}
		}
		if name := c.GetSpec().GetBasicAuth(); name != "" && variables[name] == "" {
			variables[name] = name
		}
	}
	maps.DeleteFunc(variables, func(name, _ string) bool { return d.app.OwnsSecret(name) }) // the deploy stores these
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		value, _ := d.app.Variable(variables[name])
		if value != "" {
			req := &pb.SetSecretRequest{Name: name, Value: value, Version: uuid.NewString()}
			if _, err := client.Ask(ctx, d.client, d.client.Secrets.SetSecret, req); err != nil {
				return fmt.Errorf("set the secret %s: %w", name, err)
			}
		} else if !d.hasSecret(ctx, name) {
			d.lacks = name
			return rpc.Errorf(rpc.InvalidRequest, "the secret %s has no value; run `wasmatrix secret set %[1]s` in another terminal, "+
				"or set the variable %s, for example with --env-file", name, variables[name])
		}
	}
	return nil
}

func (d *devApp) hasSecret(ctx context.Context, name string) bool {
	resp, err := client.Ask(ctx, d.client, d.client.Secrets.ListSecrets, &pb.ListSecretsRequest{Name: name})
	return err == nil && len(resp.GetSecrets()) > 0
}

// awaitChange returns when files differ from what was seen, and have stopped changing, or when a
// missing secret was set.
func (d *devApp) awaitChange(ctx context.Context, seen contents) {
	scan := func() contents {
		now := d.scanSettings()
		for _, c := range d.app.Builders() {
			addNew(now, d.scanSources(c))
		}
		addNew(now, d.scanArtifacts())
		addNew(now, d.programs.scan())
		return now
	}
	awaitChange(ctx, seen, scan, func() bool { return d.lacks != "" && d.hasSecret(ctx, d.lacks) })
	d.lacks = ""
}

func (d *devApp) scanSettings() contents {
	paths := slices.Concat([]string{d.path}, d.app.Inputs, d.client.StringSlice("env-file"))
	return d.files.scan(deploy.Walk(paths, func(string, fs.DirEntry) bool { return true }))
}

func (d *devApp) scanSources(c appfile.Component) contents {
	ignored := slices.Concat(d.generated, keptData(d.client.Context), d.app.Absolute([]string{filepath.Base(d.path)}))
	return d.files.scan(d.app.SourceFiles(c, ignored))
}

func (d *devApp) scanArtifacts() contents {
	kept := keptData(d.client.Context)
	all := d.files.scan(deploy.Walk(append(d.app.Artifacts(), d.app.SpinFiles()...), func(path string, entry fs.DirEntry) bool {
		return entry.Name() == ".git" || slices.Contains(kept, path)
	}))
	for _, dir := range d.app.GoPrograms() {
		addNew(all, d.files.scanProgram(dir, slices.Concat(kept, d.generated)))
	}
	return all
}

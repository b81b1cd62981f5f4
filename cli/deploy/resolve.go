package deploy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/component"
)

// Resolved is an app with hashes in place of file names.
type Resolved struct {
	Components []*pb.Component
	source     *Source
	builder    upload.Builder
	migrations []databaseFiles
	modules    map[string]*upload.File // by path
	packed     []*upload.File
	pulled     map[string]string // the paths of an image's content, by digest
	pulledDir  string            // has that content
	secrets    map[string]string // the names of a Worker's secrets, by variable
	assets     string            // the hash of its assets, or ""

	exported map[string]bool // the classes of objects that a component with routes may export
	deleting []fact.Class    // their objects are deleted after the release

	dependencies map[string][]component.Dependency // by component, without their content

	withOwnSQLite []*pb.Component // WASI processes that import no interface for replicated databases

	autoProcesses []appfile.Component // Go servers without the setting process

	workdirs   map[string]string // those of [upload.Program], by component
	project    project           // nil in dev
	provenance *pb.Provenance
	apps       []*pb.App                      // all that the cluster has
	databases  func() ([]*pb.Database, error) // likewise; it asks the cluster once
}

// Resolve checks the components of an app, and reads their modules and files. The caller must
// close the result.
func Resolve(ctx context.Context, c *client.Client, a *Source) (_ *Resolved, err error) {
	r := &Resolved{source: a, builder: a.Builder, modules: map[string]*upload.File{}, exported: map[string]bool{}}
	r.workdirs, r.dependencies = map[string]string{}, map[string][]component.Dependency{}
	defer func() {
		if err != nil {
			r.Close()
		}
	}()
	if a.preview != nil {
		if err := a.preview.ask(ctx, c, true); err != nil {
			return nil, err
		}
	}
	if err := a.adaptSpin(ctx, c); err != nil {
		return nil, err
	}
	a.noteSpin(c)
	for _, note := range a.notes {
		c.IO.Remark("%s", note)
	}
	add := r.add
	switch {
	case a.image != nil:
		if err := r.pullSpinImage(ctx, c); err != nil {
			return nil, err
		}
		add = r.addFromImage
	case a.IsSpin():
		add = r.addSpin
	case a.worker != nil:
		if err := r.prepareWorker(ctx, c); err != nil {
			return nil, err
		}
		add = r.addWorker
	}
	var problems appfile.Problems
	for _, from := range a.Components {
		var notes strings.Builder
		one, err := a.component(from, &notes)
		for note := range strings.Lines(notes.String()) {
			place, _ := placeOf(from, note)
			c.IO.Note("%s: %s", place, asSettings(strings.TrimSpace(strings.TrimPrefix(note, "note:"))))
		}
		if err != nil {
			problems = append(problems, a.blame(from, err))
			continue
		}
		var placed appfile.Problems
		if a.preview != nil { // the classes that name production as their app are the preview's own
			for binding, class := range one.request.Spec.GetObjects() {
				one.request.Spec.Objects[binding] = strings.TrimPrefix(class, a.preview.of+"/")
			}
		}
		switch err := add(ctx, c, one); {
		case err == nil:
		case errors.As(err, &placed):
			problems = append(problems, placed...)
		case rpc.CodeOf(err) == rpc.InvalidRequest, rpc.CodeOf(err) == rpc.ModuleNotFound:
			place := from.Get("module").Place
			if from.Text("static") != "" {
				place = from.Get("static").Place
			}
			problems = append(problems, appfile.Problem{Place: place, Message: fmt.Sprintf("component %s: %s", from.Name, err)})
		default:
			return nil, err
		}
	}
	if len(problems) == 0 {
		problems = r.classesWithoutCode()
	}
	problems = append(problems, r.readMigrations(c)...)
	if len(problems) > 0 {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", problems)
	}
	if err := fact.ShareDatabaseFile(r.Components); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if err := fact.ValidateApp(a.App, r.Components); err != nil {
		at := a.Components[0].Place
		if wrong, ok := errors.AsType[*fact.ComponentError](err); ok {
			at = a.Components[slices.IndexFunc(a.Components, func(c appfile.Component) bool { return c.Name == wrong.Component })].Place
		}
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", appfile.Problems{{Place: at, Message: err.Error()}})
	}
	if a.worker == nil { // mistakes in the file are reported without a cluster
		if err := r.askCluster(ctx, c); err != nil {
			return nil, err
		}
	}
	if problems := r.formerPools(); len(problems) > 0 {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", problems)
	}
	if err := r.scopeSubjects(); err != nil {
		return nil, err
	}
	if a.preview != nil {
		if err := r.adaptToPreview(ctx, c); err != nil {
			return nil, err
		}
	}
	r.followForeignClasses()
	return r, c.RequireFor(ctx, fact.SpecsOf(r.Components)...)
}

// askCluster fetches what the app is compared with.
func (r *Resolved) askCluster(ctx context.Context, c *client.Client) error {
	resp, err := client.Ask(ctx, c, c.Apps.ListApps, &pb.ListAppsRequest{Brief: true})
	if r.apps, r.provenance = resp.GetApps(), (&pb.Provenance{Workdirs: r.workdirs}); !r.source.isDev() {
		r.project = r.source.project(ctx)
		r.provenance.Project = r.project.record()
	}
	r.databases = sync.OnceValues(func() ([]*pb.Database, error) {
		resp, err := client.Ask(ctx, c, c.Data.ListDatabases, &pb.ListDatabasesRequest{})
		return resp.GetDatabases(), err
	})
	return err
}

// formerPools names the Go servers that would become processes although the app file doesn't say
// so. Those run on one host, and keep their SQLite files apart.
func (r *Resolved) formerPools() (problems appfile.Problems) {
	for _, c := range r.autoProcesses {
		if slices.ContainsFunc(r.deployed().GetComponents(), func(was *pb.Component) bool {
			return was.GetName() == c.Name && fact.KindOf(was.GetSpec()) == fact.Handler
		}) {
			problems = append(problems, appfile.Problem{Place: c.Place, Message: fmt.Sprintf(
				"component %s runs as a pool, but a Go server is a process by default. Add `process: true` to run it as on a host, "+
					"or `process: false` to keep the pool; see docs/reference/go.md. Nothing was changed", c.Name)})
		}
	}
	return problems
}

// explain turns an error of the cluster into a mistake of the app file, if it names a setting.
func (r *Resolved) explain(err error) error {
	if err == nil {
		return nil
	}
	e := rpc.FromError(err)
	for _, c := range r.source.Components {
		if c.Name == e.Details["component"] && e.Details["setting"] != "" {
			return rpc.Errorf(e.Code, "%w", appfile.Problems{{Place: c.Get(e.Details["setting"]).Place, Message: e.Message}})
		}
	}
	return err
}

// add reads the module and files of a component.
func (r *Resolved) add(ctx context.Context, c *client.Client, one appComponent) (err error) {
	switch req := one.request; {
	case len(one.Dependencies) > 0:
		if err := r.addBundle(ctx, c, one); err != nil {
			return err
		}
	case req.Module == "":
	case upload.IsHash(req.Module), upload.IsHashBeginning(req.Module):
		if req.Spec.ModuleHash, err = upload.WholeHash(ctx, c, req.Module); err != nil {
			return err
		}
	case isImage(req.Module):
		if err := r.addImage(ctx, c, req); err != nil {
			return err
		}
	case upload.IsProgram(req.Module):
		program := upload.ProgramFor(req)
		program.Script, program.Tags = r.source.Scripts[one.Name], one.Get("build-tags").Words
		program.Variables = one.Get("build-variables").Words
		if program.Workdir != "" {
			r.workdirs[one.Name] = program.Workdir
		}
		key := fmt.Sprint(program) // a server and a release step may come from one directory
		if r.modules[key] == nil {
			file, err := r.builder.Open(ctx, c, program)
			if err != nil {
				return err
			}
			r.modules[key] = file
		}
		req.Spec.ModuleHash = r.modules[key].Hash
		if req.AutoProcess {
			r.autoProcesses = append(r.autoProcesses, one.Component)
		}
		if req.Spec.GetProcess() && req.Project == "" && jsbuild.Is(req.Module) {
			c.IO.Remark("%s runs as a bundle, so it can't read its project or load code by a computed path. "+
				"`project: .` deploys the whole project at /app; "+
				"see docs/reference/nodejs.md before you add it to an app with data", one.Name)
		}
		if handler := r.handlerOf(one); handler != "" && r.builder.LacksHandler(ctx, c, program, handler) {
			return rpc.Errorf(rpc.InvalidRequest, "%s has no handler %s, so each run would fail; add it to the default export: "+
				"export default { %[2]s(event, env, ctx) { … } }", program.Path, handler)
		}
	default:
		if r.modules[req.Module] == nil {
			file, err := upload.OpenModule(req.Module)
			if err != nil {
				return err
			}
			r.modules[req.Module] = file
		}
		req.Spec.ModuleHash = r.modules[req.Module].Hash
	}
	if err := r.inspect(ctx, c, one); err != nil {
		return err
	}
	r.noteExports(ctx, c, one)
	r.lendVolume(one)
	one.request.Owner, one.request.Migrated = r.ownerOf(one), len(r.source.Migrations.Words) > 0
	packed, err := upload.Pack(c, one.request)
	if err == nil {
		r.Components, r.packed = append(r.Components, one.message()), append(r.packed, packed...)
	}
	return err
}

// handlerOf returns the handler that the script of a component needs, or "".
func (r *Resolved) handlerOf(one appComponent) string {
	switch spec, w := one.request.Spec, r.source.worker; {
	case one.message().GetCount() == 0:
	case len(spec.GetHttp()) == 1 && fact.IsInternal(spec.GetHttp()[0]) && (w != nil || fact.RunsObjects(spec)):
	case fact.IsWorker(spec):
		return "queue"
	case fact.HasSchedule(spec):
		return "scheduled"
	case fact.ServesHTTP(spec) && (w == nil || w.Assets == nil):
		return "fetch"
	}
	return ""
}

// upload makes sure that the cluster stores the modules and files. It returns nodes that have them.
func (r *Resolved) upload(ctx context.Context, c *client.Client) (holders []string, err error) {
	for _, file := range slices.AppendSeq(slices.Clone(r.packed), maps.Values(r.modules)) {
		more, err := upload.Ensure(ctx, c, file)
		if err != nil {
			e := rpc.FromError(err)
			return nil, rpc.Errorf(e.Code, "upload %s: %w", file.Shown, e)
		}
		holders = append(holders, more...)
	}
	upload.NoteOlderEngine(ctx, c, slices.Collect(maps.Values(r.modules)))
	return holders, nil
}

// Close closes the modules, and removes the packed directories.
func (r *Resolved) Close() {
	for _, file := range r.modules {
		_ = file.Close() // it was only read
	}
	upload.CloseAll(r.packed)
	_ = os.RemoveAll(r.pulledDir) // it only has copies
}

package deploy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/fact"
)

// usualVoters is the default count of a component with Durable Objects.
const usualVoters = 3

// noteExports records the classes that a component runs. One without a source may run all.
func (r *Resolved) noteExports(ctx context.Context, c *client.Client, one appComponent) {
	req := one.request
	if !fact.RunsObjects(req.Spec) {
		return
	}
	bundle := r.builder.Script(ctx, c, upload.Program{Path: req.Module, Script: r.source.Scripts[one.Name]})
	for _, class := range fact.OwnClasses(req.Spec) {
		r.exported[class.Name] = r.exported[class.Name] || !upload.IsProgram(req.Module) || bundle.Exports(class.Name)
	}
}

// classesWithoutCode returns a problem for each class that is bound, but that no component runs.
func (r *Resolved) classesWithoutCode() (problems appfile.Problems) {
	known := maps.Clone(r.exported)
	for n, component := range r.Components {
		bound := fact.BoundClasses(component.GetSpec())
		for _, binding := range slices.Sorted(maps.Keys(bound)) {
			name := bound[binding].Name
			if name == "" || known[name] || strings.HasPrefix(binding, fact.Unbound) {
				continue
			}
			advice := "the script doesn't export it; add `export class " + name + " extends DurableObject { … }`"
			if _, routed := known[name]; !routed {
				advice = "only a script with routes runs objects, and no process; give such a component `objects` and `http: internal`"
			}
			known[name] = true
			problems = append(problems, appfile.Problem{
				Place:   r.source.Components[n].Get("objects").Place,
				Message: fmt.Sprintf("%s names the class %s, but %s", binding, name, advice),
			})
		}
	}
	return problems
}

// classesOf returns the classes of an app in the cluster.
func (r *Resolved) classesOf(app string) []fact.Class {
	return fact.OwnClasses(fact.SpecsOf(r.app(app).GetComponents())...)
}

// followForeignClasses binds the classes of other apps by the names under which they are stored.
func (r *Resolved) followForeignClasses() {
	for _, spec := range fact.SpecsOf(r.Components) {
		for binding, text := range spec.GetObjects() {
			bound, _ := fact.ParseClass(text) // it was validated
			for _, class := range r.classesOf(bound.App) {
				if class.Name == bound.Name && bound.Stored == bound.Name && class.App != r.source.App {
					spec.Objects[binding] = class.String()
				}
			}
		}
	}
}

// absentCallees names the apps and classes that the app may call, and that the cluster lacks.
func (r *Resolved) absentCallees() (all []caution) {
	absent := map[string]bool{}
	for _, permission := range permissionsOf(r.Components) {
		if app, ok := strings.CutPrefix(permission, capability.HTTPApp); ok && app != r.source.App && !strings.HasSuffix(app, "*") {
			absent["app "+app] = r.app(app) == nil
		}
	}
	for _, spec := range fact.SpecsOf(r.Components) {
		for binding, bound := range fact.BoundClasses(spec) {
			absent["class "+spec.GetObjects()[binding]] = bound.App != r.source.App && !absent["app "+bound.App] &&
				!slices.ContainsFunc(r.classesOf(bound.App), func(c fact.Class) bool { return c.Stored == bound.Stored })
		}
	}
	for _, what := range slices.Sorted(maps.Keys(absent)) {
		if absent[what] {
			all = append(all, caution{text: "calls to the " + what + " fail until that is deployed to this cluster"})
		}
	}
	return all
}

// deletedClasses returns those whose objects the app's file deletes.
func (r *Resolved) deletedClasses() (all []fact.Class) {
	if r.source.worker != nil {
		for _, class := range r.source.worker.DeletedClasses {
			class.App = r.source.App
			all = append(all, class)
		}
	}
	return all
}

// endedClasses names the objects that the release deletes, or leaves without code.
func (r *Resolved) endedClasses() (all []caution) {
	deleted, handled := r.deletedClasses(), map[string]bool{}
	for _, class := range fact.OwnClasses(fact.SpecsOf(r.Components)...) {
		handled[class.Stored] = r.exported[class.Name]
	}
	for n, class := range slices.Concat(deleted, r.classesOf(r.source.App)) {
		if handled[class.Stored] {
			continue
		}
		handled[class.Stored] = true
		databases, err := r.databases()
		count := len(database.ObjectsOf(databases, class))
		switch {
		case count == 0 && err == nil:
		case n < len(deleted):
			r.deleting = append(r.deleting, class)
			all = append(all, caution{"the deploy deletes all objects of the class " + class.Name + ", with their data", required})
		default:
			rename := "write NEW@" + class.Stored + " in objects"
			if r.source.worker != nil {
				rename = "add a migration with renamed_classes"
			}
			all = append(all, caution{fmt.Sprintf("nothing runs the objects of the class %s any more; if it was renamed, %s; "+
				"their data stays until `wasmatrix object rm %s %s`", class.Name, rename, class.App, class.Stored), required})
		}
	}
	return all
}

// deleteObjects deletes the objects that the user has been asked about, now that none of them runs.
func (r *Resolved) deleteObjects(ctx context.Context, c *client.Client) error {
	for _, class := range r.deleting {
		if _, err := database.DeleteObjects(ctx, c, class); err != nil {
			return fmt.Errorf("the release runs, but some objects of %s are left; deploy it again: %w", class.Name, err)
		}
	}
	return nil
}

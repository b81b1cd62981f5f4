package deploy

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// stranded names the app's queues, databases and buckets that the release would no longer use.
func (r *Resolved) stranded() (all []caution, err error) {
	app, w := r.source.App, r.source.worker
	before, after := r.usedBy(r.deployed().GetComponents()), r.usedBy(r.Components)
	own := access{toDatabase, app}
	if w != nil && w.Bound[own.String()] == "" && slices.Contains(before, own) { // any binding of D1 grants it
		after = slices.DeleteFunc(after, func(a access) bool { return a == own })
		if bound, err := r.wasBound(); err != nil {
			return nil, err
		} else if !bound {
			after = append(after, own)
		}
	}
	for _, old := range before {
		added := slices.IndexFunc(after, func(a access) bool {
			return w != nil && a.kind == old.kind && w.Bound[a.String()] != "" && (a == own || !slices.Contains(before, a))
		})
		what := map[string]string{toDatabase: "database ", toKeys: "the keys in ", toBlobs: "the blobs in "}[old.kind]
		switch {
		case slices.ContainsFunc(after, func(a access) bool { return a.kind == old.kind && a.covers(old.name) }):
		case old.kind == toWork && !slices.Contains(r.workedQueues(), old.name):
			all = append(all, caution{text: "queue " + old.name + " loses its last worker, so its jobs wait; see `wasmatrix queue ls`"})
		case what == "" || !old.within(app):
		case added < 0:
			all = append(all, caution{text: fmt.Sprintf("%s no longer uses %s%s; the data stays in the cluster", app, what, old.name)})
		default:
			all = append(all, caution{fmt.Sprintf(`%s no longer uses %s%s; if the binding was renamed, add "data": {%q: %[3]q} `+
				"to the key wasmatrix", app, what, old.name, w.Bound[after[added].String()]), required})
		}
	}
	return all, nil
}

// usedBy is like accessOf, and adds the data that components of the app use without naming it.
func (r *Resolved) usedBy(components []*pb.Component) []access {
	app := r.source.App
	all := accessOf(app, components)
	for _, c := range components {
		own := []access{{toDatabase, app}}
		if !r.source.IsTranslated() { // Spin and Workers apps name all their buckets
			own = append(own, access{toBlobs, app})
		}
		if !r.source.IsTranslated() && !fact.BorrowsVolume(c.GetSpec()) { // or it has the keys of its process
			own = append(own, access{toKeys, c.GetSpec().GetName()})
		}
		for _, a := range own {
			providerType, _, _ := strings.Cut(a.kind, ":")
			granted := slices.ContainsFunc(c.GetSpec().GetGrants(), func(g *pb.Grant) bool { return isOfType(g, providerType) })
			if granted && !slices.Contains(all, a) {
				all = append(all, a)
			}
		}
	}
	return all
}

// wasBound reports whether the last release of a Worker may have had a binding for its own
// database.
func (r *Resolved) wasBound() (bool, error) {
	if was := r.earlierProvenance(); was != nil {
		return slices.Contains(slices.Collect(maps.Values(was.GetStores())), r.source.App), nil
	}
	all, err := r.databases()
	return slices.ContainsFunc(all, func(d *pb.Database) bool { return d.GetName() == r.source.App }), err
}

// workedQueues returns the full names of the queues for which any app has a worker after the
// release.
func (r *Resolved) workedQueues() (names []string) {
	all := accessOf(r.source.App, r.Components)
	for _, other := range r.apps {
		if other.GetName() != r.source.App {
			all = append(all, accessOf(other.GetName(), other.GetComponents())...)
		}
	}
	for _, a := range all {
		if a.kind == toWork {
			names = append(names, a.name)
		}
	}
	return names
}

// queuesWithoutWorker names the queues to which a Worker would send jobs that nothing runs.
func (r *Resolved) queuesWithoutWorker() (all []caution) {
	if r.source.worker == nil {
		return nil
	}
	worked, producers := r.workedQueues(), r.source.worker.Producers
	for _, binding := range slices.Sorted(maps.Keys(producers)) {
		q, other := producers[binding], "APP/"+producers[binding].Name
		if n := slices.IndexFunc(worked, func(name string) bool { return path.Base(name) == q.Name }); n >= 0 {
			other = worked[n]
		}
		if !slices.Contains(worked, q.Full()) {
			all = append(all, caution{text: fmt.Sprintf(`nothing consumes the queue %s, so its jobs wait; to send them to another `+
				`Worker, add "data": {%q: %q} to the key wasmatrix`, q.Full(), binding, other)})
		}
	}
	return all
}

// changedVolumes names the volumes that the release leaves behind, or mounts elsewhere.
func (r *Resolved) changedVolumes() (all []caution) {
	paths := map[string]string{}
	for _, c := range r.Components {
		paths[c.GetName()] = fact.OwnVolume(c.GetSpec())
	}
	for _, c := range r.deployed().GetComponents() {
		switch name, was := c.GetSpec().GetName(), fact.OwnVolume(c.GetSpec()); {
		case was == "" || was == paths[c.GetName()]:
		case paths[c.GetName()] == "":
			all = append(all, caution{fmt.Sprintf("%s no longer uses its volume; the files stay for a component of that name",
				name), required})
		default:
			all = append(all, caution{fmt.Sprintf("the files of %s move from %s to %s, but its SQLite files keep their paths; "+
				"`wasmatrix volume get` and `put` move those", name, was, paths[c.GetName()]), required})
		}
	}
	return all
}

// changedProjects names the processes with data whose working directory changes.
func (r *Resolved) changedProjects() (all []caution) {
	specs := map[string]*pb.InstanceSpec{}
	for _, c := range r.Components {
		specs[c.GetName()] = c.GetSpec()
	}
	for _, c := range r.deployed().GetComponents() {
		was, next := c.GetSpec(), specs[c.GetName()]
		hasData := fact.OwnVolume(was) != "" ||
			slices.ContainsFunc(was.GetGrants(), func(g *pb.Grant) bool { return isOfType(g, "sql") })
		if !hasData || !was.GetProcess() || !next.GetProcess() {
			continue
		}
		var change string
		switch before, after := r.earlierProvenance().GetWorkdirs()[c.GetName()], r.workdirs[c.GetName()]; {
		case before != after && after != "":
			change = "a path such as ./db.sqlite follows PWD, and now means " + path.Join(after, "db.sqlite")
		case before != after && before != path.Clean(next.GetEnv()["PWD"]):
			change = "PWD has changed, so a path such as ./db.sqlite no longer means " + path.Join(before, "db.sqlite")
		case after != "", fact.HasProject(was) == fact.HasProject(next):
			continue
		case fact.HasProject(was):
			change = "without `project`, a path such as ./db.sqlite means /db.sqlite instead of /app/db.sqlite"
		default:
			change = "with `project`, a path such as ./db.sqlite means /app/db.sqlite instead of /db.sqlite"
		}
		all = append(all, caution{fmt.Sprintf("%s may start without its data: %s; give the program the old paths, "+
			"or copy the data with `wasmatrix volume get` and `put`", was.GetName(), change), required})
	}
	return all
}

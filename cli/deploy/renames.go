package deploy

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/controlplane/storenames"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Buckets have the names of components, and databases those of apps. So a new name hides the data.

// noteRenamedComponents warns if a release removes a component with keys, and adds another one.
func noteRenamedComponents(c *client.Client, r *pb.Release) {
	hasKeys := func(s *pb.InstanceSpec) bool {
		return slices.ContainsFunc(s.GetGrants(), func(g *pb.Grant) bool { return isOfType(g, capability.TypeKV) })
	}
	var added []string
	for _, component := range r.GetComponents() {
		if hasKeys(component.GetSpec()) && slices.ContainsFunc(r.GetChanges(), func(change *pb.Change) bool {
			return change.GetComponent() == component.GetName() && change.GetKind() == pb.Change_KIND_ADDED
		}) {
			added = append(added, component.GetName())
		}
	}
	for _, change := range r.GetChanges() {
		if len(added) > 0 && change.GetKind() == pb.Change_KIND_REMOVED && hasKeys(change.GetSpecBefore()) {
			c.IO.Remark("the keys of %s stay in the bucket %s, and are not visible to %s; to keep using them, keep the name %[1]s, "+
				"or grant kv:bucket:%[2]s and open that bucket in the guest",
				change.GetComponent(), fact.ComponentName(r.GetApp(), change.GetComponent()), strings.Join(added, ", "))
		}
	}
}

// noteRenamedApp warns if a new app with data looks like another one with a new name. It is only
// advice, so it ignores errors: the release reports them.
func (r *Resolved) noteRenamedApp(c *client.Client) {
	name, databases := r.source.App, r.providersOf(capability.TypeSQL)
	if len(databases)+len(r.providersOf(capability.TypeKV)) == 0 || c.IO.JSON {
		return
	}
	if r.source.worker != nil { // the components of all Workers apps have the same names
		return
	}
	if r.deployed() != nil {
		return
	}
	var old []string
	for _, app := range r.apps {
		if r.mayReplace(app) {
			old = append(old, app.GetName())
		}
	}
	if len(databases) > 0 { // the old app may have been removed, to free its routes
		all, _ := r.databases()
		for _, d := range all {
			if d.GetName() == name {
				return
			}
			if !strings.Contains(d.GetName(), ".") && r.mayHaveBeen(d.GetName()) && // no app has a name with a dot
				!slices.ContainsFunc(r.apps, func(app *pb.App) bool { return app.GetName() == d.GetName() }) {
				old = append(old, d.GetName())
			}
		}
	}
	switch others := strings.Join(old[:min(len(old), 3)], " or "); {
	case len(old) == 0:
	case len(databases) > 0:
		c.IO.Remark("%s is a new app, so its database and its buckets begin empty; if it replaces %s, keep that name, or copy the "+
			"database first: wasmatrix sql --dump %s - | wasmatrix sql --load %[1]s -", name, others, old[0])
	default:
		c.IO.Remark("%s is a new app, so its buckets begin empty; if it replaces %s, keep that name, or grant kv:bucket:%s.COMPONENT "+
			"and open that bucket in the guest", name, others, old[0])
	}
}

// mayReplace reports whether the release has the components of another app, and its code or a
// related name. The names of components say little, since `init` calls each server web.
func (r *Resolved) mayReplace(app *pb.App) bool {
	related := r.mayHaveBeen(app.GetName())
	for _, had := range app.GetComponents() {
		at := slices.IndexFunc(r.Components, func(has *pb.Component) bool { return has.GetName() == had.GetName() })
		if at < 0 {
			return false
		}
		was, is := had.GetSpec(), r.Components[at].GetSpec()
		related = related || was.GetModuleHash() == is.GetModuleHash() &&
			slices.EqualFunc(was.GetFiles(), is.GetFiles(), func(a, b *pb.FileMount) bool { return a.GetFilesHash() == b.GetFilesHash() })
	}
	return related
}

// mayHaveBeen reports whether a name resembles that of the app, or is that of its directory.
func (r *Resolved) mayHaveBeen(name string) bool {
	dir, err := filepath.Abs(r.source.dir)
	return strings.Contains(name, r.source.App) || strings.Contains(r.source.App, name) || err == nil && filepath.Base(dir) == name
}

// inheritStores gives a Worker without a release the names that its data has, if that is a clone
// or was left by a removed app.
func (r *Resolved) inheritStores(ctx context.Context, c *client.Client) error {
	w := r.source.worker
	if len(w.options.Earlier.Stores) > 0 || r.deployed().GetCurrent() > 0 || len(w.Stores) == 0 {
		return nil
	}
	kept, err := client.Ask(ctx, c, c.Data.GetStoreNames, &pb.GetStoreNamesRequest{App: r.source.App})
	if err != nil && !rpc.UnknownMethod(err) { // earlier versions keep none
		return fmt.Errorf("ask for the names of the data that %s has already: %w", r.source.App, err)
	}
	w.options.Earlier.Stores = storenames.Inherited(kept.GetStores(), w.HasObjects)
	return nil
}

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
)

// Buckets have the names of components, and databases those of apps. So a new name hides the data.

// renamedComponents names the components with keys that a release removes while it adds others.
func (r *Resolved) renamedComponents() (all []caution) {
	before := r.deployed().GetComponents()
	added := withKeys(r.Components, before)
	if len(added) == 0 || r.source.IsTranslated() { // Spin and Workers apps name all their buckets
		return nil
	}
	granted := accessOf(r.source.App, r.Components)
	for _, name := range withKeys(before, r.Components) {
		bucket := fact.ComponentName(r.source.App, name)
		if !slices.ContainsFunc(granted, func(a access) bool { return a.kind == toKeys && a.covers(bucket) }) {
			all = append(all, caution{fmt.Sprintf("the keys of %s stay in the bucket %s, and are not visible to %s; to keep using "+
				"them, keep the name %[1]s, or grant kv:bucket:%[2]s and open that bucket in the guest",
				name, bucket, strings.Join(added, ", ")), required})
		}
	}
	return all
}

// withKeys returns the names of the components that may use keys, except for those among others.
func withKeys(components, others []*pb.Component) (names []string) {
	for _, c := range components {
		hasKeys := slices.ContainsFunc(c.GetSpec().GetGrants(), func(g *pb.Grant) bool { return isOfType(g, capability.TypeKV) })
		if hasKeys && !slices.ContainsFunc(others, func(other *pb.Component) bool { return other.GetName() == c.GetName() }) {
			names = append(names, c.GetName())
		}
	}
	return names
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
			// No app has a name with a dot.
			if !strings.Contains(d.GetName(), ".") && r.mayHaveBeen(d.GetName()) && r.app(d.GetName()) == nil {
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
		related = related || was.GetModuleHash() == is.GetModuleHash() && sameFiles(was, is)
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
	kept, err := r.keptRecord(ctx, c)
	if err != nil {
		return err
	}
	w.options.Earlier.Stores = storenames.Inherited(kept, w.HasObjects)
	return nil
}

package deploy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/client"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// deployed returns the app as the cluster has it, or nil.
func (r *Resolved) deployed() *pb.App { return r.app(r.source.App) }

// app returns an app of the cluster, or nil.
func (r *Resolved) app(name string) *pb.App {
	if n := slices.IndexFunc(r.apps, func(app *pb.App) bool { return app.GetName() == name }); n >= 0 {
		return r.apps[n]
	}
	return nil
}

// earlierProvenance returns what the app's last deploy has recorded, or nil.
func (r *Resolved) earlierProvenance() *pb.Provenance { return provenanceOf(r.deployed()) }

// provenanceOf returns what the deploy of the current release has recorded, or else that of the
// newest one. It returns nil for a new app, and for one of version 0.3.
func provenanceOf(app *pb.App) *pb.Provenance {
	for _, release := range app.GetReleases() {
		if release.GetNumber() == app.GetCurrent() || app.GetCurrent() == 0 {
			return release.GetProvenance()
		}
	}
	return nil
}

// reviewProvenance compares the flags of a Worker with those of the last deploy.
func (r *Resolved) reviewProvenance(c *client.Client) (all []caution) {
	was, is := r.earlierProvenance(), r.provenance
	if was == nil {
		return nil
	}
	note := func(flag string, was, is []string) {
		list := func(words []string) string {
			return cmp.Or(strings.Join(slices.Sorted(slices.Values(words)), ","), "none")
		}
		if list(was) != list(is) {
			c.IO.Remark("--%s differs from the last release, which had %s; this deploy has %s. The key wasmatrix of the file can "+
				"hold %[1]s for all deploys", flag, list(was), list(is))
		}
	}
	note("route", was.GetRoutes(), is.GetRoutes())
	added := slices.DeleteFunc(slices.Clone(was.GetWithout()), func(name string) bool {
		return slices.Contains(is.GetWithout(), name) || name == "migrations" // those have a check of their own
	})
	if len(added) > 0 {
		all = append(all, caution{fmt.Sprintf("the last release had --without %s, so this deploy would add what that left out; "+
			"repeat the flag, or set `without` in the key wasmatrix of the file", strings.Join(added, ",")), required})
	}
	return all
}

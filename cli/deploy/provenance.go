package deploy

import (
	"slices"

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

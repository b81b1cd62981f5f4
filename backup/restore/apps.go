package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/modulewire"
)

// releasesBytes is how much of an app's releases fits into a request.
const releasesBytes = 4<<20 - 1024

// restoreApps stores the modules, and starts the apps. It doesn't wait until they run.
func (r *restoration) restoreApps(ctx context.Context) error {
	r.client.Timeout = cmp.Or(r.client.Timeout, time.Minute) // a new leader waits up to 30 seconds for the nodes of the snapshot
	for _, m := range r.file.Modules {
		if err := r.excuse(ModuleName(m.GetModuleHash()), r.restoreModule(ctx, m)); err != nil {
			return err
		}
	}
	for _, app := range r.file.Snapshot.GetApps() {
		if !release.History(app.GetReleases()).Restorable() {
			continue
		}
		if err := r.excuse("app "+app.GetName(), r.restoreApp(ctx, app)); err != nil {
			return err
		}
	}
	return nil
}

func (r *restoration) restoreModule(ctx context.Context, m snapshotfile.Module) error {
	stat, err := rpc.Ask(ctx, r.client.timeout(), r.client.Modules.StatModule, &pb.StatModuleRequest{ModuleHash: m.GetModuleHash()})
	if err != nil || stat.GetPresent() {
		return err
	}
	return rpc.Transfer(ctx, r.client.timeout(), max(r.client.timeout(), modulewire.Patience), func(ctx context.Context) error {
		_, err := modulewire.Push{Hash: m.GetModuleHash(), Size: m.GetSizeBytes(), Chunks: m.Content()}.To(ctx, r.client.Modules)
		return err
	})
}

func (r *restoration) restoreApp(ctx context.Context, app *pb.SavedApp) error {
	if what := r.lackedBy(app); what != "" {
		now, err := rpc.Ask(ctx, r.client.timeout(), r.client.Apps.ListApps, &pb.ListAppsRequest{Name: app.GetName()})
		if err == nil && len(now.GetApps()) == 0 {
			return rpc.Errorf(rpc.InvalidRequest, "it needs %s", what)
		}
		r.KeptApps = append(r.KeptApps, DescribeApp(app))
		return err
	}
	req := &pb.RestoreAppRequest{ReleaseId: uuid.NewString(), App: app.GetName(), Releases: slices.Clone(app.GetReleases())}
	current := release.History(app.GetReleases()).Current()
	for n := len(req.Releases) - 1; n >= 0 && proto.Size(req) > releasesBytes; n-- {
		if req.Releases[n] != current {
			r.note("release %d of %s is left out, because the releases have more than 4 MiB", req.Releases[n].GetNumber(), app.GetName())
			req.Releases = slices.Delete(req.Releases, n, n+1)
		}
	}
	switch resp, err := rpc.Ask(ctx, r.client.timeout(), r.client.Apps.RestoreApp, req); {
	case err != nil:
		return err
	case resp.GetKept():
		r.KeptApps = append(r.KeptApps, DescribeApp(app))
		return nil
	case resp.GetMisfit() != "":
		r.note("app %s starts when the nodes have room for it: %s", app.GetName(), resp.GetMisfit())
	}
	r.Apps = append(r.Apps, DescribeApp(app))
	return nil
}

// lackedBy returns what an app needs and what was not restored, or "". Without its database, an app
// would create an empty one and serve that.
func (r *restoration) lackedBy(app *pb.SavedApp) string {
	current := release.History(app.GetReleases()).Current()
	if release.Pauses(current) {
		return "data from another time, because `app restore` was replacing its data then"
	}
	needs := map[string]bool{}
	for _, c := range current.GetComponents() {
		for _, hash := range fact.Stored(c.GetSpec()) {
			needs[ModuleName(hash)] = true
		}
		for _, g := range c.GetSpec().GetGrants() {
			for _, p := range g.GetPermissions() {
				name, other := strings.CutPrefix(p, "sql:database:")
				if !other {
					name = app.GetName()
				}
				needs[DatasetOfDatabase(&pb.Database{ProviderId: g.GetCapabilityId(), Name: name}).String()] = true
			}
		}
	}
	for _, p := range r.Problems {
		if needs[p.What] {
			return p.What
		}
	}
	return ""
}

// excuse records that the cluster rejects a part, so the restore goes on. It returns other errors.
func (r *restoration) excuse(what string, err error) error {
	switch code := rpc.CodeOf(err); {
	case err == nil:
		return nil
	case code != rpc.InvalidRequest && code != rpc.CapabilityNotFound:
		return fmt.Errorf("restore %s: %w", what, err)
	}
	r.Problems = append(r.Problems, Problem{what, MessageOf(err)})
	return nil
}

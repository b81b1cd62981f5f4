package scope

import (
	"cmp"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// OnlyPreviews follows the name of an app in a token that is only for its previews. Nothing is
// named after an app with a slash.
const OnlyPreviews = "/previews"

// WithPreviews adds the previews of the apps. Only their records count, and not their names.
func (apps Apps) WithPreviews(metadata *raftfsm.FSM) Apps {
	if len(apps) == 0 || metadata == nil {
		return apps
	}
	all := slices.Clone(apps)
	for _, p := range metadata.Previews() {
		if apps.ownPreviewsOf(p.GetOf()) {
			all = append(all, p.GetApp())
		}
	}
	return all
}

func (apps Apps) ownPreviewsOf(app string) bool {
	return apps.Own(app) || slices.Contains(apps, app+OnlyPreviews)
}

func (apps Apps) checkPreviewsOf(app string) error {
	if !apps.ownPreviewsOf(app) {
		return apps.refusal("can't use the previews of %.80q", app)
	}
	return nil
}

// OutsideProviders returns the ids of the default providers whose data isn't on the voters. A clone
// lacks that data, and on a server one database may lead to others.
func OutsideProviders(metadata *raftfsm.FSM) (ids []string) {
	for _, id := range []string{capability.TypeBlob, capability.TypeKV, capability.TypeSQL} {
		if p, ok := metadata.Provider(id); ok && capability.PlacementOf(p) != capability.OnVoters {
			ids = append(ids, id)
		}
	}
	return ids
}

// appsFor returns the apps of a user, with their previews if those count for a message. They don't
// for the history, which may have the data of a former app with the same name.
func (c Calls) appsFor(user *pb.User, message any) Apps {
	apps := Apps(user.GetApps())
	switch req := message.(type) {
	case *pb.StartRestoreRequest, *pb.RestoreDatabaseRequest, *pb.RestoreBucketsRequest, *pb.CompareDatabasesRequest:
		return apps
	case *pb.DumpDatabaseRequest:
		if req.GetAt() != nil {
			return apps
		}
	case database:
		return apps.withPreviewsAt(c.Metadata, req.GetProviderId())
	case interface{ GetTarget() *pb.KeyTarget }:
		return apps.withPreviewsAt(c.Metadata, req.GetTarget().GetProviderId())
	case interface{ GetTarget() *pb.BlobTarget }:
		return apps.withPreviewsAt(c.Metadata, req.GetTarget().GetProviderId())
	case *pb.ListDatabasesResponse:
		return apps.withPreviewsAt(c.Metadata, capability.TypeSQL)
	case *pb.ListKeyBucketsResponse:
		return apps.withPreviewsAt(c.Metadata, capability.TypeKV)
	case *pb.ListBlobBucketsResponse:
		return apps.withPreviewsAt(c.Metadata, capability.TypeBlob)
	}
	return apps.WithPreviews(c.Metadata)
}

// withPreviewsAt adds the previews that may use a default provider. Outside of the cluster, data
// with a preview's name may be somebody else's.
func (apps Apps) withPreviewsAt(metadata *raftfsm.FSM, providerID string) Apps {
	all := apps.WithPreviews(metadata)
	if len(all) == len(apps) || !slices.Contains(OutsideProviders(metadata), providerID) {
		return all
	}
	rules := metadata.PreviewRules()
	return slices.DeleteFunc(all, func(app string) bool {
		return !slices.Contains(apps, app) && !slices.Contains(rules[metadata.Preview(app).GetOf()].GetProviders(), providerID)
	})
}

// CheckRealRelease is [Apps.CheckRelease] for an ordinary app. It checks the name again, because a
// preview may have been removed since the call arrived. The app may share hosts with its previews,
// but gets no rights for their names, which real apps may have later.
func (apps Apps) CheckRealRelease(metadata *raftfsm.FSM, next, current *pb.Release, routed []*pb.Instance) error {
	all := apps.WithPreviews(metadata)
	foreign := slices.DeleteFunc(slices.Clone(routed), func(i *pb.Instance) bool { return all.Own(i.GetSpec().GetApp()) })
	return cmp.Or(apps.Check("the app", next.GetApp()), apps.CheckRelease(next, current, foreign),
		apps.checkNames(metadata.DNS().GetZones(), next, current))
}

// ownInstance reports whether an instance belongs to the apps or their previews. The stopped
// instances of a former app may have the name of a preview.
func (apps Apps) ownInstance(i *pb.Instance) bool {
	return apps.Own(i.GetSpec().GetApp()) || apps.ownPreviewsOf(i.GetSpec().GetPreviewOf())
}

package scope

import (
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// OnlyPreviews follows the name of an app in a token that is only for its previews. Nothing is
// named after an app with a slash, so such a token owns nothing on nodes of version 0.4.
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

// appsFor returns the apps of a user, with their previews if those count for a request. They don't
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
		if id := req.GetProviderId(); c.Metadata != nil && slices.Contains(OutsideProviders(c.Metadata), id) {
			of := c.Metadata.Preview(req.GetDatabase()).GetOf()
			if !slices.Contains(c.Metadata.PreviewRules()[of].GetProviders(), id) {
				return apps
			}
		}
	}
	return apps.WithPreviews(c.Metadata)
}

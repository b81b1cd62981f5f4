package release

import (
	"maps"
	"slices"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/controlplane/secrethistory"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// SecretsAt returns the earlier values that the app's secrets get with a rollback to a release. It
// also names the secrets of that release that still differ then: their values were set by hand
// since, or the earlier ones are gone. Both lists are sorted by name.
func (h History) SecretsAt(target *pb.Release, all map[string]*pb.Secret) (returning []*pb.Secret, kept []string) {
	var used []string
	for _, c := range target.GetComponents() {
		used = append(used, fact.SecretsOf(c.GetSpec())...)
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		then := secrethistory.Without(all[name], func(id string) bool {
			return fact.NamedAfter(target.GetApp(), name) && h.Find(id).GetNumber() > target.GetNumber()
		})
		if then.GetValue() != all[name].GetValue() {
			returning = append(returning, then)
		}
		if slices.Contains(used, name) && then.GetChangedAt().AsTime().After(target.GetEndedAt().AsTime()) {
			kept = append(kept, name)
		}
	}
	return returning, kept
}

// stillRuns reports whether the app has the components of a release, and no later one has changed a
// secret.
func (h History) stillRuns(r *pb.Release) bool {
	return alike(r, h.Current()) && !slices.ContainsFunc(h, func(later *pb.Release) bool {
		return succeeded(later) && later.GetNumber() > r.GetNumber() && len(later.GetSecrets()) > 0
	})
}

// withSecrets extends the change of a component, which may be nil, if the component uses some
// secrets that get other values. New instances try those, so a bad value fails the release.
func withSecrets(c *pb.Change, will *pb.Component, named []*pb.Instance, changed []string) *pb.Change {
	own := slices.DeleteFunc(fact.SecretsOf(will.GetSpec()), func(name string) bool { return !slices.Contains(changed, name) })
	live, _ := rollout.Newest(named)
	if len(own) == 0 || len(live) == 0 || fact.RunsOnce(will.GetSpec()) {
		return c
	}
	if c == nil {
		c = &pb.Change{Kind: pb.Change_KIND_CHANGED, SpecBefore: will.GetSpec(), CountBefore: uint32(len(live)), Count: lasting(will)}
	}
	c.Secrets = own
	return c
}

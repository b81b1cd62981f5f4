package release

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A permission that was revoked from an instance returns only with a deploy of a file that grants
// it, or when somebody grants it again. Rollbacks and undos leave it out for the whole component.

// carryRevoked records the revoked permissions in the next release, and removes them from a
// rollback. It returns those that are revoked before the release.
func (h History) carryRevoked(next *pb.Release, records Records) (revoked []string) {
	revoked = slices.Clone(h.Current().GetRevoked())
	for _, c := range h.Current().GetComponents() {
		for _, i := range records(c.GetSpec().GetName()) {
			if livedAfter(i, h.Current().GetEndedAt().AsTime()) {
				revoked = append(revoked, lacking(i, i.GetSpec())...)
			}
			if fact.Live(i.GetStatus()) { // it may have replaced the one that lost them
				revoked = append(revoked, lacking(i, c.GetSpec())...)
			}
		}
	}
	slices.Sort(revoked)
	revoked = slices.Compact(revoked)
	next.Revoked = slices.Clone(revoked)
	for _, c := range next.GetComponents() {
		if next.GetRollbackTo() > 0 {
			c.Spec = without(c.GetSpec(), revoked)
		}
		next.Revoked = except(next.GetRevoked(), permissions(c.GetSpec().GetName(), c.GetSpec().GetGrants()))
	}
	return revoked
}

// Fail turns a release into its undo. Permissions that were revoked meanwhile stay revoked.
func Fail(r *pb.Release, component string, failure *pb.StartFailure, records Records) {
	r.State, r.FailedComponent, r.Failure = pb.UpdateState_UPDATE_STATE_UNDOING, component, proto.CloneOf(failure)
	r.Failure.Message = strings.ToValidUTF8(failure.GetMessage(), "\uFFFD") // protobuf requires it
	for _, c := range r.GetChanges() {
		for _, i := range records(fact.ComponentName(r.GetApp(), c.GetComponent())) {
			if livedAfter(i, r.GetStartedAt().AsTime()) {
				c.SpecBefore = without(c.GetSpecBefore(), lacking(i, i.GetSpec()))
			}
		}
	}
}

func livedAfter(i *pb.Instance, t time.Time) bool {
	return fact.Live(i.GetStatus()) || i.GetFinishedAt().AsTime().After(t)
}

// lacking returns the permissions of a spec that an instance doesn't have.
func lacking(i *pb.Instance, spec *pb.InstanceSpec) []string {
	return except(permissions(spec.GetName(), spec.GetGrants()), permissions(spec.GetName(), i.GetGrants()))
}

// lackingAny returns the permissions of a spec that some live instance with its name doesn't have.
func lackingAny(spec *pb.InstanceSpec, records Records) (all []string) {
	for _, i := range records(spec.GetName()) {
		if fact.Live(i.GetStatus()) {
			all = append(all, lacking(i, spec)...)
		}
	}
	return all
}

// stillGranted returns a spec with only the permissions that the whole component has.
func stillGranted(spec *pb.InstanceSpec, current *pb.Release, records Records) *pb.InstanceSpec {
	return without(spec, append(lackingAny(spec, records), current.GetTaken()...))
}

// without returns a spec without some permissions. Like a revocation, it never widens a grant.
func without(spec *pb.InstanceSpec, revoked []string) *pb.InstanceSpec {
	if spec == nil || len(revoked) == 0 {
		return spec
	}
	spec = proto.CloneOf(spec)
	for _, g := range spec.GetGrants() {
		taken := slices.DeleteFunc(slices.Clone(g.GetPermissions()), func(p string) bool {
			return !slices.Contains(revoked, permission(spec.GetName(), g, p))
		})
		if len(taken) > 0 {
			spec.Grants = capability.Revoke(spec.GetGrants(), []*pb.Grant{{CapabilityId: g.GetCapabilityId(), Permissions: taken}})
		}
	}
	return spec
}

func permissions(name string, grants []*pb.Grant) (all []string) {
	for _, g := range grants {
		for _, p := range g.GetPermissions() {
			all = append(all, permission(name, g, p))
		}
	}
	return all
}

// permission returns a permission in the form of Release.revoked.
func permission(name string, g *pb.Grant, p string) string {
	return name + " " + g.GetCapabilityId() + "=" + p
}

func except(all, some []string) []string {
	return slices.DeleteFunc(all, func(one string) bool { return slices.Contains(some, one) })
}

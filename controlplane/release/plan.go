package release

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Records returns all known records of instances with a name.
type Records func(name string) []*pb.Instance

// Plan sets the number and the changes of the next release, whose components are sorted and have
// their defaults. It reports whether the release is needed.
func (h History) Plan(next *pb.Release, records Records) (needed bool) {
	next.Number = 1
	if len(h) > 0 {
		next.Number = h[0].GetNumber() + 1
	}
	current, revoked := h.Current(), h.carryRevoked(next, records)
	for _, name := range h.Components(next) {
		named := records(fact.ComponentName(next.GetApp(), name))
		will := componentOf(next, name)
		if c := withSecrets(compare(componentOf(current, name), will, named), will, named, next.GetSecrets()); c != nil {
			c.Component, c.SpecBefore = name, without(c.GetSpecBefore(), revoked)
			next.Changes = append(next.Changes, c)
		}
	}
	return len(next.GetChanges())+len(next.GetSecrets()) > 0 || next.GetRemoval() || !alike(next, current)
}

// PlanProven is like [History.Plan], for a release that is carried out. If a component has an
// instance that is not proven, an undo returns to the current release instead of to what runs.
func (h History) PlanProven(next *pb.Release, records Records, proven func(*pb.Instance) bool) (needed bool) {
	doubted := map[string]bool{}
	needed = h.Plan(next, func(name string) []*pb.Instance {
		named := records(name)
		doubted[name] = doubted[name] || slices.ContainsFunc(named, func(i *pb.Instance) bool {
			return fact.Live(i.GetStatus()) && !proven(i)
		})
		return named
	})
	for _, c := range next.GetChanges() {
		name := fact.ComponentName(next.GetApp(), c.GetComponent())
		if !doubted[name] {
			continue
		}
		was := componentOf(h.Current(), c.GetComponent())
		revoked := except(permissions(name, was.GetSpec().GetGrants()), permissions(name, c.GetSpecBefore().GetGrants()))
		c.SpecBefore, c.CountBefore = without(was.GetSpec(), revoked), min(c.GetCountBefore(), lasting(was))
	}
	return needed
}

// Components returns the sorted names of the components that the next release is responsible for:
// its own, those of the current release, and what failed releases have left since then.
func (h History) Components(next *pb.Release) (names []string) {
	for _, c := range slices.Concat(next.GetComponents(), h.Current().GetComponents()) {
		names = append(names, c.GetName())
	}
	for _, r := range h {
		if succeeded(r) {
			break
		}
		names = append(names, r.GetNotUndone()...)
		if r.GetWithRelease() { // a resume is never undone
			for _, c := range r.GetChanges() {
				names = append(names, c.GetComponent())
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// compare returns how a component changes, or nil. was is nil if the current release lacks it, and
// will is nil if the next one does.
func compare(was, will *pb.Component, named []*pb.Instance) *pb.Change {
	live, _ := rollout.Newest(named)
	c := &pb.Change{Kind: pb.Change_KIND_CHANGED, SpecBefore: was.GetSpec(), CountBefore: uint32(len(live)), Count: lasting(will)}
	if len(live) > 0 {
		other := slices.IndexFunc(live, func(i *pb.Instance) bool { return !rollout.Runs(i, will.GetSpec()) })
		c.SpecBefore = fact.WithDefaults(rollout.Current(live[max(other, 0)]))
	}
	switch {
	case will == nil && c.GetSpecBefore() == nil:
		return nil
	case will == nil:
		c.Kind = pb.Change_KIND_REMOVED
	case c.GetSpecBefore() == nil:
		c.Kind = pb.Change_KIND_ADDED
	default:
		c.Fields = differences(c.GetSpecBefore().ProtoReflect(), will.GetSpec().ProtoReflect(), "")
		if fact.HeldMemory(c.GetSpecBefore()) != fact.HeldMemory(will.GetSpec()) { // the limit or the kind says it
			c.Fields = slices.DeleteFunc(c.Fields, func(path string) bool { return path == "memory_unreserved" })
		}
		if slices.Contains(c.Fields, "keeps_schedule") { // users know both fields as one setting
			c.Fields = append(slices.DeleteFunc(c.Fields, func(path string) bool {
				return path == "keeps_schedule" || path == "on_partition"
			}), "on_partition")
		}
		missing := int(lasting(will)) - len(live)
		complete := missing == 0 || missing > 0 && proto.Equal(was, will) && haveRun(will.GetSpec(), missing, named)
		if complete && len(c.GetFields()) == 0 {
			return nil
		}
	}
	return c
}

// lasting returns how many instances a component has after its release. A step has ended by then.
func lasting(c *pb.Component) uint32 {
	if c.GetSpec().GetReleaseStep() {
		return 0
	}
	return c.GetCount()
}

// HasCompleted reports whether a component lacks instances only because they have done their work.
func HasCompleted(c *pb.Component, named []*pb.Instance) bool {
	live, _ := rollout.Newest(named)
	missing := int(lasting(c)) - len(live)
	return missing > 0 && haveRun(c.GetSpec(), missing, named)
}

// haveRun reports whether the missing instances of a spec are commands that have done their work.
// Records expire, so a command that is never restarted counts as done unless they say otherwise.
func haveRun(spec *pb.InstanceSpec, missing int, named []*pb.Instance) bool {
	ended := slices.DeleteFunc(slices.Clone(named), func(i *pb.Instance) bool {
		return fact.Live(i.GetStatus()) || !rollout.Runs(i, spec)
	})
	slices.SortFunc(ended, func(a, b *pb.Instance) int { return b.GetCreatedAt().AsTime().Compare(a.GetCreatedAt().AsTime()) })
	for _, i := range ended[:min(missing, len(ended))] {
		if !rollout.Completed(i) {
			return false
		}
	}
	return len(ended) >= missing || fact.RunsOnce(spec)
}

// differences returns the sorted paths of the fields in which two messages differ.
func differences(a, b protoreflect.Message, prefix string) (paths []string) {
	fields := a.Descriptor().Fields()
	for n := range fields.Len() {
		f := fields.Get(n)
		path, x, y := prefix+string(f.Name()), a.Get(f), b.Get(f)
		switch {
		case x.Equal(y) && a.Has(f) == b.Has(f):
		case f.IsMap():
			add := func(key protoreflect.MapKey, _ protoreflect.Value) bool {
				if !x.Map().Get(key).Equal(y.Map().Get(key)) {
					paths = append(paths, path+"."+key.String())
				}
				return true
			}
			x.Map().Range(add)
			y.Map().Range(add)
		case f.Message() != nil && !f.IsList() && a.Has(f) && b.Has(f) && f.Message().ParentFile() == f.ParentFile():
			paths = append(paths, differences(x.Message(), y.Message(), path+".")...)
		default:
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// Goals returns a goal for each change of a release: what it deploys or, once it has failed, what
// ran before.
func Goals(r *pb.Release) []rollout.Goal {
	goals := make([]rollout.Goal, 0, len(r.GetChanges()))
	for _, c := range r.GetChanges() {
		g := rollout.Goal{
			ID: r.GetReleaseId(), Name: fact.ComponentName(r.GetApp(), c.GetComponent()),
			Spec: componentOf(r, c.GetComponent()).GetSpec(), Count: int(c.GetCount()),
		}
		if r.GetCause() != 0 {
			g.Spec = c.GetSpecBefore()
		}
		if g.NewSecrets = len(c.GetSecrets()) > 0; g.NewSecrets || r.GetCause() == Restart {
			g.Restart = r.GetReleaseId()
		}
		if r.GetState() == pb.UpdateState_UPDATE_STATE_UNDOING {
			g.ID, g.Spec, g.Count, g.Undo = rollout.Derive(g.ID, "undo"), c.GetSpecBefore(), int(c.GetCountBefore()), true
		}
		goals = append(goals, g)
	}
	return goals
}

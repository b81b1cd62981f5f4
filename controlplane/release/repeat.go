package release

import (
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Some releases repeat the current one, and only start and stop its instances. So any leader can
// finish them, and people find them among the releases.

// The causes of such releases.
const (
	Pause   = pb.ReleaseCause_RELEASE_CAUSE_PAUSE
	Resume  = pb.ReleaseCause_RELEASE_CAUSE_RESUME
	Repair  = pb.ReleaseCause_RELEASE_CAUSE_REPAIR
	Restart = pb.ReleaseCause_RELEASE_CAUSE_RESTART
)

// Pauses reports whether the newest release of an app has stopped it for a restore, or is doing so.
func Pauses(r *pb.Release) bool { return r.GetCause() == Pause && r.GetFailure() == nil }

// Paused reports whether the app is stopped for a restore.
func (h History) Paused() bool { return len(h) > 0 && Pauses(h[0]) }

// Repeat plans the next release, which has a cause and no components. A repair starts instances
// only if some may be forgotten, and stops them only if an earlier repair may have started too
// many.
func (h History) Repeat(next *pb.Release, records Records, proven func(*pb.Instance) bool, forgotten bool) {
	current := h.Current()
	h.PlanProven(next, records, proven) // as for a removal, which says what runs
	next.Components, next.RollbackTo, next.Provenance = current.GetComponents(), current.GetNumber(), current.GetProvenance()
	next.Stopped, next.Taken = current.GetStopped(), current.GetTaken()
	if h.Paused() {
		next.Changes, next.PausedAt = h[0].GetChanges(), h[0].GetPausedAt()
	} else if current.GetCause() == Pause && (next.GetCause() == Pause || next.GetCause() == Resume) {
		inherit(next, current)
	}
	repaired := h.first(func(r *pb.Release) bool { return r.GetCause() == Repair }) != nil
	next.Changes = slices.DeleteFunc(next.GetChanges(), func(c *pb.Change) bool {
		switch was := componentOf(current, c.GetComponent()); {
		case next.GetCause() == Pause:
		case fact.RunsOnce(c.GetSpecBefore()), was == nil:
			return true
		case next.GetCause() == Resume:
			c.Kind, c.Count, c.CountBefore = pb.Change_KIND_ADDED, c.GetCountBefore(), 0
		case next.GetCause() == Restart:
			c.Kind, c.SpecBefore = pb.Change_KIND_CHANGED, stillGranted(c.GetSpecBefore(), current, records)
			c.Count = max(c.GetCountBefore(), lasting(was))
			return c.GetCount() == 0
		case repaired && c.GetCountBefore() > lasting(was):
			c.Kind, c.Count = pb.Change_KIND_CHANGED, lasting(was)
		case forgotten:
			c.Kind, c.SpecBefore = pb.Change_KIND_CHANGED, without(c.GetSpecBefore(), current.GetTaken())
			c.Count = uint32(max(int(c.GetCountBefore()), expected(current, was, records(was.GetSpec().GetName()))))
		default:
			return true
		}
		return c.GetCount() == c.GetCountBefore()
	})
}

// Replaced reports whether a component needs no instances beside some, because of a pause or a
// repair.
func (h History) Replaced(component string, named []*pb.Instance) bool {
	c, touches := componentOf(h.Current(), component), func(c *pb.Change) bool { return c.GetComponent() == component }
	repair := h.first(func(r *pb.Release) bool {
		return r.GetCause() == Repair && slices.ContainsFunc(r.GetChanges(), touches)
	})
	live, _ := rollout.Newest(named)
	return h.Paused() || repair != nil && (InProgress(repair) || h.Active() == nil && len(live) >= expected(h.Current(), c, named))
}

// expected returns how many instances of a component have neither been stopped nor ended by
// themselves.
func expected(r *pb.Release, c *pb.Component, named []*pb.Instance) int {
	left := int(lasting(c))
	for _, component := range r.GetStopped() {
		if component == c.GetName() {
			left--
		}
	}
	for _, i := range named {
		crashed := i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_CRASHED
		if (crashed || rollout.Completed(i)) && rollout.Runs(i, c.GetSpec()) && r.GetStopped()[i.GetInstanceId()] == "" {
			left--
		}
	}
	return left
}

// NoteStop records in the current release that somebody stops an instance.
func NoteStop(r *pb.Release, i *pb.Instance) {
	if r.Stopped == nil {
		r.Stopped = map[string]string{}
	}
	r.Stopped[i.GetInstanceId()] = strings.TrimPrefix(i.GetSpec().GetName(), r.GetApp()+".")
}

// NoteTaken records in the current release which permissions an instance has lost.
func NoteTaken(r *pb.Release, i *pb.Instance) {
	r.Taken = append(r.Taken, except(lacking(i, i.GetSpec()), r.GetTaken())...)
}

// NoteGiven records in the current release that an instance has got some grants. A permission stays
// revoked while another instance of the component lacks it.
func NoteGiven(r *pb.Release, i *pb.Instance, grants []*pb.Grant, records Records) {
	given := &pb.InstanceSpec{Name: i.GetSpec().GetName(), Grants: grants}
	back := except(permissions(given.GetName(), grants), lackingAny(given, records))
	r.Taken, r.Revoked = except(r.GetTaken(), back), except(r.GetRevoked(), back)
}

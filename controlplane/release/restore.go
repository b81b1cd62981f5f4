package release

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// setsCode reports whether a release chooses the components, instead of repeating the current ones.
func setsCode(r *pb.Release) bool { return r.GetCause() == 0 || r.GetWithRelease() }

// Before returns a time before the migrations and steps of one of an app's releases.
func (h History) Before(app string, number uint32) (time.Time, error) {
	r := h.first(func(r *pb.Release) bool { return r.GetNumber() == number })
	switch {
	case len(h) == 0:
		return time.Time{}, fmt.Errorf(`there is no app %q; name the app, as in "before release %d of APP"`, app, number)
	case r == nil:
		return time.Time{}, fmt.Errorf("app %s has no release %d; `wasmatrix app releases %[1]s` lists those that are kept",
			app, number)
	case r.GetCause() == Resume && r.GetRestoredTo() != nil: // lists show a restore with this number
		return h.Before(app, number-1)
	case Pauses(r) && r.GetPausedAt() != nil: // the app may write until it has stopped
		return r.GetPausedAt().AsTime(), nil
	}
	return cmp.Or(r.GetRetriedAt(), r.GetMigratedAfter(), r.GetStartedAt()).AsTime(), nil
}

// PauseAt returns the pause during which the app's data may have been mixed at a time, or nil.
func (h History) PauseAt(at time.Time) *pb.Release {
	for n, r := range h {
		if Pauses(r) && r.GetPausedAt() != nil && at.After(r.GetPausedAt().AsTime()) &&
			(n == 0 || at.Before(h[n-1].GetStartedAt().AsTime())) {
			return r
		}
	}
	return nil
}

// CodeAt returns the release whose components the app had at a time, or nil if it has them now.
func (h History) CodeAt(at time.Time) (*pb.Release, error) {
	deployed := func(r *pb.Release) bool { return succeeded(r) && setsCode(r) }
	earlier := func(r *pb.Release) bool { return r.GetStartedAt().AsTime().Before(at) }
	// The undo of a restore names the time of its pause. That is by another clock than the releases.
	if pause := h.pausedExactly(at); pause != nil {
		earlier = func(r *pb.Release) bool { return r.GetNumber() < pause.GetNumber() }
	}
	then := h.first(func(r *pb.Release) bool { return deployed(r) && earlier(r) })
	switch {
	case then == nil:
		return nil, fmt.Errorf("none of the last %d releases ran at that time", Kept)
	case then == h.first(deployed), h.stillRuns(then):
		return nil, nil
	}
	return then, nil
}

func (h History) pausedExactly(at time.Time) *pb.Release {
	return h.first(func(r *pb.Release) bool {
		return Pauses(r) && r.GetPausedAt().AsTime().Sub(at).Abs() < time.Microsecond
	})
}

// StepsAt returns the successful release whose steps may have been unfinished at a time, or nil.
func (h History) StepsAt(at time.Time) *pb.Release {
	if h.pausedExactly(at) != nil {
		return nil
	}
	return h.first(func(r *pb.Release) bool {
		return succeeded(r) && len(r.GetSteps()) > 0 && r.GetCause() == 0 &&
			at.After(r.GetStartedAt().AsTime()) && at.Before(r.GetEndedAt().AsTime())
	})
}

// Disrupted returns the release that the app should run, if a later one has failed and the
// instances differ from it. Otherwise, it returns nil.
func (h History) Disrupted(records Records) *pb.Release {
	n := slices.IndexFunc(h, func(r *pb.Release) bool { return succeeded(r) && setsCode(r) })
	failed := func(r *pb.Release) bool { return r.GetCause() == 0 && r.GetFailure() != nil }
	if n < 0 || h[:n].first(failed) == nil || !h.Plan(&pb.Release{App: h[n].GetApp(), Components: h[n].GetComponents()}, records) {
		return nil
	}
	return h[n]
}

// ResumeWith changes a planned resume, so that it starts the components of an earlier release. As
// in a rollback, revoked permissions stay revoked. Migrations and tasks don't run again.
func ResumeWith(next, earlier *pb.Release) {
	revoked := slices.Concat(next.GetRevoked(), next.GetTaken())
	next.WithRelease, next.RollbackTo, next.Provenance = true, earlier.GetNumber(), earlier.GetProvenance()
	next.Components, next.Changes, next.Stopped = nil, nil, nil
	for _, c := range earlier.GetComponents() {
		spec := without(c.GetSpec(), revoked)
		next.Components = append(next.Components, &pb.Component{Name: c.GetName(), Spec: spec, Count: c.GetCount()})
		if lasting(c) > 0 && !fact.RunsOnce(spec) {
			next.Changes = append(next.Changes,
				&pb.Change{Component: c.GetName(), Kind: pb.Change_KIND_ADDED, SpecBefore: spec, Count: c.GetCount()})
		}
	}
}

// inherit gives a pause or a resume what an earlier pause has stopped, whose resume has failed.
// What runs after such a failure is only a part of the app, or is from another release.
func inherit(next, earlier *pb.Release) {
	revoked := slices.Concat(next.GetRevoked(), next.GetTaken())
	for _, c := range next.GetChanges() {
		if was := componentOf(earlier, c.GetComponent()); was != nil {
			c.SpecBefore = without(was.GetSpec(), revoked)
		}
		for _, stopped := range earlier.GetChanges() {
			if stopped.GetComponent() == c.GetComponent() {
				c.SpecBefore, c.CountBefore = without(stopped.GetSpecBefore(), revoked), stopped.GetCountBefore()
			}
		}
	}
}

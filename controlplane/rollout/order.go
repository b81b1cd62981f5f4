package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The components of a release start together, but one may need a database or a table that another
// one creates at its start. So a new component that fails gets another try after each component
// that may have written to the database meanwhile. A component that replaces instances gets none,
// because its visitors may be waiting.

// preparesWithin is how long a component may still prepare the database after it has started. One
// without a route counts as started at once.
const preparesWithin = 2 * time.Second

// Retries decides which failures of a release may come from the order of its starts. A new leader
// begins with a new one, which may allow one more try.
type Retries struct {
	writers []Goal
	records func(name string) []*pb.Instance

	started map[string]time.Time // when each writer was first seen running, by name
	tries   map[string]time.Time // when each failed run began, by this leader's clock
}

// NewRetries returns the retries for the goals of a release.
func NewRetries(goals []Goal, records func(name string) []*pb.Instance) *Retries {
	writers := slices.DeleteFunc(slices.Clone(goals), func(g Goal) bool { return g.Count == 0 || !fact.WritesSQL(g.Spec) })
	return &Retries{writers: writers, records: records, started: map[string]time.Time{}, tries: map[string]time.Time{}}
}

// Cover reports whether the goal of a component without instances may get another try.
func (r *Retries) Cover(g Goal) bool {
	return !g.Undo && fact.UsesSQL(g.Spec) && !fact.RunsOnce(g.Spec) &&
		slices.ContainsFunc(r.writers, func(w Goal) bool { return w.Name != g.Name })
}

// Reach is like [Reach], for a goal that they cover. Failed is only set if no further try is due.
func (r *Retries) Reach(g Goal, now time.Time) Step {
	named := r.records(g.Name)
	s, prepared, starting := Reach(g, named), time.Time{}, false
	for _, w := range r.writers {
		if w.Name == g.Name {
			continue
		}
		switch step := Reach(w, r.records(w.Name)); {
		case step.Failed != nil:
		case step.Unready() > 0:
			starting = true
		case r.started[w.Name].IsZero():
			r.started[w.Name] = now
		}
		if at := r.started[w.Name]; !at.IsZero() && at.Add(preparesWithin).After(prepared) {
			prepared = at.Add(preparesWithin)
		}
	}
	if s.Failed == nil {
		return s
	}
	_, failed := g.ended(named)
	for _, i := range named {
		if i.GetSpec().GetUpdateId() == g.ID && hasCrashed(i) {
			failed = append(failed, i)
			s.Unproven++ // its node restarts it
		}
	}
	s.Failed, s.OnTrial = nil, s.OnTrial || fact.TraitsOf(g.Spec).Resident
	for _, i := range failed {
		if !r.began(i, now).Before(prepared) && !starting {
			s.Failed = i
		}
	}
	if starting || now.Before(prepared) {
		s.Unproven, s.Starts = s.Unproven+len(s.Starts), nil
	}
	return s
}

// began returns when the last run of a failed instance began.
func (r *Retries) began(i *pb.Instance, now time.Time) time.Time {
	run := fmt.Sprint(i.GetInstanceId(), " ", i.GetRestarts())
	if r.tries[run].IsZero() {
		r.tries[run] = now.Add(-max(0, i.GetFinishedAt().AsTime().Sub(cmp.Or(i.GetStartedAt(), i.GetPlacedAt()).AsTime())))
	}
	return r.tries[run]
}

package chaos

import (
	"fmt"
	"slices"
	"time"
)

// Problems with schedules.
const (
	RanTwice = "a scheduled time has run twice"
	NeverRan = "a scheduled time has neither run nor been reported"
	Stalled  = "a schedule has stopped running"
)

// copiesEnd is how long a second copy of an instance may remain after a fault or a drain.
const copiesEnd = 10 * time.Second

// Job is what was observed of a schedule.
type Job struct {
	Name  string
	Every time.Duration
	// Whether it has on_partition stop.
	Once bool
	// When its start was acknowledged.
	Began time.Time
	Runs  []ScheduledRun
	// How many other runs have failed or were skipped, if only their number is known.
	Reported int
}

// ScheduledRun is a run of a Job. It stands for all times from Due to At.
type ScheduledRun struct {
	Due, At time.Time
	Version string
	// Whether the guest has shown that it ran. Otherwise, its agent has reported the run.
	Executed bool
}

// Repeats returns the runs that took place twice. With on_partition keep, that is allowed during
// faults, drains and updates.
func (j Job) Repeats(round int, history []Event) (found []Violation) {
	first := map[int64]ScheduledRun{}
	for _, r := range j.Runs {
		if !r.Executed {
			continue
		}
		other, twice := first[r.Due.Unix()]
		if !twice {
			first[r.Due.Unix()] = r
		} else if j.Once || r.Version == other.Version && !unrest(history, r.Due.Add(-copiesEnd), latest(r.At, other.At)) {
			found = append(found, j.violation(round, RanTwice, "the run of %s at %s and at %s", r.Due, other.At, r.At))
		}
	}
	return found
}

// Gaps returns the times that are lost. The schedule must also have run since the cluster has
// recovered from its faults.
func (j Job) Gaps(round int, recovered, now time.Time) (found []Violation) {
	covered, executed := j.Began, j.Began
	for _, r := range slices.SortedFunc(slices.Values(j.Runs), func(a, b ScheduledRun) int { return a.Due.Compare(b.Due) }) {
		if r.Due.Sub(covered) > j.Every {
			found = append(found, j.violation(round, NeverRan, "between %s and %s", covered, r.Due))
		}
		if covered = latest(covered, r.At); r.Executed {
			executed = latest(executed, r.At)
		}
	}
	if len(found) <= j.Reported {
		found = nil
	}
	if executed.Before(recovered) || now.Sub(executed) > 3*j.Every {
		found = append(found, j.violation(round, Stalled, "no run from %s to %s", executed, now))
	}
	return found
}

func (j Job) violation(round int, problem, format string, times ...time.Time) Violation {
	var clocks []any
	for _, t := range times {
		clocks = append(clocks, t.Format("15:04:05.000"))
	}
	return Violation{Round: round, Problem: problem, Instance: j.Name, Details: j.Name + ": " + fmt.Sprintf(format, clocks...)}
}

// unrest reports whether there was a fault or a drain during a period.
func unrest(history []Event, from, to time.Time) bool {
	to = to.Add(time.Second) // a fault is recorded after its start
	return slices.ContainsFunc(troubles(history), func(f trouble) bool { return f.from.Before(to) && f.to.After(from) }) ||
		slices.ContainsFunc(history, func(e Event) bool { return e.What == Drain && e.Time.Before(to) && e.Time.After(from) })
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

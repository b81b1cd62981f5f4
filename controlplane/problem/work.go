package problem

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/calendar"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// soon is how long people are not told of work that is about to be done anyway.
	soon = 30 * time.Second
	// hangsAfter is how long a run of a schedule may displace the next ones.
	hangsAfter = time.Hour
	// alarmCountsFor is how long an alarm that was given up stays a problem.
	alarmCountsFor = calendar.Day
)

// AlarmFailed is the type of the event that reports such an alarm.
const AlarmFailed = "instance.alarm_failed"

// OfSchedules returns the schedules whose last run has failed or hangs. An earlier problem lasts
// until the next run has ended.
func OfSchedules(records []*pb.Instance, earlier List, now time.Time) (all List) {
	named := map[string][]*pb.Instance{}
	for _, i := range records {
		if name := cmp.Or(i.GetSpec().GetName(), i.GetInstanceId()); i.GetScheduledRuns() != nil {
			named[name] = append(named[name], i)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(named)) {
		for _, i := range named[name] {
			if !fact.Live(i.GetStatus()) {
				continue
			}
			if p := ofSchedule(name, i, lastRun(i, named[name]), earlier.find(Schedule, name), now); p != nil {
				p.App, all = i.GetSpec().GetApp(), append(all, p)
				break
			}
		}
	}
	return all
}

// OfHeld returns the apps whose schedules a restore has held.
func OfHeld(records []*pb.Instance, isHeld func(*pb.InstanceSpec) bool) (all List) {
	held := map[string]*pb.Instance{}
	for _, i := range records {
		if fact.Live(i.GetStatus()) && isHeld(i.GetSpec()) {
			held[i.GetSpec().GetApp()] = cmp.Or(held[i.GetSpec().GetApp()], i)
		}
	}
	for _, app := range slices.Sorted(maps.Keys(held)) {
		all.Add(Warning, Job, app+" schedules", linkTo(held[app]), "The cron jobs of %s are held since its restore: "+
			"make sure that the old cluster is off, and run `wasmatrix queue release %[1]s`", app).App = app
	}
	return all
}

// lastRun returns the runs of an instance. Before its first one, it returns those of the instance
// that it has replaced during a run.
func lastRun(i *pb.Instance, named []*pb.Instance) *pb.ScheduledRuns {
	if i.GetScheduledRuns().GetLastStartedAt() == nil {
		for _, old := range named {
			if !fact.Live(old.GetStatus()) && slices.Contains(i.GetSpec().GetReplaces(), old.GetInstanceId()) &&
				old.GetScheduledRuns().GetLastFinishedAt().AsTime().After(i.GetCreatedAt().AsTime()) {
				return old.GetScheduledRuns()
			}
		}
	}
	return i.GetScheduledRuns()
}

func ofSchedule(name string, i *pb.Instance, runs *pb.ScheduledRuns, earlier *pb.Problem, now time.Time) (p *pb.Problem) {
	switch result := runs.GetLastResult(); {
	case result == pb.RunResult_RUN_RESULT_FAILED:
		p = new(List).Add(Warning, Schedule, name, linkTo(i),
			"The last run of %s has failed (%.200s): see `wasmatrix logs --run last %[1]s`, and repeat it with `wasmatrix trigger %[1]s`",
			name, runs.GetLastError())
		if runs.GetNextAt() != nil && runs.GetNextAt().AsTime().Sub(runs.GetLastStartedAt().AsTime()) < soon {
			p.Grace = durationpb.New(soon)
		}
	case result == pb.RunResult_RUN_RESULT_RUNNING && hangs(i, now):
		p = new(List).Add(Warning, Schedule, name, linkTo(i), "A run of %s has lasted for over an hour, so its next runs are skipped: "+
			"see `wasmatrix logs --run last %[1]s`, and give it a shorter run-timeout", name)
	case fact.RunsBeside(i.GetSpec()) && !fact.InRun(i) && isOverdue(i, now):
		p = new(List).Add(Warning, Schedule, name, linkTo(i), "A run of %s has been due for over an hour, but can't start beside %s: "+
			"see `wasmatrix ps`, and make room on the host of that process", name, i.GetSpec().GetActsFor())
	case result != pb.RunResult_RUN_RESULT_SUCCEEDED && earlier.GetLink() == linkTo(i):
		p = proto.CloneOf(earlier)
	}
	return p
}

// hangs reports whether the current run of an instance is old, and has displaced another.
func hangs(i *pb.Instance, now time.Time) bool {
	began := i.GetScheduledRuns().GetLastStartedAt().AsTime()
	if now.Sub(began) < hangsAfter || i.GetScheduledRuns().GetSkipped() == 0 {
		return false
	}
	times, err := fact.ParseSchedule(i.GetSpec().GetSchedule())
	return err == nil && times.Next(began).Before(now)
}

func isOverdue(i *pb.Instance, now time.Time) bool {
	next := i.GetScheduledRuns().GetNextAt()
	return next != nil && now.Sub(next.AsTime()) > hangsAfter
}

// OfAlarms returns the live instances whose objects have lately given up an alarm. Events are only
// in memory, so an earlier problem lasts without its event.
func OfAlarms(events []*pb.Event, records []*pb.Instance, earlier List, now time.Time) (all List) {
	last := map[string]*pb.Event{} // by instance
	for _, e := range events {
		if e.GetType() == AlarmFailed && now.Sub(e.GetTime().AsTime()) < alarmCountsFor {
			last[e.GetInstanceId()] = e
		}
	}
	earlier = slices.DeleteFunc(slices.Clone(earlier), func(p *pb.Problem) bool {
		return p.GetKind() != Alarm || now.Sub(p.GetSince().AsTime()) >= alarmCountsFor
	})
	for _, i := range records {
		name := cmp.Or(i.GetSpec().GetName(), i.GetInstanceId())
		switch e, p := last[i.GetInstanceId()], earlier.find(Alarm, name); {
		case !fact.Live(i.GetStatus()), all.find(Alarm, name) != nil:
		case e != nil:
			all.Add(Warning, Alarm, name, linkTo(i), "An alarm of %s has failed in all its retries: see `wasmatrix logs --errors %[1]s`, "+
				"deploy a fix, and have the object %.200s set its alarm again", name, e.GetDetails()["object"]).App = i.GetSpec().GetApp()
		case p != nil && p.GetLink() == linkTo(i):
			all = append(all, proto.CloneOf(p))
		}
	}
	return all
}

package fact

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // hosts may lack the database

	"github.com/robfig/cron/v3"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// maxSchedule is the maximum length of a cron expression in bytes.
const maxSchedule = 256

// HasSchedule reports whether the instances of a spec run a guest at the times of a schedule. Then
// no guest runs in between.
func HasSchedule(s *pb.InstanceSpec) bool { return s.GetSchedule() != "" }

// ClockCorrection is how far a clock is set back if it was wrong before. Cron has the same limit.
const ClockCorrection = 3 * time.Hour

// ScheduleID returns the id of an instance's schedule, which stays the same in updates.
func ScheduleID(i *pb.Instance) string {
	return cmp.Or(i.GetScheduledRuns().GetScheduleId(), i.GetInstanceId())
}

// InheritedRuns returns what a new instance continues with from those that it replaces, or nil.
// With the same schedule, that includes the next time: a run may be overdue, and an interval must
// not begin again with each update. find returns nil for unknown ids.
func InheritedRuns(spec *pb.InstanceSpec, find func(id string) *pb.Instance) *pb.ScheduledRuns {
	if !HasSchedule(spec) || len(spec.GetReplaces()) == 0 {
		return nil
	}
	runs := &pb.ScheduledRuns{ScheduleId: spec.GetReplaces()[0]}
	for _, id := range spec.GetReplaces() {
		old := find(id)
		if old.GetScheduledRuns() != nil {
			runs.ScheduleId = ScheduleID(old)
		}
		next := nextRun(old)
		if old.GetSpec().GetSchedule() == spec.GetSchedule() && next.AsTime().After(runs.GetNextAt().AsTime()) {
			runs.NextAt = next
		}
	}
	return runs
}

// nextRun returns when the next run of an instance is due, or nil. Its first record doesn't say so,
// and a damaged journal may have kept only that one.
func nextRun(i *pb.Instance) *timestamppb.Timestamp {
	next := i.GetScheduledRuns().GetNextAt()
	if times, err := ParseSchedule(i.GetSpec().GetSchedule()); next == nil && err == nil && Live(i.GetStatus()) &&
		i.GetCreatedAt() != nil {
		return timestamppb.New(times.Next(i.GetCreatedAt().AsTime()))
	}
	return next
}

func validateSchedule(s *pb.InstanceSpec) error {
	byTime := s.GetRestartPolicy().GetPolicyType() == pb.PolicyType_POLICY_TYPE_ON_SCHEDULE
	switch {
	case !HasSchedule(s) && byTime:
		return errors.New("the restart policy on-schedule needs a schedule")
	case !HasSchedule(s):
		return nil
	case ServesHTTP(s):
		return errors.New("an instance can't have a schedule and serve HTTP requests: run two instances")
	case !byTime:
		return errors.New("instances with a schedule have no restart policy, because the schedule says when a guest runs")
	}
	_, err := ParseSchedule(s.GetSchedule())
	return err
}

// Schedule is a parsed cron expression.
type Schedule struct {
	// every has an interval, such as "@every 90s". The others have fixed times.
	every cron.ConstantDelaySchedule
	// times are in UTC. Next converts them to the zone.
	times *cron.SpecSchedule
	zone  *time.Location
	// follows is set if the minute or the hour begins with *. Such a schedule follows the clock
	// when it is set forward or back.
	follows bool
}

// ParseSchedule parses a cron expression with five fields, or one like @daily. CRON_TZ=ZONE in
// front of it sets the time zone; the default is UTC.
func ParseSchedule(text string) (Schedule, error) {
	if len(text) > maxSchedule {
		return Schedule{}, fmt.Errorf("schedule of %d bytes: want at most %d", len(text), maxSchedule)
	}
	s, err := parseSchedule(strings.Fields(text))
	if err == nil && s.Next(time.Now()).IsZero() {
		err = errors.New("no such day exists")
	}
	if err != nil {
		return Schedule{}, fmt.Errorf("schedule %q: %w: want minute, hour, day, month and weekday, such as \"30 4 * * MON-FRI\", "+
			"or @hourly, @daily, @weekly or @monthly", text, err)
	}
	return s, nil
}

func parseSchedule(fields []string) (s Schedule, err error) {
	s.zone = time.UTC
	if len(fields) > 0 {
		if name, ok := cutZone(fields[0]); ok {
			if s.zone, err = time.LoadLocation(name); err != nil || name == "" || name == "Local" {
				return s, fmt.Errorf("time zone %q is unknown: use a name such as Europe/Berlin", name)
			}
			fields = fields[1:]
		}
	}
	fields = slices.Clone(fields)
	switch {
	case len(fields) == 0:
		return s, errors.New("it is empty")
	case strings.HasPrefix(fields[0], "@"):
		fields[0] = strings.ToLower(fields[0])
	case len(fields) != 5:
		return s, fmt.Errorf("it has %d fields instead of 5", len(fields))
	default:
		if fields[4], err = weekdays(fields[4]); err != nil {
			return s, err
		}
	}
	parsed, err := cron.ParseStandard("TZ=UTC " + strings.Join(fields, " "))
	if err != nil {
		return s, err
	}
	switch parsed := parsed.(type) {
	case cron.ConstantDelaySchedule:
		s.every = parsed
	case *cron.SpecSchedule:
		s.times = parsed
		if len(fields) == 5 {
			parsed.Dom, parsed.Dow = markStar(parsed.Dom, fields[2]), markStar(parsed.Dow, fields[4])
		}
		s.follows = fields[0] == "@hourly" || strings.HasPrefix(fields[0], "*") || len(fields) > 1 && strings.HasPrefix(fields[1], "*")
	}
	return s, nil
}

// markStar makes the library combine the day and the weekday as cron does. If one of the fields
// begins with a star, as */2 does, a day must match both. Otherwise it must match one of them.
func markStar(days uint64, field string) uint64 {
	const star = 1 << 63
	if field[0] == '*' || field[0] == '?' {
		return days | star
	}
	return days &^ star
}

func cutZone(field string) (name string, ok bool) {
	if name, ok = strings.CutPrefix(field, "CRON_TZ="); !ok {
		name, ok = strings.CutPrefix(field, "TZ=")
	}
	return name, ok
}

// weekdays replaces 7 and a range that ends with Sunday, because the parser only knows Sunday as 0.
func weekdays(field string) (string, error) {
	parts := strings.Split(strings.ToLower(field), ",")
	for n, part := range parts {
		days, step, _ := strings.Cut(part, "/")
		first, last, ranged := strings.Cut(days, "-")
		if !ranged && first == "7" {
			parts[n] = "0" + strings.TrimPrefix(part, "7")
			continue
		}
		if last != "7" && last != "sun" {
			continue
		}
		from, known := slices.Index([]string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}, first), true
		if from < 0 {
			digit, err := strconv.Atoi(first)
			from, known = digit, err == nil && digit >= 0 && digit <= 7
		}
		by := 1
		if step != "" {
			var err error
			if by, err = strconv.Atoi(step); err != nil || by < 1 {
				known = false
			}
		}
		if !known {
			return "", fmt.Errorf("weekday %q is invalid", part)
		}
		to := 7
		if last == "sun" && from == 0 {
			to = 0
		}
		var all []string
		for day := from; day <= to; day += by {
			all = append(all, strconv.Itoa(day%7))
		}
		parts[n] = strings.Join(all, ",")
	}
	return strings.Join(parts, ","), nil
}

// Next returns the first time of the schedule after the given one, or the zero time if there is
// none.
//
// When the clock is set forward, runs that were due in the missing hour are due right afterwards.
// When it is set back, runs in the repeated hour are due once. Schedules with * for the minute or
// the hour follow the clock instead.
func (s Schedule) Next(after time.Time) time.Time {
	if s.times == nil {
		return s.every.Next(after).UTC()
	}
	if s.follows {
		return s.nextFollowing(after.In(s.zone))
	}
	clock := onClock(after.In(s.zone))
	for {
		if clock = s.nextOnClock(clock); clock.IsZero() {
			return time.Time{}
		}
		if next := firstAt(clock, s.zone); next.After(after) {
			return next.UTC()
		}
	}
}

// nextFollowing returns when the clocks of the zone next show a time of the schedule. It looks at
// each period between two changes of the clocks separately, because the library loses days whose
// midnight is skipped.
func (s Schedule) nextFollowing(from time.Time) time.Time {
	for clock := onClock(from); ; clock = onClock(from).Add(-time.Second) {
		if clock = s.nextOnClock(clock); clock.IsZero() {
			return clock
		}
		_, offset := from.Zone()
		_, end := from.ZoneBounds()
		if !end.IsZero() && !end.After(from) { // package time says so on the last day of some leap years
			end = from.Add(24 * time.Hour)
		}
		if next := clock.Add(-time.Duration(offset) * time.Second); end.IsZero() || next.Before(end) {
			return next
		}
		from = end
	}
}

// nextOnClock returns the next time of the schedule on a clock that never changes. The library
// looks five years ahead, but February 29 can take 40 years to fall on a certain weekday.
func (s Schedule) nextOnClock(after time.Time) time.Time {
	for years := 0; years <= 40; years += 5 {
		if next := s.times.Next(after.AddDate(years, 0, 0)); !next.IsZero() {
			return next
		}
	}
	return time.Time{}
}

// onClock returns what a clock shows at a time, as if it showed UTC.
func onClock(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// firstAt returns when the clocks of a zone first show a time, or skip it.
func firstAt(clock time.Time, zone *time.Location) time.Time {
	// No clock is more than 26 hours off UTC, and none changes twice in so short a time.
	before := clock.Add(-26 * time.Hour).In(zone)
	_, offset := before.Zone()
	t := clock.Add(-time.Duration(offset) * time.Second)
	_, change := before.ZoneBounds()
	if change.IsZero() || t.Before(change) {
		return t
	}
	_, offset = change.Zone()
	if t = clock.Add(-time.Duration(offset) * time.Second); t.Before(change) {
		return change
	}
	return t
}

// WorkWithin is how long a planned stop waits for a task or a scheduled run that has no time limit
// of its own. Some of them never end.
const WorkWithin = 5 * time.Minute

// RunWithin returns how long a drain, an update or a shutdown waits for a scheduled run.
func RunWithin(s *pb.InstanceSpec) time.Duration {
	if limit := s.GetRunTimeout().AsDuration(); limit > 0 {
		return limit
	}
	return WorkWithin
}

// InRun reports whether a record says that a scheduled run is in progress.
func InRun(i *pb.Instance) bool {
	return i.GetScheduledRuns().GetLastResult() == pb.RunResult_RUN_RESULT_RUNNING
}

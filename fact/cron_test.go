package fact

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// cronField returns the numbers that a field without names stands for.
func cronField(field string, least, most int) (all []int) {
	for part := range strings.SplitSeq(field, ",") {
		span, step, _ := strings.Cut(part, "/")
		first, last, ranged := strings.Cut(span, "-")
		from, _ := strconv.Atoi(first)
		to, by := from, 1
		if span == "*" {
			from, to = least, most
		} else if ranged {
			to, _ = strconv.Atoi(last)
		}
		if step != "" {
			by, _ = strconv.Atoi(step)
		}
		for n := from; n <= to; n += by {
			all = append(all, n)
		}
	}
	return all
}

// daemonRuns returns when a cron daemon runs a job. The daemon wakes every quarter of an hour and
// looks at the clock. For a job with fixed times, it also handles the times that the clock has
// skipped, and no time twice.
func daemonRuns(expression string, zone *time.Location, from, to time.Time) (runs []time.Time) {
	const tick = 15 * time.Minute
	f := strings.Fields(expression)
	minutes, hours, days := cronField(f[0], 0, 59), cronField(f[1], 0, 23), cronField(f[2], 1, 31)
	months, weekdays := cronField(f[3], 1, 12), cronField(f[4], 0, 7)
	matches := func(t time.Time) bool {
		if !slices.Contains(minutes, t.Minute()) || !slices.Contains(hours, t.Hour()) || !slices.Contains(months, int(t.Month())) {
			return false
		}
		day := slices.Contains(days, t.Day())
		weekday := slices.ContainsFunc(weekdays, func(n int) bool { return n%7 == int(t.Weekday()) })
		if f[2][0] == '*' || f[4][0] == '*' {
			return day && weekday
		}
		return day || weekday
	}
	shown := func(t time.Time) time.Time {
		t = t.In(zone)
		return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), 0, 0, time.UTC)
	}
	handled := shown(from)
	for now := from.Add(tick); now.Before(to); now = now.Add(tick) {
		clock, due := shown(now), false
		if f[0][0] == '*' || f[1][0] == '*' {
			handled = clock.Add(-tick)
		}
		for handled.Before(clock) {
			handled = handled.Add(tick)
			due = due || matches(handled)
		}
		if due {
			runs = append(runs, now)
		}
	}
	return runs
}

// Cairo, Santiago and Havana change their clocks at midnight. Lord Howe changes them by half an
// hour.
//
//test:later
func TestSchedulesRunWhenACronDaemonWould(t *testing.T) {
	from, to := time.Date(2039, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(2041, 2, 1, 0, 0, 0, 0, time.UTC)
	for _, name := range []string{"Europe/Berlin", "Africa/Cairo", "America/Santiago", "America/Havana", "Australia/Lord_Howe"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, expression := range []string{
			"0 0 * * *", "30 0,2,23 * * *", "0 0 1-7 * */7", "15 4 */2 * 1", "0 12 1,15 * 5", "*/30 * * * 0", "0 */6 * * 5-7",
			"*/15 0-2 1-7,24-31 * *", "0 * 1 1,7 *",
		} {
			s, err := ParseSchedule("CRON_TZ=" + name + " " + expression)
			if err != nil {
				t.Fatal(err)
			}
			after := from
			for _, want := range daemonRuns(expression, zone, from, to) {
				if after = s.Next(after); !after.Equal(want) {
					t.Errorf("%s in %s: got %s, want %s", expression, name, after.In(zone), want.In(zone))
					break
				}
			}
			if after.Equal(from) {
				t.Errorf("%s never runs", expression)
			}
		}
	}
}

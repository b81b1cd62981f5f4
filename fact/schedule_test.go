package fact

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const shown = "2006-01-02 15:04:05 MST"

func TestSchedules(t *testing.T) {
	for _, c := range []struct {
		schedule, after string
		want            []string
	}{
		{"*/5 * * * *", "2026-03-01 10:02:00 UTC", []string{"2026-03-01 10:05:00 UTC", "2026-03-01 10:10:00 UTC"}},
		{"  30   4 *  * * ", "2026-03-01 04:30:00 UTC", []string{"2026-03-02 04:30:00 UTC"}},
		{"0 9 * * mon-Fri", "2026-03-06 09:00:00 UTC", []string{"2026-03-09 09:00:00 UTC"}},
		{"0 0 1 jan,JUL *", "2026-03-06 09:00:00 UTC", []string{"2026-07-01 00:00:00 UTC", "2027-01-01 00:00:00 UTC"}},
		{"@Daily", "2026-03-06 09:00:00 UTC", []string{"2026-03-07 00:00:00 UTC"}},
		{"@every 90s", "2026-03-06 09:00:00 UTC", []string{"2026-03-06 09:01:30 UTC", "2026-03-06 09:03:00 UTC"}},
		{"0 0 29 2 *", "2026-03-06 09:00:00 UTC", []string{"2028-02-29 00:00:00 UTC"}},
		// A star in a day field means "and", also with a step.
		{"0 0 1-7 * */7", "2026-03-06 09:00:00 UTC", []string{"2026-04-05 00:00:00 UTC", "2026-05-03 00:00:00 UTC"}},
		{"0 0 29 2 */7", "2026-03-06 09:00:00 UTC", []string{"2032-02-29 00:00:00 UTC", "2060-02-29 00:00:00 UTC"}},
		{"0 0 * * SUN-SUN", "2026-03-06 09:00:00 UTC", []string{"2026-03-08 00:00:00 UTC", "2026-03-15 00:00:00 UTC"}},
		// Sunday is also 7.
		{"0 0 * * 7", "2026-03-06 09:00:00 UTC", []string{"2026-03-08 00:00:00 UTC", "2026-03-15 00:00:00 UTC"}},
		{"0 0 * * fri-sun/2", "2026-03-06 09:00:00 UTC", []string{"2026-03-08 00:00:00 UTC", "2026-03-13 00:00:00 UTC"}},
		{"0 0 * * 3,6-7", "2026-03-06 09:00:00 UTC",
			[]string{"2026-03-07 00:00:00 UTC", "2026-03-08 00:00:00 UTC", "2026-03-11 00:00:00 UTC"}},
		// In Berlin, 2:00 became 3:00 on 29 March 2026. The run at 2:30 follows at once.
		{"CRON_TZ=Europe/Berlin 30 2 * * *", "2026-03-28 12:00:00 CET",
			[]string{"2026-03-29 03:00:00 CEST", "2026-03-30 02:30:00 CEST"}},
		{"CRON_TZ=Europe/Berlin 30 * * * *", "2026-03-29 01:30:00 CET", []string{"2026-03-29 03:30:00 CEST"}},
		// 3:00 became 2:00 on 25 October. The run at 2:30 takes place once, and hourly runs go on.
		{"CRON_TZ=Europe/Berlin  30 2 * * *", "2026-10-25 00:00:00 CEST",
			[]string{"2026-10-25 02:30:00 CEST", "2026-10-26 02:30:00 CET"}},
		{"TZ=Europe/Berlin 30 2 * * *", "2026-10-25 02:10:00 CET", []string{"2026-10-26 02:30:00 CET"}},
		{"CRON_TZ=Europe/Berlin @hourly", "2026-10-25 01:00:00 CEST",
			[]string{"2026-10-25 02:00:00 CEST", "2026-10-25 02:00:00 CET", "2026-10-25 03:00:00 CET"}},
		// In São Paulo, there was no midnight on 4 November 2018.
		{"CRON_TZ=America/Sao_Paulo @daily", "2018-11-03 12:00:00 -03", []string{"2018-11-04 01:00:00 -02", "2018-11-05 00:00:00 -02"}},
	} {
		s, err := ParseSchedule(c.schedule)
		if err != nil {
			t.Errorf("%s: %v", c.schedule, err)
			continue
		}
		zone := s.zone
		after, err := time.ParseInLocation(shown, c.after, zone)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range c.want {
			if after = s.Next(after); after.In(zone).Format(shown) != want {
				t.Errorf("%s: got %s, want %s", c.schedule, after.In(zone).Format(shown), want)
				break
			}
		}
	}
}

func TestInvalidSchedulesSayWhy(t *testing.T) {
	for schedule, want := range map[string]string{
		" ":                             "it is empty",
		"*/5 * * *":                     "it has 4 fields instead of 5",
		"0 */5 * * * *":                 "it has 6 fields instead of 5",
		"61 * * * *":                    "above maximum (59)",
		"0 0 30 2 *":                    "no such day exists",
		"0 0 * * 5-8":                   "above maximum (6)",
		"0 0 * * foo-7":                 `weekday "foo-7" is invalid`,
		"@fortnightly":                  "@fortnightly",
		"CRON_TZ=Berlin @daily":         `time zone "Berlin" is unknown`,
		"CRON_TZ= @daily":               `time zone "" is unknown`,
		"CRON_TZ=Europe/Berlin":         "it is empty",
		strings.Repeat("1,", 200) + "1": "want at most 256",
	} {
		_, err := ParseSchedule(schedule)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", schedule, err, want)
		}
		if err != nil && len(schedule) < maxSchedule && !strings.Contains(err.Error(), `such as "30 4 * * MON-FRI"`) {
			t.Errorf("%q has no example: %v", schedule, err)
		}
	}
}

// Whatever the clocks do, the next time is later, and no earlier time was left out.
func TestNextTimesAreOrdered(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		zone := rapid.SampledFrom([]string{"UTC", "Europe/Berlin", "America/Sao_Paulo", "Australia/Lord_Howe"}).Draw(t, "zone")
		times := rapid.SampledFrom([]string{
			"30 2 * * *", "*/7 * * * *", "15 1,2,3 * * *", "0 0 * * 0", "@hourly", "@every 1h",
		}).Draw(t, "times")
		s, err := ParseSchedule("CRON_TZ=" + zone + " " + times)
		if err != nil {
			t.Fatal(err)
		}
		first := time.Unix(rapid.Int64Range(1_500_000_000, 1_900_000_000).Draw(t, "first"), 0)
		next := s.Next(first)
		if !next.After(first) {
			t.Fatalf("after %s comes %s", first, next)
		}
		if strings.HasPrefix(times, "@every") {
			return
		}
		between := first.Add(time.Duration(rapid.Int64Range(0, int64(next.Sub(first))-1).Draw(t, "between")))
		if again := s.Next(between); !again.Equal(next) {
			t.Fatalf("after %s comes %s, but after %s comes %s", first, next, between, again)
		}
	})
}

func FuzzSchedule(f *testing.F) {
	f.Add("CRON_TZ=Europe/Berlin */5 2-3 * jan mon-sun/2")
	f.Add("@every 1s")
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := ParseSchedule(text); err == nil && !s.Next(time.Unix(1_800_000_000, 0)).After(time.Unix(1_800_000_000, 0)) {
			t.Errorf("%q has no next time", text)
		}
	})
}

// In seed 200280, an update replaced such a record, and the runs of an outage were lost silently.
func TestUpdateInheritsTheOverdueRunOfARecordWithoutRuns(t *testing.T) {
	spec := &pb.InstanceSpec{Schedule: "@every 3s", Replaces: []string{"old"}}
	old := &pb.Instance{
		Spec: spec, Status: pb.InstanceStatus_INSTANCE_STATUS_RESTARTING, CreatedAt: timestamppb.New(time.Unix(60, 0)),
	}
	if runs := InheritedRuns(spec, func(string) *pb.Instance { return old }); runs.GetNextAt().GetSeconds() != 63 {
		t.Errorf("it inherits %v", runs)
	}
}

package chaos

import (
	"slices"
	"testing"
	"time"
)

func problems(found []Violation) (all []string) {
	for _, v := range found {
		all = append(all, v.Problem)
	}
	return all
}

func TestLostAndRepeatedRunsAreFound(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(1e9+second, 0) }
	ran := func(due, began int64) ScheduledRun { return ScheduledRun{Due: at(due), At: at(began), Executed: true} }
	type runs = []ScheduledRun
	twice, gap := runs{ran(10, 10), ran(10, 11)}, runs{ran(10, 10), ran(30, 30)}
	drain := []Event{{What: Drain, Time: at(9)}}
	for name, c := range map[string]struct {
		job     Job
		history []Event
		want    []string
	}{
		"made up for":           {job: Job{Runs: runs{ran(10, 25), ran(30, 30)}}},
		"lost":                  {job: Job{Runs: gap}, want: []string{NeverRan}},
		"counted as failed":     {job: Job{Runs: gap, Reported: 1}},
		"only reported":         {job: Job{Runs: runs{{Due: at(10), At: at(30)}}}, want: []string{Stalled}},
		"twice without reason":  {job: Job{Runs: twice}, want: []string{RanTwice}},
		"twice in a drain":      {job: Job{Runs: twice}, history: drain},
		"twice despite the ban": {job: Job{Runs: twice, Once: true}, history: drain, want: []string{RanTwice}},
	} {
		c.job.Every, c.job.Began = 10*time.Second, at(0)
		if found := append(c.job.Repeats(1, c.history), c.job.Gaps(1, at(5), at(35))...); !slices.Equal(problems(found), c.want) {
			t.Errorf("%s: found %v, want %q", name, found, c.want)
		}
	}
}

func TestUnfinishedUpdatesAreFound(t *testing.T) {
	for versions, want := range map[string][]string{"22": nil, "12": {TwoVersions}, "2": {WrongSize}, "222": {WrongSize}} {
		var all []Row
		for n, v := range versions {
			all = append(all, Row{Instance: "abc"[n:], Node: "n1", Status: "running", Group: "web", Version: string(v)})
		}
		found := Check([]Event{
			{What: Grouped, Instance: "web", Size: 2}, {What: Looked, Seen: map[string]Seen{"n1": {Lists: all, Runs: all}}},
		})
		if !slices.Equal(problems(found), want) {
			t.Errorf("with the versions %s: found %v, want %q", versions, found, want)
		}
	}
}

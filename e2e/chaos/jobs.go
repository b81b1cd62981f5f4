package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// jobEvery is the interval of schedules.
const jobEvery = 2 * time.Second

// timesheet collects the runs that scheduled guests report.
type timesheet struct {
	mu   sync.Mutex
	runs map[string]map[string]ScheduledRun // by job and nonce
}

func (s *timesheet) note(report url.Values) error {
	due, err := time.Parse(time.RFC3339, report.Get("due"))
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	job := report.Get("job")
	if s.runs[job] == nil {
		s.runs[job] = map[string]ScheduledRun{}
	}
	s.runs[job][report.Get("nonce")] = ScheduledRun{Due: due, At: time.Now(), Version: report.Get("version"), Executed: true}
	return nil
}

func (s *timesheet) of(job string) []ScheduledRun {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.runs[job]))
}

// startJobs starts a schedule that may run twice, and one that must not. Each round has its own:
// after a clock was an hour ahead, a schedule waits for an hour.
func (r *run) startJobs(ctx context.Context, round int) ([]Job, error) {
	jobs := []Job{{Name: fmt.Sprint("job", round)}, {Name: fmt.Sprint("once", round), Once: true}}
	for n, j := range jobs {
		words := []string{"run", "--name", j.Name, "--instance-id", uuid.NewString(), "--schedule", "@every " + jobEvery.String(),
			"--memory", fmt.Sprintf("%dMiB", guestMemory>>20), "--env", "VERSION=0",
			"--capability", "http=http:request,http:domain:" + r.traffic.recorder}
		if !j.Once {
			words = append(words, "--on-partition", "keep")
		}
		if err := r.insist(ctx, append(words, r.Job, "--", r.traffic.recorder, j.Name)...); err != nil {
			return nil, fmt.Errorf("start %s: %w", j.Name, err)
		}
		jobs[n].Every, jobs[n].Began = jobEvery, time.Now()
		r.field.history.Add(Event{What: Grouped, Instance: j.Name, Size: 1})
	}
	return jobs, nil
}

// insist repeats a command until it succeeds.
func (r *run) insist(ctx context.Context, words ...string) error {
	return poll(ctx, r.FormsWithin, func() error {
		_, err := r.load.ask(r.field.nodes[0], nil, slices.Clone(words)...)
		return err
	})
}

// endJob stops a schedule, and returns its violations.
func (r *run) endJob(ctx context.Context, round Round, formed time.Time, j Job) (found []Violation, err error) {
	has := func(k Kind) bool { return slices.ContainsFunc(round.Faults, func(f Fault) bool { return f.Kind == k }) }
	err = poll(ctx, r.SettlesWithin, func() (err error) {
		j.Runs = r.traffic.sheet.of(j.Name)
		if j.Reported, err = r.field.reported(ctx, j.Name); err != nil || has(ClockStep) {
			return err
		}
		if has(Rotate) || has(Rollback) { // the count of an interrupted run may be gone with a node's data
			j.Reported++
		}
		if found = j.Gaps(round.Number, formed, time.Now()); len(found) > 0 {
			return violations(found)
		}
		return nil
	})
	if err != nil && len(found) == 0 {
		return nil, fmt.Errorf("count the runs of %s: %w", j.Name, err)
	}
	if j.Once || !has(ClockStep) {
		found = append(found, j.Repeats(round.Number, r.field.history.Events())...)
	}
	r.field.history.Add(Event{What: Ran, Instance: j.Name, Runs: j.Runs})
	r.field.history.Add(Event{What: Grouped, Instance: j.Name})
	return found, r.insist(ctx, "stop", j.Name)
}

// reported returns how many runs of a job have failed, were skipped, or were cut short by a stop.
func (f *field) reported(ctx context.Context, job string) (runs int, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	stream, err := f.links[f.nodes[0]].control.ListInstances(ctx, &pb.ListInstancesRequest{Name: job, All: true})
	for err == nil {
		var page *pb.ListInstancesResponse
		page, err = stream.Recv()
		for _, i := range page.GetInstances() {
			its := i.GetScheduledRuns()
			runs += int(its.GetFailed() + its.GetSkipped())
			if i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STOPPED && its.GetLastResult() == pb.RunResult_RUN_RESULT_RUNNING {
				runs++
			}
		}
	}
	if errors.Is(err, io.EOF) {
		return runs, nil
	}
	return 0, err
}

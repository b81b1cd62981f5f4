package logs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/internal/moment"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// runRef stands for one run of a schedule.
type runRef struct {
	back int       // 1 for the last one, or 0
	due  time.Time // if back is 0
}

func parseRunRef(text string, now time.Time) (runRef, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	if back := map[string]int{"last": 1, "latest": 1, "previous": 2}[text]; back > 0 {
		return runRef{back: back}, nil
	}
	if back, err := strconv.Atoi(strings.TrimPrefix(text, "-")); err == nil && back > 0 && back < 1e9 {
		return runRef{back: back}, nil
	}
	due, err := moment.Parse(text, now)
	if _, duration := moment.ParseAgo(text); err != nil || duration {
		return runRef{}, errors.New("must be last, a number from 1 for the last run, or a time such as 04:30 or 2006-01-02 04:30")
	}
	return runRef{due: due}, nil
}

// choose returns when the run was due, given those times of all runs in ascending order. A time
// without seconds stands for the first run of its minute.
func (r runRef) choose(dues []time.Time) (due time.Time, ok bool) {
	n := len(dues) - r.back
	if r.back == 0 {
		n = slices.IndexFunc(dues, func(t time.Time) bool { return t.Equal(r.due) || t.Truncate(time.Minute).Equal(r.due) })
	}
	if n < 0 {
		return due, false
	}
	return dues[n], true
}

// printRun prints the output of one scheduled run. It may be a run of an instance that an update
// has replaced since.
func printRun(ctx context.Context, c *client.Client, ref string, want excerpt) error {
	run, err := parseRunRef(c.String("run"), time.Now())
	switch {
	case err != nil:
		return usage.Errorf(c.Context, "--run %q: %s", c.String("run"), err)
	case c.Bool("follow"):
		return usage.Errorf(c.Context, "--run can't be used with --follow, which shows all runs from now on")
	}
	found, name, err := outputsOf(ctx, c, ref)
	if err != nil {
		return err
	}
	found = slices.DeleteFunc(found, func(i *pb.Instance) bool { return i.GetSpec().GetSchedule() == "" })
	if len(found) == 0 {
		return rpc.Errorf(rpc.InvalidRequest, "%s has no schedule; leave out --run to see its output", ref)
	}
	var outputs [][]logLine
	for _, i := range newestInstances(c, found) {
		lines, err := keptLines(ctx, c, i, excerpt{})
		if err != nil && live(i) {
			return err
		}
		if err != nil {
			c.IO.Note("the runs of instance %s are missing: %s", i.GetInstanceId(), err)
		}
		outputs = append(outputs, lines)
	}
	all := withStored(outputs, storedFor(ctx, c, found, excerpt{name: name, since: time.Unix(0, 0)}))
	all = slices.DeleteFunc(all, func(l logLine) bool { return l.entry.GetRunDueAt() == nil })
	lines, err := linesOfRun(run, found, all)
	if err != nil {
		return rpc.Errorf(rpc.InstanceNotFound, "%s: %w", ref, err)
	}
	if first := lines[0].entry; first.GetStream() != "wasmatrix" {
		c.IO.Note("the beginning of this run's output is no longer kept")
	}
	found = slices.DeleteFunc(found, func(i *pb.Instance) bool {
		return !slices.ContainsFunc(lines, func(l logLine) bool { return l.instance == i })
	})
	lines = slices.DeleteFunc(lines, func(l logLine) bool { return !want.has(l.entry) })
	if want.tail > 0 {
		lines = lines[max(0, len(lines)-int(want.tail)):]
	}
	return printLines(c, found, lines, "")
}

// linesOfRun returns at least one line, or an error that says which runs there are.
func linesOfRun(run runRef, found []*pb.Instance, lines []logLine) ([]logLine, error) {
	var dues []time.Time
	for _, l := range lines {
		dues = append(dues, l.entry.GetRunDueAt().AsTime())
	}
	for _, i := range found { // an older run must not pass for the last one
		if last := i.GetScheduledRuns().GetLastDueAt(); last != nil {
			dues = append(dues, last.AsTime())
		}
	}
	slices.SortFunc(dues, time.Time.Compare)
	if dues = slices.CompactFunc(dues, time.Time.Equal); len(dues) == 0 {
		return nil, errors.New("it has not run yet; `wasmatrix ps` shows when it will")
	}
	text := func(t time.Time) string { return t.Local().Format(time.RFC3339) }
	due, ok := run.choose(dues)
	if !ok {
		return nil, fmt.Errorf("no such run is kept; the oldest is --run %d, which was due at %s", len(dues), text(dues[0]))
	}
	lines = slices.DeleteFunc(lines, func(l logLine) bool { return !l.entry.GetRunDueAt().AsTime().Equal(due) })
	if len(lines) == 0 {
		return nil, fmt.Errorf("the output of the run of %s is gone: its node is down, or doesn't keep it", text(due))
	}
	return lines, nil
}

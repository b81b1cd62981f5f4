package cli

import (
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func scheduleFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "schedule", EnvVars: env("schedule"),
		Usage: "run a guest at the times of this cron `EXPRESSION`, such as \"30 4 * * *\" or @daily, once in the cluster; " +
			"in UTC, unless CRON_TZ=ZONE is in front of it",
	}
}

// readSchedule copies --schedule into a spec.
func readSchedule(c *cli.Context, spec *pb.InstanceSpec) error {
	spec.Schedule = c.String("schedule")
	if spec.GetSchedule() == "" {
		return nil
	}
	for _, flag := range []string{"http", "restart", "max-retries", "backoff"} {
		if c.IsSet(flag) {
			return usagef(c, "--%s can't be used with --schedule, which says when a guest runs", flag)
		}
	}
	if c.IsSet("count") && c.Int("count") > 1 {
		return usagef(c, "--count %d can't be used with --schedule, which runs one guest at a time", c.Int("count"))
	}
	spec.RestartPolicy = &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ON_SCHEDULE}
	return nil
}

// nextRun returns how long it is until the next scheduled run.
func nextRun(i api.Instance, now time.Time) string {
	if i.ScheduledRuns.NextAt == nil || i.Status == "stopped" {
		return ""
	}
	return "in " + lasted(i.ScheduledRuns.NextAt.Sub(now))
}

// nextRunAt returns when the next scheduled run is due.
func nextRunAt(i api.Instance) string {
	if i.Status == "stopped" {
		return ""
	}
	return moment(i.ScheduledRuns.NextAt)
}

// lastResult returns what became of the last scheduled run.
func lastResult(i api.Instance) string {
	r := i.ScheduledRuns
	if r.LastStartedAt == nil || r.LastFinishedAt == nil {
		return r.LastResult
	}
	return fmt.Sprintf("%s after %s", r.LastResult, r.LastFinishedAt.Sub(*r.LastStartedAt).Round(time.Millisecond))
}

// runWords counts the scheduled runs.
func runWords(i api.Instance) string {
	r := i.ScheduledRuns
	if i.Schedule == "" {
		return ""
	}
	return fmt.Sprintf("%d succeeded, %d failed, %d skipped", r.Succeeded, r.Failed, r.Skipped)
}

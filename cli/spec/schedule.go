package spec

import (
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func scheduleFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "schedule", EnvVars: flags.Env("schedule"),
		Usage: "run a guest at the times of this cron `EXPRESSION`, such as \"30 4 * * *\" or @daily, once per cluster; " +
			"times are in UTC, unless the expression starts with CRON_TZ=ZONE",
	}
}

// readSchedule copies --schedule into a spec.
func readSchedule(c *cli.Context, spec *pb.InstanceSpec) error {
	spec.Schedule = c.String("schedule")
	keeps := c.IsSet("on-partition") && spec.GetOnPartition() == pb.OnPartition_ON_PARTITION_KEEP
	spec.KeepsSchedule = keeps && (spec.GetSchedule() != "" || c.Command.Name == "update")
	if spec.GetSchedule() == "" {
		return nil
	}
	for _, flag := range []string{"http", "restart", "max-retries", "backoff"} {
		if c.IsSet(flag) {
			return usage.Errorf(c, "--%s can't be used with --schedule, which says when a guest runs", flag)
		}
	}
	if c.IsSet("count") && c.Int("count") > 1 {
		return usage.Errorf(c, "--count %d can't be used with --schedule, which runs one guest at a time", c.Int("count"))
	}
	if _, text, ok := strings.Cut(strings.ToLower(spec.GetSchedule()), "@every"); ok {
		if d, err := time.ParseDuration(strings.TrimSpace(text)); err == nil && d <= 0 {
			return usage.Errorf(c, "--schedule %q: the interval must be at least 1s, such as \"@every 90s\"", spec.GetSchedule())
		} else if err == nil && d%time.Second != 0 {
			warn(c, "--schedule %q counts whole seconds, so it runs every %s", spec.GetSchedule(),
				max(d.Truncate(time.Second), time.Second))
		}
	}
	spec.RestartPolicy = &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ON_SCHEDULE}
	return nil
}

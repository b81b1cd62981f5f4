package spec

import (
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// workerFlags returns the flags of instances that run a guest for each job or message.
func workerFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{
			Name: "queue", EnvVars: flags.Env("queue"),
			Usage: "run a fresh guest for each job of this `QUEUE`, with the job on standard input; " +
				"exit code 0 finishes the job. --run-timeout is 5m by default, and --backoff sets the delay between attempts, " +
				"which grows up to an hour",
		},
		&cli.StringFlag{
			Name: "on-message", EnvVars: flags.Env("on-message"),
			Usage: "run a fresh guest for each message to this `SUBJECT`, with the message on standard input; nothing is retried",
		},
		&cli.GenericFlag{
			Name: "concurrency", Value: flags.Whole(fact.DefaultConcurrency), EnvVars: flags.Env("concurrency"),
			Usage: "run up to `N` jobs of --queue at once in the whole cluster, or N guests of --on-message in each instance",
		},
		&cli.GenericFlag{
			Name: "attempts", Value: flags.Whole(fact.DefaultAttempts), EnvVars: flags.Env("attempts"),
			Usage: "mark a job of --queue as dead after `N` failed attempts",
		},
	}
}

// readWorker copies the values of these flags into a spec.
func readWorker(c *cli.Context, spec *pb.InstanceSpec) error {
	spec.Queue, spec.OnMessage = c.String("queue"), c.String("on-message")
	for _, number := range []struct {
		flag string
		most int
		to   *uint32
	}{{"concurrency", fact.MaxConcurrency, &spec.Concurrency}, {"attempts", fact.MaxAttempts, &spec.Attempts}} {
		switch n := c.Int(number.flag); {
		case !c.IsSet(number.flag):
		case n < 1 || n > number.most:
			return usage.Errorf(c, "--%s %d: must be between 1 and %d", number.flag, n, number.most)
		default:
			*number.to = uint32(n)
		}
	}
	if !fact.IsWorker(spec) {
		return nil
	}
	if _, err := capability.WorkGrant(spec); err != nil {
		return usage.Errorf(c, "%s", err)
	}
	if c.IsSet("restart") || c.IsSet("max-retries") {
		return usage.Errorf(c, "each job or message gets a fresh guest, so --restart and --max-retries don't apply; "+
			"--attempts says how often a job is tried")
	}
	spec.RestartPolicy = &pb.RestartPolicy{
		PolicyType: pb.PolicyType_POLICY_TYPE_ON_DEMAND, Backoff: spec.GetRestartPolicy().GetBackoff(),
	}
	return nil
}

// WorkerFields returns the further paths of a spec that an update changes with a flag.
func WorkerFields(flag string, spec *pb.InstanceSpec) []string {
	switch {
	case flag != "queue" && flag != "on-message":
		return nil
	case fact.IsWorker(spec):
		return []string{"restart_policy.policy_type"}
	}
	return []string{"restart_policy.policy_type", "concurrency", "attempts"}
}

package fact

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Defaults and limits of workers.
const (
	DefaultConcurrency = 10
	MaxConcurrency     = 1000
	DefaultAttempts    = 10
	MaxAttempts        = 1000
	// DefaultJobTime is how long a guest may take for a job or a message.
	DefaultJobTime = 5 * time.Minute
)

// IsWorker reports whether the instances of a spec run a guest for each job or message. Then no
// guest runs while there are none.
func IsWorker(s *pb.InstanceSpec) bool { return s.GetQueue() != "" || s.GetOnMessage() != "" }

// JobsWithin returns how long the running jobs of an instance may hold up a deploy, an update or a
// drain. It is 0 unless the instance is a worker.
func JobsWithin(s *pb.InstanceSpec) time.Duration {
	if !IsWorker(s) {
		return 0
	}
	return cmp.Or(s.GetRunTimeout().AsDuration(), DefaultJobTime)
}

// withWorkerDefaults needs a spec with a restart policy.
func withWorkerDefaults(s *pb.InstanceSpec) {
	s.RestartPolicy.PolicyType = cmp.Or(s.GetRestartPolicy().GetPolicyType(), pb.PolicyType_POLICY_TYPE_ON_DEMAND)
	s.Concurrency = cmp.Or(s.GetConcurrency(), DefaultConcurrency)
	if s.GetQueue() != "" {
		s.Attempts = cmp.Or(s.GetAttempts(), DefaultAttempts)
	}
	if s.RunTimeout == nil {
		s.RunTimeout = durationpb.New(DefaultJobTime)
	}
}

// validateWorker doesn't check the names of the queue and the subject, which package capability
// knows.
func validateWorker(s *pb.InstanceSpec) error {
	onDemand := s.GetRestartPolicy().GetPolicyType() == pb.PolicyType_POLICY_TYPE_ON_DEMAND
	switch {
	case s.GetQueue() == "" && s.GetAttempts() > 0:
		return errors.New("--attempts needs --queue: only jobs are retried")
	case !IsWorker(s) && s.GetConcurrency() > 0:
		return errors.New("--concurrency needs --queue or --on-message; for more instances, use --count")
	case !IsWorker(s) && onDemand:
		return errors.New("the restart policy on-demand needs --queue or --on-message")
	case !IsWorker(s):
		return nil
	case s.GetReleaseStep():
		return errors.New("a release step runs once to its end, so it has no --queue or --on-message")
	case s.GetQueue() != "" && s.GetOnMessage() != "", len(s.GetHttp()) > 0, HasSchedule(s):
		return errors.New("an instance has only one of --queue, --on-message, --http and --schedule: run two instances")
	case !onDemand || s.GetRestartPolicy().GetMaxRetries() > 0:
		return errors.New("each job or message gets a fresh guest, so --restart and --max-retries don't apply; " +
			"--attempts says how often a job is tried")
	case s.GetConcurrency() < 1 || s.GetConcurrency() > MaxConcurrency:
		return fmt.Errorf("--concurrency %d: want from 1 to %d", s.GetConcurrency(), MaxConcurrency)
	case s.GetQueue() != "" && (s.GetAttempts() < 1 || s.GetAttempts() > MaxAttempts):
		return fmt.Errorf("--attempts %d: want from 1 to %d", s.GetAttempts(), MaxAttempts)
	}
	return nil
}

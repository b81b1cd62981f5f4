package agent

import (
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// defaultBackoff is the first delay of a policy that sets none.
	defaultBackoff = time.Second
	// minBackoff keeps a crash loop with a backoff of zero from becoming a busy loop.
	minBackoff = 100 * time.Millisecond
	// maxBackoff is the maximum delay between restarts.
	maxBackoff = time.Minute
	// healthyAfter is how long an instance must run before its earlier failures are forgotten.
	healthyAfter = time.Minute
	// jitterShare is the part of a delay that jitter may remove, so that instances that crashed
	// together don't restart together.
	jitterShare = 0.2
)

// policy decides what happens when an instance ends. It is pure: the same input always gives the
// same verdict.
type policy struct {
	kind       pb.PolicyType
	maxRetries uint32 // consecutive restarts; 0 means no limit
	backoff    time.Duration
}

func policyOf(p *pb.RestartPolicy) policy {
	backoff := defaultBackoff
	if p.GetBackoff() != nil {
		backoff = p.GetBackoff().AsDuration()
	}
	return policy{
		kind:       p.GetPolicyType(),
		maxRetries: p.GetMaxRetries(),
		backoff:    min(max(backoff, minBackoff), maxBackoff),
	}
}

// verdict is the decision of a policy about one end.
type verdict struct {
	restart bool
	// exhausted is set if only the limit of retries prevents a restart.
	exhausted bool
	after     time.Duration // delay before the restart
	retries   uint32        // consecutive restarts, including this one
}

// next decides about an instance that ended after running for ran. retries is the number of
// consecutive restarts so far. chance, between 0 and 1, determines the jitter.
func (p policy) next(failed bool, ran time.Duration, retries uint32, chance float64) verdict {
	if ran >= healthyAfter {
		retries = 0
	}
	wanted := p.kind == pb.PolicyType_POLICY_TYPE_ALWAYS || p.kind == pb.PolicyType_POLICY_TYPE_ON_SCHEDULE ||
		p.kind == pb.PolicyType_POLICY_TYPE_ON_DEMAND || p.kind == pb.PolicyType_POLICY_TYPE_ON_FAILURE && failed
	if !wanted {
		return verdict{retries: retries}
	}
	if p.maxRetries > 0 && retries >= p.maxRetries {
		return verdict{exhausted: true, retries: retries}
	}
	wait := p.wait(retries)
	return verdict{
		restart: true,
		after:   wait - time.Duration(float64(wait)*jitterShare*chance),
		retries: retries + 1,
	}
}

// wait returns the backoff after the given number of consecutive restarts, without jitter. It
// doubles each time, up to maxBackoff.
func (p policy) wait(retries uint32) time.Duration {
	return retry.Backoff{First: p.backoff, Most: maxBackoff}.Delay(int(retries))
}

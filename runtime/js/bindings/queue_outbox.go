package bindings

import (
	"context"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
)

// outbox has the jobs of calls that follow each other, for one queue. Jobs must keep their order,
// so those calls can't overlap. Instead, the first one takes the jobs of the others along.
type outbox struct {
	provider

	queue string
	jobs  []capability.Job
	next  int // the jobs before it were sent, or have failed
	// It is unknown whether the jobs before unsure were sent, and why says so.
	unsure int
	why    error
}

// lastOutbox is that of the run's last call, until it begins to send.
type lastOutbox struct{ *outbox }

// send sends the jobs of one call, unless an earlier call has.
func (o *outbox) send(ctx context.Context, from, to int) error {
	if from < o.unsure {
		return o.why
	}
	for o.next = max(o.next, from); o.next < to; {
		job, size := o.jobs[o.next], 0
		for _, next := range o.jobs[o.next+1:] {
			if size += len(next.Data); size > capability.MaxSequenceBytes || len(job.Next) == capability.MaxNextJobs {
				break
			}
			job.Next = append(job.Next, next)
		}
		last, err := o.session.SendJob(ctx, o.id, o.queue, job)
		if is(err, capability.Timeout) {
			o.unsure, o.why = o.next+1+len(job.Next), err
		}
		if err != nil {
			return err
		}
		along := 1 + slices.IndexFunc(job.Next, func(next capability.Job) bool { return next.ID == last })
		o.next += 1 + along
	}
	return nil
}

package queue

import "time"

// SetLease changes the lease of the dispatchers that start later.
func (qs *Queues) SetLease(d time.Duration) { qs.lease = d }

// Statements are those that must not get slower with the number of jobs.
var Statements = []string{insertJob, lookAtJobs, claimJobs, finishJob, failJob, releaseJob, describeQueues}

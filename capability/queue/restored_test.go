package queue_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/queue"
	"github.com/wasmatrix/wasmatrix/capability/sql/replica"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A restore to before the first job takes the table away. If that came between the dispatcher's
// look and its write, the worker got "no such table".
func TestTableOfJobsMayVanishDuringARound(t *testing.T) {
	r := newRig(t, time.Hour)
	r.send(capability.Job{})
	job, run := r.claim("one", 1)[0], r.sql()
	r.Close()
	var statements atomic.Int32
	r.Queues = queue.New(r.group, func() replica.Limits {
		if statements.Add(1) == 2 {
			r.exec(run, "DROP TABLE wasmatrix_jobs; DROP TABLE wasmatrix_queues")
		}
		return r.limits
	})
	t.Cleanup(r.Close)
	r.end(job, pb.JobOutcome_RESULT_SUCCEEDED, 0)
}

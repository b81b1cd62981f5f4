package agent

import (
	"context"
	"crypto/sha256"
	"strconv"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// batch is the jobs of one guest. Only scripts take more than one.
type batch struct {
	*task

	jobs []*pb.Job
	full chan struct{}
}

func (j *jobs) batchSize() int { return min(max(j.consumer.BatchSize, 1), script.MaxBatchSize) }

// addLocked puts a job into the batch that is gathering. It returns that batch if it is new.
func (j *jobs) addLocked(job *pb.Job) (begun *batch) {
	if j.gathering == nil {
		begun = &batch{full: make(chan struct{}), task: j.newTask(job.GetId(), "job of "+j.queue, job.GetData(), map[string]string{
			"WASMATRIX_QUEUE": j.spec.GetQueue(), "WASMATRIX_JOB_ID": job.GetId(),
			"WASMATRIX_JOB_ATTEMPT": strconv.FormatUint(uint64(job.GetAttempt()), 10),
		})}
		j.gathering = begun
	}
	b := j.gathering
	j.active[jobAttempt{job.GetId(), job.GetAttempt()}] = b.task
	b.batch = append(b.batch, &native.Job{ID: job.GetId(), Attempt: int(job.GetAttempt()), Data: job.GetData()})
	if b.jobs = append(b.jobs, job); len(b.jobs) == j.batchSize() {
		close(b.full)
		j.gathering = nil
	}
	return begun
}

// gather runs a batch when it is full or has waited long enough. The leader counts jobs and not
// batches, so the worker limits how many of these run. If ctx ends, the jobs return to the queue.
func (j *jobs) gather(ctx context.Context, b *batch) {
	select {
	case <-b.full:
	case <-time.After(time.Duration(min(j.consumer.BatchSeconds, script.MaxBatchSeconds)) * time.Second):
	case <-ctx.Done():
	}
	failure := j.turns.Acquire(ctx, 1)
	j.mu.Lock()
	if j.gathering == b {
		j.gathering = nil
	}
	j.mu.Unlock()
	if failure != nil {
		j.giveBack(b, errClosed)
		return
	}
	defer j.turns.Release(1)
	ran := make(chan end, 1)
	if err := j.start(b.task, func(e end) { ran <- e }); err != nil {
		retry.Pause(ctx, workAgain)
		j.giveBack(b, err)
		return
	}
	j.finish(b, <-ran)
}

// giveBack returns the jobs of a batch that has not begun.
func (j *jobs) giveBack(b *batch, why error) {
	b.cancel(nil)
	for _, job := range b.jobs {
		j.ended(job, &pb.JobOutcome{Result: pb.JobOutcome_RESULT_INTERRUPTED, Error: why.Error()})
	}
}

func (j *jobs) finish(b *batch, e end) {
	for n, job := range b.jobs {
		j.ended(job, j.outcomeOf(job, b.batch[n], e))
	}
}

// bury sends a dead job to the queue for dead letters, and reports whether it has. The id of the
// copy follows from the job's own, so a repeated call adds nothing while that copy waits.
func (j *jobs) bury(job *pb.Job) bool {
	queue := j.consumer.DeadLetters
	if queue == "" {
		return false
	}
	session := j.agent.guests.openSession(j.instance)
	defer j.agent.guests.closeSession(j.instance, session)
	id, _ := uuid.Parse(job.GetId()) // people may have stored any id, and the hash has all of it
	sum := sha256.Sum256([]byte(job.GetId()))
	copy(id[9:15], sum[:]) // the other bytes have the job's time and the type of its content
	letter := capability.Job{ID: id.String(), Data: job.GetData()}
	if _, err := session.SendJob(j.life, capability.TypeQueue, queue, letter); err != nil {
		j.out.remarkFor(job.GetId(), "job %s stays dead, because it can't move to %s: %s", job.GetId(), queue, clip(err.Error()))
		return false
	}
	j.out.remarkFor(job.GetId(), "job %s has moved to queue %s as %s", job.GetId(), queue, id)
	return true
}

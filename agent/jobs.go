package agent

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/semaphore"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

const (
	// maxJobBackoff is the longest delay before another attempt.
	maxJobBackoff = time.Hour
	// lastCalls is how long a stopped worker waits for the answer to its last claim, and then again
	// for that to its last report. What gets lost then runs again when its lease has expired.
	lastCalls = 2 * time.Second
)

// errRevoked ends the guest of a job that no longer belongs to its worker.
var errRevoked = errors.New("the job was purged, or given to another worker")

// jobs takes the jobs of a queue for a worker, and reports what becomes of them. The leader of the
// databases decides how many it gets.
type jobs struct {
	*worker

	queue  string
	holder string              // identifies this worker to the leader
	news   chan struct{}       // has a token if there is something to report at once
	turns  *semaphore.Weighted // of batches

	mu        sync.Mutex // guards the fields below
	active    map[jobAttempt]*task
	outcomes  []*pb.JobOutcome // that the leader hasn't confirmed
	leaving   bool
	gathering *batch // takes the next job; may be nil
}

type jobAttempt struct {
	id     string
	number uint32
}

// takeJobs runs jobs until ctx ends. It returns when they have ended and are reported.
func (w *worker) takeJobs(ctx context.Context) {
	q, _ := capability.ParseQueue(w.spec.GetApp(), w.spec.GetQueue()) // the worker has its grant
	j := &jobs{worker: w, queue: q.String(), holder: uuid.NewString(), news: make(chan struct{}, 1), active: map[jobAttempt]*task{}}
	j.turns = semaphore.NewWeighted(int64(w.spec.GetConcurrency()))
	reporting, stopReporting := context.WithCancel(context.WithoutCancel(ctx))
	defer stopReporting()
	var reporter sync.WaitGroup
	finished := make(chan struct{})
	reporter.Go(func() { j.keepReporting(reporting, finished) })

	// A canceled claim could lose jobs that are on their way. So the leader is asked to end it.
	claiming, stopClaiming := context.WithCancel(context.WithoutCancel(ctx))
	defer stopClaiming()
	defer context.AfterFunc(ctx, func() {
		j.tell(func() { j.leaving = true })
		time.AfterFunc(lastCalls, stopClaiming)
	})()
	for ctx.Err() == nil {
		if err := j.claim(claiming, ctx); err != nil {
			w.failed(ctx, "take jobs of queue "+j.queue, err)
		}
	}
	w.running.Wait()
	close(finished)
	defer time.AfterFunc(lastCalls, stopReporting).Stop()
	reporter.Wait()
}

// claim waits for jobs, and starts them. Batches begin only until working ends.
func (j *jobs) claim(ctx, working context.Context) (failure error) {
	j.mu.Lock()
	most := min(j.spec.GetConcurrency()*uint32(j.batchSize()), fact.MaxConcurrency)
	req := &pb.ClaimJobs{Name: j.queue, Worker: j.holder, Concurrency: most, Running: uint32(len(j.active))}
	j.mu.Unlock()
	claimed, err := j.session.ClaimJobs(ctx, capability.TypeQueue, req)
	if err != nil {
		return err
	}
	j.failing = ""
	var batches []*batch
	j.mu.Lock()
	for _, job := range claimed.GetJobs() { // all need their leases while the first waits for memory
		if b := j.addLocked(job); b != nil {
			batches = append(batches, b)
		}
	}
	j.mu.Unlock()
	for _, b := range batches {
		if j.batchSize() > 1 {
			j.running.Go(func() { j.gather(working, b) })
			continue
		}
		if failure == nil {
			failure = j.start(b.task, func(e end) { j.finish(b, e) })
		}
		if failure != nil {
			j.giveBack(b, failure)
		}
	}
	return failure
}

// outcomeOf decides what becomes of a job whose guest has ended.
func (j *jobs) outcomeOf(job *pb.Job, verdict *native.Job, e end) *pb.JobOutcome {
	switch failures := job.GetFailures() + 1; {
	case !e.failed(), verdict.Done:
		return &pb.JobOutcome{Result: pb.JobOutcome_RESULT_SUCCEEDED}
	case e.err != nil && (j.life.Err() != nil || errors.Is(e.err, errRevoked)):
		return &pb.JobOutcome{Result: pb.JobOutcome_RESULT_INTERRUPTED, Error: clip(e.why)}
	case failures >= j.spec.GetAttempts():
		return &pb.JobOutcome{Result: pb.JobOutcome_RESULT_DEAD, Error: clip(e.why)}
	case verdict.Delay != nil:
		return &pb.JobOutcome{Result: pb.JobOutcome_RESULT_FAILED, Error: clip(e.why), Backoff: durationpb.New(*verdict.Delay)}
	default:
		wait := jobBackoff(j.spec.GetRestartPolicy().GetBackoff().AsDuration(), failures, rand.Float64()) //nolint:gosec // jitter
		return &pb.JobOutcome{Result: pb.JobOutcome_RESULT_FAILED, Error: clip(e.why), Backoff: durationpb.New(wait)}
	}
}

// jobBackoff returns the delay after a number of failures. chance, between 0 and 1, determines the
// jitter.
func jobBackoff(first time.Duration, failures uint32, chance float64) time.Duration {
	wait := retry.Backoff{First: first, Most: maxJobBackoff}.Delay(int(failures) - 1)
	return wait - time.Duration(float64(wait)*jitterShare*chance)
}

// ended counts and logs the outcome of a job, and has it reported.
func (j *jobs) ended(job *pb.Job, o *pb.JobOutcome) {
	id, number := job.GetId(), job.GetAttempt()
	result := "succeeded"
	switch o.GetResult() {
	case pb.JobOutcome_RESULT_FAILED:
		result = "failed"
		j.out.remarkFor(id, "attempt %d of job %s failed, and the next is in %s: %s",
			number, id, o.GetBackoff().AsDuration().Round(time.Millisecond), o.GetError())
	case pb.JobOutcome_RESULT_DEAD:
		result = "dead"
		j.out.remarkFor(id, "attempt %d of job %s failed, and was the last: %s", number, id, o.GetError())
		if j.bury(job) {
			o.Result = pb.JobOutcome_RESULT_SUCCEEDED // which deletes it here
		}
	case pb.JobOutcome_RESULT_INTERRUPTED:
		result = "interrupted"
		j.out.remarkFor(id, "attempt %d of job %s was interrupted: %s", number, id, o.GetError())
	default:
	}
	j.agent.metrics.jobs.WithLabelValues(result).Inc()
	o.Of = &pb.JobAttempt{Id: id, Attempt: number}
	j.tell(func() {
		delete(j.active, jobAttempt{id, number})
		j.outcomes = append(j.outcomes, o)
	})
}

// tell makes a change, and has it reported at once.
func (j *jobs) tell(change func()) {
	j.mu.Lock()
	change()
	j.mu.Unlock()
	wake.Up(j.news)
}

// keepReporting sends one report at a time, so outcomes gather while the last one is committed. It
// returns when ctx ends, or when finished is closed and all outcomes are confirmed.
func (j *jobs) keepReporting(ctx context.Context, finished <-chan struct{}) {
	renew := time.Tick(capability.ReportEvery)
	for last := false; !last; {
		select {
		case <-j.news:
		case <-renew:
		case <-finished:
			last = true
		}
		for j.report(ctx) != nil { // the claims fail for the same reason, and the log says so
			if !retry.Pause(ctx, workAgain) {
				return
			}
		}
	}
}

func (j *jobs) report(ctx context.Context) error {
	j.mu.Lock()
	req := &pb.ReportJobs{Name: j.queue, Worker: j.holder, Outcomes: slices.Clone(j.outcomes), Leaving: j.leaving}
	for a := range j.active {
		req.Running = append(req.Running, &pb.JobAttempt{Id: a.id, Attempt: a.number})
	}
	j.mu.Unlock()
	nothing := len(req.GetRunning())+len(req.GetOutcomes()) == 0
	if nothing && !req.GetLeaving() {
		return nil
	}
	resp, err := j.session.ReportJobs(ctx, capability.TypeQueue, req)
	if err != nil && !nothing { // the claim of a leaving worker also ends by itself
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.outcomes, j.leaving = slices.Delete(j.outcomes, 0, len(req.GetOutcomes())), j.leaving && !req.GetLeaving()
	for _, a := range resp.GetRevoked() {
		if t := j.active[jobAttempt{a.GetId(), a.GetAttempt()}]; t != nil {
			t.cancel(errRevoked)
		}
	}
	return nil
}

package queue

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

const (
	// failedPause is the pause after a round that has failed.
	failedPause = 100 * time.Millisecond
	// idleKept is how long a dispatcher lasts without a call.
	idleKept = 30 * time.Second
)

// dispatcher gives the jobs of one queue to its workers, for one term of the leader. Its goroutine
// does rounds (round.go), and calls leave their wishes for the next one.
type dispatcher struct {
	db    database
	queue string
	lease time.Duration
	clock *clock.Clock

	mended time.Time // see mendTimes; only the rounds use it

	wake  chan struct{} // has a token if a call has arrived
	ended chan struct{}
	err   error // why; set before ended is closed

	mu      sync.Mutex // guards the fields below
	called  time.Time
	claims  []*claim // at most one for each connection of a worker
	reports []*report
	workers map[string]worker
	// leases has the time until which each running attempt stays with its worker.
	leases map[attempt]time.Time
	// ready has claimed jobs whose claim has ended during their commit.
	ready []*pb.Job
}

// attempt identifies one run of a job.
type attempt struct {
	id     string
	number uint32
}

func attemptOf(a *pb.JobAttempt) attempt { return attempt{a.GetId(), a.GetAttempt()} }

// worker is an instance that has asked for jobs.
type worker struct {
	seen        time.Time
	concurrency int
}

// claim is a call that waits for jobs.
type claim struct {
	*pb.ClaimJobs

	done chan struct{} // closed when it leaves the list, after jobs and err are set
	jobs []*pb.Job
	err  error
}

// report is a call that waits for the next round.
type report struct {
	*pb.ReportJobs

	done    chan struct{} // closed after revoked and err are set
	revoked []*pb.JobAttempt
	err     error
}

func newDispatcher(db database, queue string, lease time.Duration, c *clock.Clock) *dispatcher {
	return &dispatcher{
		db: db, queue: queue, lease: lease, clock: c, wake: make(chan struct{}, 1), ended: make(chan struct{}),
		called: time.Now(), workers: map[string]worker{}, leases: map[attempt]time.Time{},
	}
}

// run does rounds until the leadership ends or nobody calls. It returns the error for calls that
// still wait.
func (d *dispatcher) run(ctx context.Context) error {
	timer := time.NewTimer(idleKept)
	defer timer.Stop()
	for {
		committed, err := d.db.NextCommit()
		if err != nil {
			return err
		}
		next, err := d.round(ctx)
		wake := d.wake
		switch {
		case errors.Is(err, replica.ErrAgain):
			return err
		case err != nil:
			next, wake, committed = time.Now().Add(failedPause), nil, nil
		}
		timer.Reset(time.Until(next))
		select {
		case <-committed:
		case <-wake:
		case <-timer.C:
		case <-ctx.Done():
			return errEnded
		}
		if d.idle() {
			return errEnded
		}
	}
}

func (d *dispatcher) idle() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.called) >= idleKept
}

// calledLocked notes a call, and asks for a round.
func (d *dispatcher) calledLocked() {
	d.called = time.Now()
	wake.Up(d.wake)
}

// claim waits for jobs.
func (d *dispatcher) claim(ctx context.Context, req *pb.ClaimJobs) ([]*pb.Job, error) {
	c := &claim{ClaimJobs: req, done: make(chan struct{})}
	d.mu.Lock()
	d.claims = append(d.claims, c)
	d.workers[req.GetWorker()] = worker{seen: time.Now(), concurrency: int(req.GetConcurrency())}
	d.calledLocked()
	d.mu.Unlock()
	select {
	case <-c.done:
	case <-time.After(capability.ClaimWait):
	case <-ctx.Done():
	case <-d.ended:
		return nil, d.err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.endClaimsLocked(nil, func(other *claim) bool { return other == c })
	if ctx.Err() != nil { // nobody would get the answer
		d.ready = append(d.ready, c.jobs...)
		d.calledLocked()
		return nil, capability.FromError(ctx.Err())
	}
	return c.jobs, c.err
}

// endClaimsLocked answers the claims that which reports.
func (d *dispatcher) endClaimsLocked(err error, which func(*claim) bool) {
	d.claims = slices.DeleteFunc(d.claims, func(c *claim) bool {
		if !which(c) {
			return false
		}
		c.err = err
		close(c.done)
		return true
	})
}

// handOutLocked gives each ready job to the waiting worker that runs the fewest.
func (d *dispatcher) handOutLocked() {
	if len(d.claims) == 0 {
		return
	}
	load := func(c *claim) int { return int(c.GetRunning()) + len(c.jobs) }
	for _, job := range d.ready {
		c := slices.MinFunc(d.claims, func(a, b *claim) int { return load(a) - load(b) })
		c.jobs = append(c.jobs, job)
		d.leases[attempt{job.GetId(), job.GetAttempt()}] = time.Now().Add(d.lease)
	}
	d.ready = nil
	d.endClaimsLocked(nil, func(c *claim) bool { return len(c.jobs) > 0 })
}

// report renews leases at once, since the round may have to wait for a transaction of the app. Then
// it waits for that round.
func (d *dispatcher) report(ctx context.Context, req *pb.ReportJobs) ([]*pb.JobAttempt, error) {
	r := &report{ReportJobs: req, done: make(chan struct{})}
	d.mu.Lock()
	until := time.Now().Add(d.lease)
	for _, a := range req.GetRunning() {
		d.leases[attemptOf(a)] = until
	}
	for _, o := range req.GetOutcomes() {
		d.leases[attemptOf(o.GetOf())] = until
	}
	if req.GetLeaving() {
		delete(d.workers, req.GetWorker())
		d.endClaimsLocked(nil, func(c *claim) bool { return c.GetWorker() == req.GetWorker() })
	}
	d.reports = append(d.reports, r)
	d.calledLocked()
	d.mu.Unlock()
	select {
	case <-r.done:
		return r.revoked, r.err
	case <-d.ended:
		return nil, d.err
	case <-ctx.Done():
		return nil, capability.FromError(ctx.Err())
	}
}

// workersLocked returns how many workers ask for jobs, and the lowest concurrency among them.
func (d *dispatcher) workersLocked() (count, concurrency int) {
	maps.DeleteFunc(d.workers, func(_ string, w worker) bool { return time.Since(w.seen) > 2*capability.ClaimWait })
	for _, w := range d.workers {
		if count++; count == 1 || w.concurrency < concurrency {
			concurrency = w.concurrency
		}
	}
	return count, concurrency
}

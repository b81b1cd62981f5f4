package queue

import (
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// mostClaimed is how many jobs one round claims. Their data must fit into one result.
const mostClaimed = 64

// Every statement finds its rows through an index or reads few, so waiting jobs cost nothing.
const (
	// lookAtJobs returns the running jobs, and then when the next one is due.
	lookAtJobs = `SELECT id, attempt FROM wasmatrix_jobs WHERE queue = ?1 AND state = 'running'
UNION ALL SELECT NULL, min(due) FROM wasmatrix_jobs WHERE queue = ?1 AND state = 'waiting'`

	// ?4 is the time that other nodes confirm. A job that was sent after it has got its first time
	// from the same wrong clock as ?2.
	claimJobs = `UPDATE wasmatrix_jobs SET state = 'running', attempt = attempt + 1 WHERE rowid IN
(SELECT rowid FROM wasmatrix_jobs WHERE queue = ?1 AND state = 'waiting' AND due <= ?2
AND (+due <= ?4 OR sent > ?4 AND failures = 0) ORDER BY due LIMIT ?3)
RETURNING ` + jobColumns + `, data`

	// The plus keeps SQLite from searching the queue instead of the id.
	ofAttempt = ` WHERE +queue = ?1 AND id = ?2 AND attempt = ?3`
	// A late success counts, too, unless the job has been given to another worker.
	finishJob = `DELETE FROM wasmatrix_jobs` + ofAttempt
	failJob   = `UPDATE wasmatrix_jobs SET error = ?4, state = ?5, due = ?6, failures = failures + 1` + ofAttempt + ifRunning
	// An interrupted job keeps its place at the front.
	releaseJob = `UPDATE wasmatrix_jobs SET error = ?4, state = 'waiting'` + ofAttempt + ifRunning
	ifRunning  = ` AND +state = 'running'`

	// fromTheFuture selects the jobs without a delay that a fast clock has stamped. Only the newest
	// rows are read.
	fromTheFuture = `SELECT number
FROM (SELECT rowid AS number, queue, state, due, sent FROM wasmatrix_jobs ORDER BY rowid DESC LIMIT 1000)
WHERE queue = ?1 AND state = 'waiting' AND due = sent AND sent > ?2`
	makeDue = `UPDATE wasmatrix_jobs SET due = ?3 WHERE rowid IN (` + fromTheFuture + `)`
)

// mendEvery is how often a dispatcher with waiting jobs looks for those from the future.
const mendEvery = 5 * time.Second

// view is the state of a queue at one moment.
type view struct {
	running map[attempt]bool
	due     time.Time // of the next waiting job; zero if there is none
}

// round does what is to do now, and answers the calls that waited for it. It returns when another
// round is needed, even if nothing happens until then.
func (d *dispatcher) round(ctx context.Context) (next time.Time, err error) {
	d.mu.Lock()
	reports := d.reports
	d.reports = nil
	d.mu.Unlock()
	var outcomes []*pb.JobOutcome
	for _, r := range reports {
		outcomes = append(outcomes, r.GetOutcomes()...)
	}
	var claimed []*pb.Job
	v, err := d.look(ctx)
	if err == nil && !v.due.IsZero() && time.Since(d.mended) >= mendEvery {
		err = d.mendTimes(ctx)
	}
	if err == nil && (len(v.running) > 0 || !v.due.IsZero()) {
		if lost, room := d.plan(v); len(outcomes)+len(lost)+room > 0 {
			v, claimed, err = d.write(ctx, outcomes)
		}
	}
	if isMissing(err) { // a restore has taken the jobs away since the look
		v, claimed, err = view{}, nil, nil
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range reports {
		if r.err = err; err == nil {
			r.revoked = slices.DeleteFunc(slices.Clone(r.GetRunning()), func(a *pb.JobAttempt) bool { return v.running[attemptOf(a)] })
		}
		close(r.done)
	}
	if err != nil {
		d.endClaimsLocked(err, func(*claim) bool { return true })
		return next, err
	}
	return d.followLocked(v, claimed), nil
}

// mendTimes makes the jobs due that were sent without a delay on a host whose clock was fast. Its
// commit causes the next round.
func (d *dispatcher) mendTimes(ctx context.Context) error {
	d.mended = time.Now()
	future := d.now().Add(clock.Noise).UnixMilli()
	rows, err := d.db.rows(ctx, fromTheFuture, d.queue, future)
	if len(rows) > 0 {
		_, err = d.db.do(ctx, makeDue, d.queue, future, d.clock.Now().UnixMilli())
	}
	return err
}

func (d *dispatcher) look(ctx context.Context) (view, error) {
	rows, err := d.db.rows(ctx, lookAtJobs, d.queue)
	v := view{running: make(map[attempt]bool, len(rows))}
	for _, r := range rows {
		switch {
		case r[0].Kind != capability.Null:
			v.running[attempt{r.text(0), uint32(r[1].Int)}] = true
		case r[1].Kind != capability.Null:
			v.due = time.UnixMilli(r[1].Int)
		}
	}
	return v, err
}

// plan returns the attempts whose leases have expired, and how many jobs to claim.
func (d *dispatcher) plan(v view) (lost []attempt, room int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for a := range v.running {
		until, known := d.leases[a]
		if !known { // an earlier leader has claimed it, and may have renewed its lease just now
			d.leases[a] = time.Now().Add(d.lease)
		} else if !time.Now().Before(until) {
			lost = append(lost, a)
		}
	}
	if due := !v.due.IsZero() && !v.due.After(time.Now()); due || len(lost) > 0 {
		room = d.roomLocked(len(v.running) - len(lost))
	}
	return lost, room
}

// roomLocked returns how many more jobs waiting workers may get.
func (d *dispatcher) roomLocked(running int) int {
	if len(d.claims) == 0 {
		return 0
	}
	_, concurrency := d.workersLocked()
	return min(max(concurrency-running, 0), mostClaimed)
}

// write records outcomes, takes jobs from lost workers and claims others, in one transaction. It
// returns the state after that.
func (d *dispatcher) write(ctx context.Context, outcomes []*pb.JobOutcome) (v view, claimed []*pb.Job, err error) {
	if _, err := d.db.do(ctx, "BEGIN IMMEDIATE"); err != nil {
		return v, nil, err
	}
	defer func() {
		if err != nil {
			_, _ = d.db.do(ctx, "ROLLBACK") // fails only if the transaction has ended already
		}
	}()
	for _, o := range outcomes {
		if err := d.record(ctx, o); err != nil {
			return v, nil, err
		}
	}
	if v, err = d.look(ctx); err != nil {
		return v, nil, err
	}
	lost, room := d.plan(v)
	for _, a := range lost {
		if _, err := d.db.do(ctx, releaseJob, d.queue, a.id, int64(a.number), "its worker was lost"); err != nil {
			return v, nil, err
		}
		delete(v.running, a)
	}
	if room > 0 {
		if claimed, err = d.claimDue(ctx, room); err != nil {
			return v, nil, err
		}
	}
	for _, job := range claimed {
		v.running[attempt{job.GetId(), job.GetAttempt()}] = true
	}
	_, err = d.db.do(ctx, "COMMIT")
	return v, claimed, err
}

func (d *dispatcher) record(ctx context.Context, o *pb.JobOutcome) (err error) {
	id, number := o.GetOf().GetId(), int64(o.GetOf().GetAttempt())
	fail := func(state string, after *durationpb.Duration) (capability.Result, error) {
		return d.db.do(ctx, failJob, d.queue, id, number, o.GetError(), state, d.clock.Now().Add(after.AsDuration()).UnixMilli())
	}
	switch o.GetResult() {
	case pb.JobOutcome_RESULT_SUCCEEDED:
		_, err = d.db.do(ctx, finishJob, d.queue, id, number)
	case pb.JobOutcome_RESULT_FAILED:
		_, err = fail("waiting", o.GetBackoff())
	case pb.JobOutcome_RESULT_DEAD:
		_, err = fail("dead", nil)
	default:
		_, err = d.db.do(ctx, releaseJob, d.queue, id, number, o.GetError())
	}
	return err
}

// now returns the later one of the times by which jobs get theirs: the host's, and the one without
// its jump.
func (d *dispatcher) now() time.Time {
	wall, steady := time.Now().Round(0), d.clock.Now().Round(0)
	if steady.After(wall) {
		return steady
	}
	return wall
}

// claimDue claims jobs, and returns the one that was due first at the front.
func (d *dispatcher) claimDue(ctx context.Context, most int) (jobs []*pb.Job, _ error) {
	now := d.now()
	r, err := d.db.do(ctx, claimJobs, d.queue, now.UnixMilli(), int64(most), d.clock.Due(now).UnixMilli())
	for _, row := range rowsOf(r) {
		jobs = append(jobs, row.job(pb.JobState_JOB_STATE_RUNNING))
	}
	slices.SortStableFunc(jobs, func(a, b *pb.Job) int { return a.GetDueAt().AsTime().Compare(b.GetDueAt().AsTime()) })
	return jobs, err
}

// followLocked hands out jobs, and forgets attempts that have ended. It returns the time of the
// next round.
func (d *dispatcher) followLocked(v view, claimed []*pb.Job) time.Time {
	maps.DeleteFunc(d.leases, func(a attempt, _ time.Time) bool { return !v.running[a] })
	for _, job := range claimed {
		d.leases[attempt{job.GetId(), job.GetAttempt()}] = time.Now().Add(d.lease)
	}
	ended := func(job *pb.Job) bool { return !v.running[attempt{job.GetId(), job.GetAttempt()}] }
	d.ready = append(slices.DeleteFunc(d.ready, ended), claimed...)
	d.handOutLocked()

	next := d.called.Add(idleKept)
	for _, until := range d.leases {
		if until.Before(next) {
			next = until
		}
	}
	if !v.due.IsZero() && v.due.Before(next) && d.roomLocked(len(v.running)) > 0 {
		next = v.due
		if now := time.Now(); len(claimed) == 0 && !next.After(now) && next.After(d.clock.Due(now)) {
			next = now.Add(clock.RoundEvery) // only this host's clock says that the job is due
		}
	}
	return next
}

package queue_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/clock/clocktest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/queue"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

var mail = capability.QueueName{Database: "shop", Name: "mail"}

// rig is the queue mail on one voter.
type rig struct {
	*queue.Queues

	t      *testing.T
	group  *replica.Group
	limits replica.Limits
	quota  int64
}

func newRig(t *testing.T, lease time.Duration) *rig {
	t.Helper()
	t.Parallel()
	r := &rig{t: t, group: sqltest.Group(t), limits: replica.Limits{Quota: 1 << 30, Patience: time.Minute}, quota: 1 << 30}
	r.restart(lease)
	return r
}

// restart replaces all that a leader has in memory.
func (r *rig) restart(lease time.Duration) {
	if r.Queues != nil {
		r.Close()
	}
	limits := r.limits
	r.Queues = queue.New(r.group, func() replica.Limits { return limits })
	r.SetLease(lease)
	r.t.Cleanup(r.Close)
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) trySend(j capability.Job) (string, error) {
	if j.ID == "" {
		j.ID = uuid.NewString()
	}
	return r.Provider(queue.Quota{ProviderID: "queue", Bytes: r.quota}).Send(r.t.Context(), mail, j)
}

func (r *rig) send(j capability.Job) string {
	r.t.Helper()
	id, err := r.trySend(j)
	r.must(err)
	return id
}

// claim waits until a worker gets jobs.
func (r *rig) claim(worker string, concurrency uint32) []*pb.Job {
	r.t.Helper()
	for began := time.Now(); time.Since(began) < time.Minute; {
		got, err := r.Claim(r.t.Context(), mail, &pb.ClaimJobs{Worker: worker, Concurrency: concurrency})
		if r.must(err); len(got.GetJobs()) > 0 {
			return got.GetJobs()
		}
	}
	r.t.Fatalf("%s got no job", worker)
	return nil
}

// wantNone checks that a claim gets nothing for as long as it waits.
func (r *rig) wantNone(worker string, concurrency uint32) {
	r.t.Helper()
	got, err := r.Claim(r.t.Context(), mail, &pb.ClaimJobs{Worker: worker, Concurrency: concurrency})
	if r.must(err); len(got.GetJobs()) > 0 {
		r.t.Errorf("%s got %v", worker, got)
	}
}

func attemptOf(j *pb.Job) *pb.JobAttempt {
	return &pb.JobAttempt{Id: j.GetId(), Attempt: j.GetAttempt()}
}

func (r *rig) end(j *pb.Job, result pb.JobOutcome_Result, backoff time.Duration) {
	r.t.Helper()
	o := &pb.JobOutcome{Of: attemptOf(j), Result: result, Error: "why", Backoff: durationpb.New(backoff)}
	_, err := r.Report(r.t.Context(), mail, &pb.ReportJobs{Outcomes: []*pb.JobOutcome{o}})
	r.must(err)
}

// keeps reports a running job, and whether it may go on.
func (r *rig) keeps(j *pb.Job) bool {
	r.t.Helper()
	resp, err := r.Report(r.t.Context(), mail, &pb.ReportJobs{Running: []*pb.JobAttempt{attemptOf(j)}})
	r.must(err)
	return len(resp.GetRevoked()) == 0
}

// want checks the numbers of waiting, running and dead jobs.
func (r *rig) want(counts string) {
	r.t.Helper()
	all, err := r.List(r.t.Context())
	r.must(err)
	if len(all) != 1 || all[0].GetName() != "shop/mail" ||
		fmt.Sprint(all[0].GetWaiting(), all[0].GetRunning(), all[0].GetDead()) != counts {
		r.t.Errorf("the queues are %v, want %s", all, counts)
	}
}

func (r *rig) change(req *pb.ChangeJobsRequest) uint64 {
	r.t.Helper()
	resp, err := r.Change(r.t.Context(), mail, req)
	r.must(err)
	return resp.GetChanged()
}

// sql returns a function that runs statements on one connection of the app.
func (r *rig) sql() func(capability.Statement) (capability.Result, error) {
	conn := r.group.Connect("sql", mail.Database)
	r.t.Cleanup(conn.Close)
	return func(st capability.Statement) (capability.Result, error) {
		result, _, err := conn.Run(r.t.Context(), replica.Call{ID: uuid.New()}, st, r.limits)
		return result, err
	}
}

func (r *rig) exec(run func(capability.Statement) (capability.Result, error), text string) {
	r.t.Helper()
	_, err := run(capability.Statement{Text: text})
	r.must(err)
}

func (r *rig) transactions() uint64 {
	all, err := r.group.List(r.t.Context())
	r.must(err)
	return all[0].Transactions
}

func TestJobsRunInOrderWithinTheConcurrency(t *testing.T) {
	r := newRig(t, time.Hour)
	for _, data := range []string{"a", "", "c"} {
		r.send(capability.Job{Data: []byte(data)})
	}
	jobs := r.claim("one", 2)
	if len(jobs) != 2 || string(jobs[0].GetData()) != "a" || len(jobs[1].GetData()) != 0 || jobs[0].GetAttempt() != 1 {
		t.Fatalf("got %v", jobs)
	}
	r.wantNone("other", 2)
	r.want("1 2 0")
	r.end(jobs[0], pb.JobOutcome_RESULT_SUCCEEDED, 0)
	if last := r.claim("other", 2); string(last[0].GetData()) != "c" {
		t.Errorf("got %v", last)
	}
	r.want("0 2 0")
}

func TestIdleQueuesAndRunningJobsWriteNothing(t *testing.T) {
	r := newRig(t, time.Hour)
	r.send(capability.Job{})
	r.send(capability.Job{Delay: time.Hour})
	job := r.claim("one", 5)[0]
	before := r.transactions()
	r.wantNone("one", 5)
	if !r.keeps(job) || r.transactions() != before {
		t.Errorf("the database has had %d more transactions", r.transactions()-before)
	}
}

func TestJobsWaitForTheirDelayAndBackoff(t *testing.T) {
	r := newRig(t, time.Hour)
	const wait = 300 * time.Millisecond
	began := time.Now()
	r.send(capability.Job{Delay: wait})
	r.end(r.claim("one", 1)[0], pb.JobOutcome_RESULT_FAILED, wait)
	job := r.claim("one", 1)[0]
	if took := time.Since(began); took < 2*wait-5*time.Millisecond || job.GetAttempt() != 2 || job.GetFailures() != 1 {
		t.Errorf("after %s: %v", took, job)
	}
}

func TestJobOfATransactionExistsOnlyIfThatCommits(t *testing.T) {
	r := newRig(t, time.Hour)
	run := r.sql()
	for _, end := range []string{"ROLLBACK", "COMMIT", "ROLLBACK"} { // the first also undoes the tables
		r.exec(run, "BEGIN")
		_, err := queue.Insert(run, mail, capability.Job{ID: uuid.NewString(), Data: []byte(end)}, queue.Quota{Bytes: r.quota})
		r.must(err)
		r.exec(run, end)
	}
	if jobs := r.claim("one", 10); len(jobs) != 1 || string(jobs[0].GetData()) != "COMMIT" {
		t.Errorf("got %v", jobs)
	}
}

func TestKeyPreventsDuplicatesUntilItsJobEnds(t *testing.T) {
	r := newRig(t, time.Hour)
	keyed := capability.Job{Key: "k"}
	first := r.send(keyed)
	waiting, job := r.send(keyed), r.claim("one", 10)[0]
	if running := r.send(keyed); waiting != first || running != first {
		t.Errorf("the ids are %s, %s and %s", first, waiting, running)
	}
	r.end(job, pb.JobOutcome_RESULT_DEAD, 0)
	if r.send(keyed) == first {
		t.Error("a dead job has kept its key")
	}
	if n := r.change(&pb.ChangeJobsRequest{Action: pb.ChangeJobsRequest_ACTION_RETRY, State: pb.JobState_JOB_STATE_DEAD}); n != 1 {
		t.Errorf("%d jobs were retried", n)
	}
	r.want("2 0 0")
}

func TestRepeatedSendAddsNothingEvenAfterTheJobHasEnded(t *testing.T) {
	r := newRig(t, time.Hour)
	job := capability.Job{ID: uuid.NewString()}
	r.send(job)
	r.end(r.claim("one", 1)[0], pb.JobOutcome_RESULT_SUCCEEDED, 0)
	if id := r.send(job); id != job.ID {
		t.Errorf("the id is %s", id)
	}
	r.want("0 0 0")
}

func TestLateOutcomeOfALostAttemptHarmsNothing(t *testing.T) {
	r := newRig(t, 100*time.Millisecond)
	r.send(capability.Job{})
	lost := r.claim("lost", 1)[0]
	for began := time.Now(); time.Since(began) < time.Minute; { // until the lease has expired
		resp, err := r.Jobs(t.Context(), mail, &pb.ListJobsRequest{State: pb.JobState_JOB_STATE_WAITING})
		if r.must(err); len(resp.GetJobs()) > 0 {
			break
		}
		_, err = r.Report(t.Context(), mail, &pb.ReportJobs{})
		r.must(err)
	}
	r.restart(time.Hour)
	job := r.claim("other", 1)[0]
	if job.GetAttempt() != 2 || job.GetFailures() != 0 || job.GetLastError() != "its worker was lost" || r.keeps(lost) {
		t.Fatalf("got %v", job)
	}
	for result := range pb.JobOutcome_Result_name {
		r.end(lost, pb.JobOutcome_Result(result), 0)
	}
	if r.want("0 1 0"); !r.keeps(job) {
		t.Error("the new attempt was revoked")
	}
}

// The next leader waited for only a part of the lease. After a quick election, a job began again
// before `on-partition: stop` had ended it on the former leader.
func TestNextLeaderKeepsReportedJobsAndFreesTheOthers(t *testing.T) {
	r := newRig(t, time.Hour)
	r.send(capability.Job{})
	job := r.claim("one", 1)[0]
	r.restart(time.Hour)
	if r.wantNone("other", 1); !r.keeps(job) {
		t.Error("the job was revoked")
	}
	r.restart(time.Second)
	began := time.Now()
	again := r.claim("other", 1)[0]
	if waited := time.Since(began); again.GetId() != job.GetId() || again.GetAttempt() != 2 || waited < time.Second {
		t.Errorf("got %v after %s", again, waited)
	}
}

func TestDeadJobsAreListedRetriedAndPurged(t *testing.T) {
	r := newRig(t, time.Hour)
	id := r.send(capability.Job{Data: []byte(strings.Repeat("x", capability.MaxJob))})
	r.end(r.claim("one", 1)[0], pb.JobOutcome_RESULT_DEAD, 0)
	r.want("0 0 1")
	resp, err := r.Jobs(t.Context(), mail, &pb.ListJobsRequest{})
	r.must(err)
	if j := resp.GetJobs()[0]; j.GetLastError() != "why" || len(j.GetData()) != 256 || j.GetSizeBytes() != capability.MaxJob {
		t.Errorf("got %v", j)
	}
	r.change(&pb.ChangeJobsRequest{Action: pb.ChangeJobsRequest_ACTION_RETRY, Ids: []string{id, "' OR 1 --"}})
	job := r.claim("one", 1)[0]
	if job.GetAttempt() != 2 || job.GetFailures() != 0 || len(job.GetData()) != capability.MaxJob {
		t.Errorf("attempt %d has %d bytes after %d failures", job.GetAttempt(), len(job.GetData()), job.GetFailures())
	}
	if n := r.change(&pb.ChangeJobsRequest{Action: pb.ChangeJobsRequest_ACTION_PURGE}); n != 1 || r.keeps(job) {
		t.Errorf("%d jobs were purged, or the running one may go on", n)
	}
	r.want("0 0 0")
}

func TestQuotasRefuseNewJobsButLetOthersEnd(t *testing.T) {
	r := newRig(t, time.Hour)
	r.quota = 2 * (100 + 128)
	job := capability.Job{Data: make([]byte, 100)}
	r.send(job)
	r.send(job)
	if _, err := r.trySend(job); err == nil || !strings.Contains(err.Error(), "queue shop/mail would exceed its quota of 456 B") {
		t.Errorf("the third job: %v", err)
	}
	r.limits.Quota = 4096 // less than the database has
	r.restart(time.Hour)
	jobs := r.claim("one", 2)
	o := &pb.JobOutcome{Of: attemptOf(jobs[0]), Result: pb.JobOutcome_RESULT_DEAD, Error: strings.Repeat("x", 20_000)}
	_, err := r.Report(t.Context(), mail, &pb.ReportJobs{Outcomes: []*pb.JobOutcome{o}})
	r.must(err)
	r.end(jobs[1], pb.JobOutcome_RESULT_SUCCEEDED, 0)
	r.send(job)
	r.want("1 0 1")
}

func TestQueueSurvivesTheAppsOwnSQL(t *testing.T) {
	r := newRig(t, time.Hour)
	run := r.sql()
	for _, statement := range []string{"DELETE FROM wasmatrix_jobs", "DROP TABLE wasmatrix_jobs"} {
		r.send(capability.Job{})
		job := r.claim("one", 1)[0]
		if r.exec(run, statement); r.keeps(job) {
			t.Errorf("the job goes on after %s", statement)
		}
		r.end(job, pb.JobOutcome_RESULT_FAILED, 0)
	}
	r.send(capability.Job{})
	r.want("1 0 0")
}

func TestLeavingWorkerNoLongerCounts(t *testing.T) {
	r := newRig(t, time.Hour)
	r.send(capability.Job{})
	r.end(r.claim("one", 1)[0], pb.JobOutcome_RESULT_SUCCEEDED, 0)
	_, err := r.Report(t.Context(), mail, &pb.ReportJobs{Worker: "one", Leaving: true})
	r.must(err)
	if all, err := r.List(t.Context()); err != nil || all[0].GetWorkers() != 0 {
		t.Errorf("got %v, %v", all, err)
	}
}

func TestNoStatementReadsAllJobsOfAQueue(t *testing.T) {
	r := newRig(t, time.Hour)
	r.send(capability.Job{})
	run := r.sql()
	narrow := regexp.MustCompile(`^SEARCH .*\((rowid=\?|id=\?|queue=\? AND state=\?.*)\)$`)
	for _, text := range queue.Statements {
		st := capability.Statement{Text: "EXPLAIN QUERY PLAN " + text}
		for n := 1; strings.Contains(text, fmt.Sprint("?", n)); n++ {
			st.Args = st.Args.Append(capability.Value{})
		}
		plan, err := run(st)
		r.must(err)
		for v := range plan.Rows.All() {
			step := string(v.Bytes)
			if strings.Contains(step, "TEMP B-TREE") || strings.Contains(step, " wasmatrix_jobs") && !narrow.MatchString(step) {
				t.Errorf("%s: %s", text, step)
			}
		}
	}
}

func TestTotalsAreRightWhateverSQLDoes(t *testing.T) {
	r := newRig(t, time.Hour)
	run := r.sql()
	for n, text := range []string{
		"REPLACE INTO wasmatrix_jobs SELECT * FROM wasmatrix_jobs", "UPDATE wasmatrix_jobs SET data = 'longer'",
		"DELETE FROM wasmatrix_queues", "DROP TABLE wasmatrix_queues",
		"INSERT INTO wasmatrix_jobs (id, queue, state, due, sent, data) VALUES (1, 'other', 'dead', 0, 0, '');" +
			"UPDATE wasmatrix_jobs SET queue = 'mail'; DELETE FROM wasmatrix_jobs WHERE id = 1",
		"DROP TRIGGER wasmatrix_jobs_added", "SELECT 1",
	} {
		r.send(capability.Job{})
		r.exec(run, text)
		r.want(fmt.Sprint(n+1, 0, 0))
	}
	before := r.transactions()
	if r.want("7 0 0"); r.transactions() != before {
		t.Error("a list has written, though the totals were right")
	}
	r.exec(run, "DROP TABLE wasmatrix_jobs; DROP TABLE wasmatrix_queues")
	before = r.transactions()
	if all, err := r.List(t.Context()); err != nil || len(all) > 0 || r.transactions() != before {
		t.Errorf("a database without jobs has got tables: %v, %v", all, err)
	}
}

func TestWrongTotalsRefuseNoJob(t *testing.T) {
	r := newRig(t, time.Hour)
	r.send(capability.Job{})
	r.exec(r.sql(), "UPDATE wasmatrix_queues SET bytes = 1 << 60")
	r.send(capability.Job{})
	r.want("2 0 0")
}

func TestPurgeOfAnUnknownStateDeletesNothing(t *testing.T) {
	r := newRig(t, time.Hour)
	r.send(capability.Job{})
	purge := &pb.ChangeJobsRequest{Action: pb.ChangeJobsRequest_ACTION_PURGE, State: 99}
	if _, err := r.Change(t.Context(), mail, purge); err == nil {
		t.Error("the state was accepted")
	}
	r.want("1 0 0")
}

// Each retry counted as sent by the wrong clock, so a job used up its attempts at once.
func TestClockThatOthersContradictRetriesNoJobEarly(t *testing.T) {
	r := newRig(t, time.Hour)
	r.group.Clock = clocktest.Ahead(2 * time.Hour)
	r.send(capability.Job{})
	r.exec(r.sql(), "UPDATE wasmatrix_jobs SET failures = 1, due = due - 3600*1000")
	r.wantNone("one", 1)
}

func TestClockThatOthersContradictStartsNoDelayedJobEarly(t *testing.T) {
	r := newRig(t, time.Hour)
	r.group.Clock = clocktest.Ahead(2 * time.Hour)
	r.send(capability.Job{Data: []byte("sent before the jump, with a delay")})
	r.exec(r.sql(), "UPDATE wasmatrix_jobs SET sent = sent - 3*3600*1000")
	fresh := r.send(capability.Job{})
	if jobs := r.claim("one", 10); len(jobs) != 1 || jobs[0].GetId() != fresh {
		t.Fatalf("got %v", jobs)
	}
	clocktest.SetAhead(r.group.Clock, 0)
	r.claim("one", 10)
}

// In the storm with the seed 2273853364, the leader's clock was 15 minutes fast for a moment.
func TestJobWithoutADelayRunsAlthoughAFastClockHasStampedIt(t *testing.T) {
	r := newRig(t, time.Hour)
	r.send(capability.Job{Data: []byte("now")})
	r.send(capability.Job{Data: []byte("later"), Delay: time.Minute})
	r.exec(r.sql(), "UPDATE wasmatrix_jobs SET due = due + 900000, sent = sent + 900000")
	if jobs := r.claim("one", 5); len(jobs) != 1 || string(jobs[0].GetData()) != "now" {
		t.Errorf("got %v", jobs)
	}
}

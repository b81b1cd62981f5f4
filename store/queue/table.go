package queue

import (
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// overhead is about what a job takes in addition to its data, in bytes.
const overhead = "128"

// schema creates what is missing. Times are milliseconds since 1970, by the leader's clock.
//
// Triggers keep the totals, so that quotas count no rows. Their table comes last: a job can be sent
// only when everything exists.
const schema = `
CREATE TABLE IF NOT EXISTS wasmatrix_jobs (
  id TEXT NOT NULL UNIQUE,
  queue TEXT NOT NULL,
  state TEXT NOT NULL,
  due INTEGER NOT NULL,
  sent INTEGER NOT NULL,
  attempt INTEGER NOT NULL DEFAULT 0,
  failures INTEGER NOT NULL DEFAULT 0,
  key TEXT,
  error TEXT,
  data BLOB NOT NULL
);
CREATE INDEX IF NOT EXISTS wasmatrix_jobs_next ON wasmatrix_jobs (queue, state, due);
CREATE UNIQUE INDEX IF NOT EXISTS wasmatrix_jobs_key ON wasmatrix_jobs (queue, key) WHERE key NOT NULL AND state != 'dead';
CREATE TRIGGER IF NOT EXISTS wasmatrix_jobs_added AFTER INSERT ON wasmatrix_jobs BEGIN
  INSERT INTO wasmatrix_queues VALUES (new.queue, 1, new.state = 'dead', length(new.data) + ` + overhead + `)
  ON CONFLICT DO UPDATE SET jobs = jobs + 1, dead = dead + excluded.dead, bytes = bytes + excluded.bytes;
END;
CREATE TRIGGER IF NOT EXISTS wasmatrix_jobs_deleted AFTER DELETE ON wasmatrix_jobs BEGIN
  UPDATE wasmatrix_queues
  SET jobs = jobs - 1, dead = dead - (old.state = 'dead'), bytes = bytes - length(old.data) - ` + overhead + `
  WHERE name = old.queue;
END;
CREATE TRIGGER IF NOT EXISTS wasmatrix_jobs_changed AFTER UPDATE OF state ON wasmatrix_jobs
WHEN (old.state = 'dead') != (new.state = 'dead') BEGIN
  UPDATE wasmatrix_queues SET dead = dead + iif(new.state = 'dead', 1, -1) WHERE name = old.queue;
END;
CREATE TABLE IF NOT EXISTS wasmatrix_queues (
  name TEXT PRIMARY KEY, jobs INTEGER NOT NULL, dead INTEGER NOT NULL, bytes INTEGER NOT NULL
) WITHOUT ROWID;
DELETE FROM wasmatrix_queues;
INSERT INTO wasmatrix_queues ` + countJobs + ";"

const countJobs = `SELECT queue, count(*) AS jobs, sum(state = 'dead') AS dead, sum(length(data) + ` + overhead + `) AS bytes
FROM wasmatrix_jobs GROUP BY queue`

// now is the leader's time, also in a statement that another node has sent.
const now = `CAST(unixepoch('subsec') * 1000 AS INTEGER)`

// insertJob returns the id of the new job, or of the one that has its id or key. It returns no row
// at the quota.
const insertJob = `INSERT INTO wasmatrix_jobs (id, queue, state, due, sent, key, data)
SELECT ?1, ?2, 'waiting', ` + now + ` + ?3, ` + now + `, nullif(?4, ''), coalesce(?5, x'')
WHERE coalesce((SELECT bytes FROM wasmatrix_queues WHERE name = ?2), 0) + coalesce(length(?5), 0) + ` + overhead + ` <= ?6
ON CONFLICT DO UPDATE SET attempt = attempt RETURNING id`

// states has the values of the column state.
var states = map[pb.JobState]string{
	pb.JobState_JOB_STATE_WAITING: "waiting", pb.JobState_JOB_STATE_RUNNING: "running", pb.JobState_JOB_STATE_DEAD: "dead",
	pb.JobState_JOB_STATE_HELD: "held",
}

// Quota is the greatest size of each queue that a provider sends jobs to.
type Quota struct {
	ProviderID string
	Bytes      int64
}

// Insert adds a job in the open transaction in which run runs statements.
func Insert(
	run func(capability.Statement) (capability.Result, error), q capability.QueueName, j capability.Job, quota Quota,
) (id string, err error) {
	return insert(run, func() error {
		_, err := run(statement(schema))
		return err
	}, q, j, quota)
}

// InsertAlone is like [Insert], outside of a transaction.
func InsertAlone(
	run func(capability.Statement) (capability.Result, error), q capability.QueueName, j capability.Job, quota Quota,
) (id string, err error) {
	return insert(run, func() error {
		_, err := run(statement(schemaAlone))
		return err
	}, q, j, quota)
}

const schemaAlone = "BEGIN IMMEDIATE;" + schema + "COMMIT"

// insert adds a job. It calls create if the tables don't exist yet.
func insert(
	run func(capability.Statement) (capability.Result, error), create func() error,
	q capability.QueueName, j capability.Job, quota Quota,
) (id string, err error) {
	st := statement(insertJob, j.ID, q.Name, delayOf(j), j.Key, j.Data, quota.Bytes)
	r, err := run(st)
	if isMissing(err) {
		if err = create(); err == nil {
			r, err = run(st)
		}
	}
	if err != nil {
		return "", err
	}
	if rows := rowsOf(r); len(rows) > 0 {
		return rows[0].text(0), nil
	}
	return "", capability.Errorf(capability.Exhausted, "queue %s would exceed its quota of %s; let its workers catch up, "+
		"delete dead jobs with wasmatrix queue purge %[1]s, or run wasmatrix provider update %[3]s --set %[4]s=SIZE",
		q, humanize.IBytes(uint64(quota.Bytes)), quota.ProviderID, capability.ConfigQuota)
}

// delayOf returns the delay of a job in milliseconds, rounded up.
func delayOf(j capability.Job) int64 { return (j.Delay + time.Millisecond - 1).Milliseconds() }

// isMissing reports whether a statement has failed because the tables of jobs don't exist.
func isMissing(err error) bool {
	return err != nil && strings.Contains(err.Error(), "no such table: ") && strings.Contains(err.Error(), "wasmatrix_")
}

// statement returns a statement whose arguments are strings, bytes or values of int64.
func statement(text string, args ...any) capability.Statement {
	st := capability.Statement{Text: text}
	for _, arg := range args {
		var v capability.Value
		switch arg := arg.(type) {
		case string:
			v = capability.Value{Kind: capability.Text, Bytes: []byte(arg)}
		case []byte:
			v = capability.Value{Kind: capability.Blob, Bytes: arg}
		default:
			v = capability.Value{Kind: capability.Integer, Int: arg.(int64)} //nolint:forcetypeassert // see above
		}
		st.Args = st.Args.Append(v)
	}
	return st
}

// row is a row of a result.
type row []capability.Value

func rowsOf(r capability.Result) (all []row) {
	var next row
	for v := range r.Rows.All() {
		if next = append(next, v); len(next) == len(r.Columns) {
			all, next = append(all, next), nil
		}
	}
	return all
}

// text returns a column as valid UTF-8. People may have stored anything in it.
func (r row) text(n int) string { return strings.ToValidUTF8(string(r[n].Bytes), "\uFFFD") }

// jobColumns are the columns that [row.job] reads. The data must follow them.
const jobColumns = "id, attempt, failures, length(data), key, error, sent, due"

func (r row) job(state pb.JobState) *pb.Job {
	return &pb.Job{
		Id: r.text(0), State: state, Attempt: uint32(r[1].Int), Failures: uint32(r[2].Int), SizeBytes: uint64(r[3].Int),
		Key: r.text(4), LastError: r.text(5), SentAt: timestamppb.New(time.UnixMilli(r[6].Int)),
		DueAt: timestamppb.New(time.UnixMilli(r[7].Int)), Data: r[8].Bytes,
	}
}

package wasmsql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"io"
	"sync/atomic"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// sendJob is the statement with which [SendJob] reaches the connection of a transaction, which
// package sql hides. The driver handles it itself.
const sendJob = "SEND JOB -- wasmsql.SendJob needs a transaction of the driver wasmatrix"

// jobSender is set by [SendJob]. So a program without jobs doesn't import the function for them,
// and runs on nodes that lack it.
var jobSender atomic.Pointer[func(*conn, []driver.NamedValue) (driver.Rows, error)]

// SendJob adds a job to a queue as part of a transaction, and returns its id. The job exists only
// if the transaction commits. That must be in the replicated database of the queue's app, which is
// sql.Open("wasmatrix", "sql") for the instance's own app.
func SendJob(
	ctx context.Context, tx *sql.Tx, q wasmatrix.Jobs, data []byte, options ...wasmatrix.JobOption,
) (id string, err error) {
	send := (*conn).sendJob
	jobSender.Store(&send)
	var o abi.JobOptions
	for _, option := range options {
		option(&o)
	}
	err = tx.QueryRowContext(ctx, sendJob, q.Capability, q.Name, data, o.Key, o.Delay).Scan(&id)
	return id, err
}

// sendJob takes the arguments of [SendJob].
//
//nolint:forcetypeassert // see above
func (c *conn) sendJob(args []driver.NamedValue) (driver.Rows, error) {
	q := abi.Queue{Capability: args[0].Value.(string), Name: args[1].Value.(string)}
	o := abi.JobOptions{Key: args[3].Value.(string), Delay: args[4].Value.(int64)}
	id, err := q.Send(int64(c.number), args[2].Value.([]byte), o)
	return &sentJob{id}, err
}

// sentJob is a result with the id of a job.
type sentJob struct{ id string }

// Columns implements [driver.Rows].
func (*sentJob) Columns() []string { return []string{"id"} }

// Close implements [driver.Rows].
func (*sentJob) Close() error { return nil }

// Next implements [driver.Rows].
func (j *sentJob) Next(row []driver.Value) error {
	if j.id == "" {
		return io.EOF
	}
	row[0], j.id = j.id, ""
	return nil
}

//go:build !wasip1

package wasmatrixtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// queues is the engine of all providers of that type.
type queues struct {
	capability.Queues

	databases capability.SQL // that hold the jobs
}

// openQueues gives the providers of queues their engine, once the databases are open.
func (all providers) openQueues(t testing.TB) {
	t.Helper()
	open := sync.OnceValue(func() queues {
		databases, ok := all[capability.QueueDatabases].engine.(capability.SQL)
		if !ok {
			databases = sqltest.Open(t)
		}
		return queues{sqltest.Queues(t, databases), databases}
	})
	for id, p := range all {
		if p.providerType == capability.TypeQueue {
			all[id] = provider{p.kind, open()}
		}
	}
}

// databases returns the databases that hold the jobs.
func (e *Env) databases() capability.SQL {
	e.t.Helper()
	for _, p := range e.providers {
		if q, ok := p.engine.(queues); ok {
			return q.databases
		}
	}
	e.t.Fatal(`wasmatrixtest: there is no provider of the type queue; add "queue=queue:send" to Config.Grants`)
	return nil
}

func (h *host) QueueSend(id, queue string, data []byte, key string, delay, connection int64) abi.Answer {
	return h.call(func(ctx context.Context) (_ abi.Answer, err error) {
		s, job := h.sessionOf(id), capability.Job{Data: bytes.Clone(data), Key: key, Delay: milliseconds(delay)}
		var sent string
		if connection == abi.NoConnection {
			sent, err = s.SendJob(ctx, id, queue, job)
		} else {
			sent, err = s.SendJobIn(ctx, uint32(connection), id, queue, job)
		}
		return abi.Answer{Value: int32(len(sent)), Result: []byte(sent)}, err
	})
}

// Queue returns a queue to which the test can send jobs.
func (e *Env) Queue(provider, name string) wasmatrix.Jobs {
	e.t.Helper()
	return wasmatrix.Queue(e.reach(provider, capability.TypeQueue), name)
}

// Jobs returns the jobs that wait in a queue, in their order. That includes those with a delay.
func (e *Env) Jobs(queue string) []wasmatrix.Job {
	e.t.Helper()
	return e.jobs(queue, time.Now().Add(2*capability.MaxJobDelay))
}

// RunJobs passes each job that is due to the function that the guest gives to wasmatrix.Work, and
// returns their errors. Finished jobs leave the queue. Failed ones stay for the next call, without
// a backoff or a limit of attempts. The end of a job rolls back the guest's transactions.
func (e *Env) RunJobs(queue string, do func(wasmatrix.Job) error) (failures error) {
	e.t.Helper()
	e.serving.Lock()
	defer e.serving.Unlock()
	for _, job := range e.jobs(queue, time.Now().Add(time.Millisecond)) {
		last, change := e.host.guest.LastSubscription(), "DELETE FROM wasmatrix_jobs WHERE id = ?"
		if err := do(job); err != nil {
			failures = errors.Join(failures, fmt.Errorf("job %s: %w", job.ID, err))
			change = "UPDATE wasmatrix_jobs SET attempt = attempt + 1 WHERE id = ?"
		}
		e.host.endRequest(last)
		e.inQueue(queue, change, func(capability.QueueName) capability.Values { return text(job.ID) })
	}
	return failures
}

func (e *Env) jobs(queue string, due time.Time) (all []wasmatrix.Job) {
	e.t.Helper()
	const query = "SELECT id, attempt + 1, data FROM wasmatrix_jobs WHERE queue = ? AND state = 'waiting' AND due <= ? ORDER BY due"
	rows := e.inQueue(queue, query, func(q capability.QueueName) capability.Values {
		return text(q.Name).Append(capability.Value{Kind: capability.Integer, Int: due.UnixMilli()})
	})
	for len(rows) > 0 {
		var id, attempt, data capability.Value
		id, rows, _ = rows.Next()
		attempt, rows, _ = rows.Next()
		data, rows, _ = rows.Next()
		all = append(all, wasmatrix.Job{ID: string(id.Bytes), Queue: queue, Attempt: int(attempt.Int), Data: data.Bytes})
	}
	return all
}

// inQueue runs a statement in the database of a queue, and returns its rows.
func (e *Env) inQueue(queue, statement string, args func(capability.QueueName) capability.Values) capability.Values {
	e.t.Helper()
	q, err := capability.ParseQueue(e.host.caller.App, queue)
	if err != nil {
		e.t.Fatalf("wasmatrixtest: %v", err)
	}
	conn := e.databases().Connect(q.Database, false)
	defer conn.Close()
	r, err := conn.Run(e.host.life, capability.Statement{Text: statement, Args: args(q)})
	if err != nil && err.Error() != "no such table: wasmatrix_jobs" { // no job was sent
		e.t.Fatalf("wasmatrixtest: queue %s: %v", queue, err)
	}
	return r.Rows
}

func text(s string) capability.Values {
	return capability.Values{}.Append(capability.Value{Kind: capability.Text, Bytes: []byte(s)})
}

package capability

import (
	"context"
	"maps"
	"slices"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// SendJob adds a job to a queue, as described for [Queues]. It doesn't keep the job's data.
func (s *Session) SendJob(ctx context.Context, capabilityID, queue string, j Job) (id string, err error) {
	return s.send(ctx, capabilityID, queue, j, func(q QueueName) (*connection, error) {
		if len(s.writersOf(q, j.Guest)) > 0 {
			return nil, Errorf(InvalidRequest, "the job would wait for the guest's own transaction in database %s, which stores "+
				"the queue; send it in that transaction, or after its end", q.Database)
		}
		return nil, nil //nolint:nilnil // see send
	})
}

// SendJobIn is like SendJob, in the open transaction of the connection with a number. The job
// exists only if that commits.
func (s *Session) SendJobIn(ctx context.Context, number uint32, capabilityID, queue string, j Job) (id string, err error) {
	return s.send(ctx, capabilityID, queue, j, func(q QueueName) (*connection, error) {
		s.mu.Lock()
		c := s.connections[number]
		s.mu.Unlock()
		switch {
		case c == nil || !s.inTransaction(number):
			return nil, Errorf(InvalidRequest, "the connection is in no transaction; begin one, or send the job without a connection")
		case !s.holds(c, q):
			return nil, Errorf(InvalidRequest, "queue %s is stored in the replicated database %s of provider %s, and the "+
				"transaction is in another database; send the job after the commit", q, q.Database, QueueDatabases)
		}
		return c, nil
	})
}

// SendJobInTransaction is like SendJobIn, for the guest's only transaction in the queue's database.
func (s *Session) SendJobInTransaction(ctx context.Context, capabilityID, queue string, j Job) (id string, err error) {
	return s.send(ctx, capabilityID, queue, j, func(q QueueName) (*connection, error) {
		open := s.writersOf(q, j.Guest)
		if len(open) != 1 {
			return nil, Errorf(InvalidRequest, "the guest has %d open transactions that may write to the replicated database %s of "+
				"provider %s, which stores the queue; it needs exactly one", len(open), q.Database, QueueDatabases)
		}
		return open[0], nil
	})
}

// send checks and sends a job. in returns the connection in whose transaction to do that, or nil.
func (s *Session) send(
	ctx context.Context, capabilityID, queue string, j Job, in func(QueueName) (*connection, error),
) (id string, err error) {
	ctx, began, err := s.begin(ctx, TypeQueue, "send")
	if err != nil {
		return "", err
	}
	queues, q, err := s.queue(capabilityID, queue, &j)
	var c *connection
	if err == nil {
		c, err = in(q)
	}
	switch {
	case err != nil:
	case c == nil:
		id, err = queues.Send(ctx, q, j)
	default:
		id, err = queues.SendWith(func(st Statement) (Result, error) { return s.runAside(ctx, c, st) }, q, j)
	}
	return id, s.observed(ctx, TypeQueue, "send", capabilityID, began, err)
}

// queue checks a call that sends a job, and completes the job.
func (s *Session) queue(capabilityID, name string, j *Job) (_ Queues, q QueueName, err error) {
	right, err := s.rights.Load().Of(capabilityID, TypeQueue)
	if err != nil {
		return nil, q, err
	}
	if q, err = right.Queue(&s.caller, name); err != nil {
		return nil, q, err
	}
	if err := j.complete(); err != nil {
		return nil, q, err
	}
	queues, err := Find[Queues](s.directory, Call{Caller: &s.caller, Grant: right.Grant})
	return queues, q, err
}

// holds reports whether a connection leads to the database that stores a queue.
func (s *Session) holds(c *connection, q QueueName) bool {
	return c.CapabilityID == QueueDatabases && c.dialect == SQLite && s.databaseOf(c) == q.Database
}

// writersOf returns a guest's connections with a transaction that may write to the database of a
// queue. It must not lock those of other guests, whose statements may wait for this guest's commit.
func (s *Session) writersOf(q QueueName, guest int) []*connection {
	s.mu.Lock()
	all := slices.Collect(maps.Values(s.connections))
	s.mu.Unlock()
	return slices.DeleteFunc(all, func(c *connection) bool {
		if c.Guest != guest || !s.holds(c, q) {
			return true
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		return !c.transaction.open || c.last.readOnly
	})
}

// runAside runs a statement in the transaction of a connection. It leaves last_insert_rowid() and
// changes() as they are.
func (s *Session) runAside(ctx context.Context, c *connection, st Statement) (Result, error) {
	c.mu.Lock()
	last := c.last
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.last = last
	}()
	st.ReadOnly = last.readOnly
	return s.Run(ctx, c.Connection, st)
}

// ClaimJobs waits for jobs. The session must have the queue's [WorkGrant].
func (s *Session) ClaimJobs(ctx context.Context, capabilityID string, c *pb.ClaimJobs) (*pb.ClaimedJobs, error) {
	queues, q, err := s.work(capabilityID, c.GetName())
	if err != nil {
		return nil, err
	}
	return queues.Claim(ctx, q, c)
}

// ReportJobs reports running and ended jobs. The session must have the queue's [WorkGrant].
func (s *Session) ReportJobs(ctx context.Context, capabilityID string, r *pb.ReportJobs) (*pb.ReportedJobs, error) {
	queues, q, err := s.work(capabilityID, r.GetName())
	if err != nil {
		return nil, err
	}
	return queues.Report(ctx, q, r)
}

func (s *Session) work(capabilityID, name string) (_ Queues, q QueueName, err error) {
	right, err := s.rights.Load().Of(capabilityID, TypeQueue)
	if err != nil {
		return nil, q, err
	}
	if q, err = ParseQueue("", name); err != nil {
		return nil, q, err
	}
	if !slices.Contains(right.Grant.GetPermissions(), queueWork+q.String()) {
		return nil, q, Errorf(PermissionDenied, "instance %s is no worker of queue %s", s.caller.InstanceID, q)
	}
	queues, err := Find[Queues](s.directory, Call{Caller: &s.caller, Grant: right.Grant})
	return queues, q, err
}

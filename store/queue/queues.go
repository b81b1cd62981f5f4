package queue

import (
	"context"
	"crypto/rand"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// Queues are all queues of the cluster. Unless this node leads the databases, their methods return
// an error that wraps [replica.ErrAgain]. All calls may be repeated.
type Queues struct {
	group  *replica.Group
	limits func() replica.Limits
	lease  time.Duration

	life context.Context //nolint:containedctx // of the dispatchers
	end  context.CancelFunc
	work sync.WaitGroup

	without   without
	nextCheck sync.Map // when the totals of a database with many jobs are compared again, by its name
	counted   counted

	mu          sync.Mutex // guards dispatchers; comes before their locks
	dispatchers map[capability.QueueName]*dispatcher
}

// New returns the queues in a group of databases. limits returns the current settings of the
// provider [capability.QueueDatabases].
func New(group *replica.Group, limits func() replica.Limits) *Queues {
	qs := &Queues{group: group, limits: limits, lease: capability.JobLease, dispatchers: map[capability.QueueName]*dispatcher{}}
	qs.life, qs.end = context.WithCancel(context.Background())
	return qs
}

// Close ends the dispatchers, and waits for them.
func (qs *Queues) Close() {
	qs.mu.Lock()
	qs.end()
	qs.mu.Unlock()
	qs.work.Wait()
}

// Provider returns the queues as a provider with a quota sees them.
func (qs *Queues) Provider(quota Quota) capability.Queues { return provider{qs, quota} }

type provider struct {
	*Queues

	quota Quota
}

// Send implements [capability.Queues]. The job's id is also that of the call, so the voters
// recognize a repetition even if the job has been finished since.
func (p provider) Send(ctx context.Context, q capability.QueueName, j capability.Job) (string, error) {
	id, err := uuid.Parse(j.ID)
	if err != nil {
		return "", capability.Errorf(capability.InvalidRequest, "the id of the job: %w", err)
	}
	db := p.open(q.Database)
	defer db.Close()
	limits := db.limits()
	run := func(st capability.Statement) (capability.Result, error) {
		r, _, err := db.Run(ctx, replica.Call{ID: id}, st, limits)
		return r, err
	}
	create := func() error {
		_, _, err := db.Run(ctx, newCall(), statement(schemaAlone), limits)
		return err
	}
	if len(j.Next) > 0 { // without tables or room for all, the first job goes alone
		switch r, err := run(insertSeveral(q, j, p.quota)); {
		case err == nil && len(r.Rows) > 0:
			return rowsOf(r)[0].text(0), nil
		case err != nil && !isMissing(err) && capability.FromError(err).Status != capability.Exhausted:
			return "", err
		}
	}
	sent, err := insert(run, create, q, j, p.quota)
	if err == nil || capability.FromError(err).Status != capability.Exhausted {
		return sent, err
	}
	if err := p.checkTotals(ctx, q.Database, db); err != nil {
		return "", err
	}
	return insert(run, create, q, j, p.quota)
}

// SendWith implements [capability.Queues].
func (p provider) SendWith(
	run func(capability.Statement) (capability.Result, error), q capability.QueueName, j capability.Job,
) (string, error) {
	return Insert(run, q, j, p.quota)
}

// Claim implements [capability.Queues].
func (qs *Queues) Claim(ctx context.Context, q capability.QueueName, c *pb.ClaimJobs) (*pb.ClaimedJobs, error) {
	d, err := qs.dispatcher(q)
	if err != nil {
		return nil, err
	}
	jobs, err := d.claim(ctx, c)
	return &pb.ClaimedJobs{Jobs: jobs}, err
}

// Report implements [capability.Queues].
func (qs *Queues) Report(ctx context.Context, q capability.QueueName, r *pb.ReportJobs) (*pb.ReportedJobs, error) {
	d, err := qs.dispatcher(q)
	if err != nil {
		return nil, err
	}
	revoked, err := d.report(ctx, r)
	return &pb.ReportedJobs{Revoked: revoked}, err
}

var errEnded = capability.Errorf(capability.Unavailable, "%w", fmt.Errorf("%w: its dispatcher has ended", replica.ErrAgain))

// dispatcher returns the dispatcher of a queue, and starts it if necessary.
func (qs *Queues) dispatcher(q capability.QueueName) (*dispatcher, error) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if qs.life.Err() != nil {
		return nil, errEnded
	}
	d := qs.dispatchers[q]
	if d == nil {
		d = newDispatcher(qs.open(q.Database), q.Name, qs.lease, qs.group.Clock)
		qs.dispatchers[q] = d
		qs.work.Go(func() {
			d.err = d.run(qs.life)
			qs.mu.Lock()
			delete(qs.dispatchers, q)
			qs.mu.Unlock()
			d.db.Close()
			close(d.ended)
		})
	}
	return d, nil
}

// database is a connection to a database with queues, for one term of the leader.
type database struct {
	*replica.Conn

	limits func() replica.Limits
}

func (qs *Queues) open(name string) database {
	return database{qs.group.Connect(capability.QueueDatabases, name), func() replica.Limits {
		l := qs.limits()
		l.Owner = name
		return l
	}}
}

// do runs a statement that adds no job. It ignores the database's quota: a full database must not
// keep its jobs from finishing.
func (db database) do(ctx context.Context, text string, args ...any) (capability.Result, error) {
	limits := db.limits()
	limits.Quota = math.MaxInt64 / 4 // temporary files may have a multiple of it
	r, _, err := db.Run(ctx, newCall(), statement(text, args...), limits)
	return r, err
}

// rows is like do, and returns no rows if no job was ever sent.
func (db database) rows(ctx context.Context, text string, args ...any) ([]row, error) {
	r, err := db.do(ctx, text, args...)
	if isMissing(err) {
		return nil, nil
	}
	return rowsOf(r), err
}

func newCall() (call replica.Call) {
	rand.Read(call.ID[:])
	return call
}

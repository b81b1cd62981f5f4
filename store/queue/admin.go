package queue

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

const (
	// fewDatabases is up to how many databases [Queues.List] looks into all. Beyond that, it skips
	// those that an app has created for its tenants, unless workers ask for their jobs.
	fewDatabases = 1000
	// How many jobs a list has for each state, and how many bytes of their data.
	usualListed, mostListed, listedData = 100, 1000, 256
	// mostChanged is how many jobs one call retries, releases or purges.
	mostChanged = 2000
)

const describeQueues = `SELECT name, jobs, dead, bytes,
(SELECT count(*) FROM wasmatrix_jobs WHERE queue = q.name AND state = 'running'),
(SELECT min(due) FROM wasmatrix_jobs WHERE queue = q.name AND state = 'waiting'),
(SELECT count(*) FROM wasmatrix_jobs WHERE queue = q.name AND state = 'held')
FROM wasmatrix_queues AS q`

// without remembers the databases that have no queues, with the number of their transactions.
type without struct {
	mu    sync.Mutex // held during a list
	known map[string]uint64
}

// List returns the queues that have had jobs or have workers, sorted by name.
func (qs *Queues) List(ctx context.Context) ([]*pb.Queue, error) {
	all, worked := qs.withWorkers(), map[string]bool{}
	for q := range all {
		worked[q.Database] = true
	}
	databases, err := qs.group.Select(ctx, func(i *replica.Info) bool {
		ofObject := strings.HasSuffix(i.Name, fact.ObjectEnding) && i.Owner != i.Name && !worked[i.Name]
		return i.Provider == capability.QueueDatabases && !ofObject
	})
	if err != nil {
		return nil, err
	}
	qs.without.mu.Lock()
	defer qs.without.mu.Unlock()
	none := map[string]uint64{}
	for _, db := range databases {
		if len(databases) > fewDatabases && db.Owner != "" && db.Owner != db.Name && !worked[db.Name] {
			continue
		}
		found := false
		if qs.without.known[db.Name] != db.Transactions || db.Transactions == 0 {
			if found, err = qs.describe(ctx, db.Name, all); err != nil {
				return nil, err
			}
		}
		if !found {
			none[db.Name] = db.Transactions
		}
	}
	qs.without.known = none
	return slices.SortedFunc(maps.Values(all), func(a, b *pb.Queue) int { return strings.Compare(a.GetName(), b.GetName()) }), nil
}

// withWorkers returns the queues for whose jobs workers ask.
func (qs *Queues) withWorkers() map[capability.QueueName]*pb.Queue {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	all := map[capability.QueueName]*pb.Queue{}
	for q, d := range qs.dispatchers {
		d.mu.Lock()
		if workers, _ := d.workersLocked(); workers > 0 {
			all[q] = &pb.Queue{Name: q.String(), Workers: uint32(workers)}
		}
		d.mu.Unlock()
	}
	return all
}

// describe adds the queues of a database to all, and reports whether it has any.
func (qs *Queues) describe(ctx context.Context, database string, all map[capability.QueueName]*pb.Queue) (bool, error) {
	db := qs.open(database)
	defer db.Close()
	if err := qs.checkTotals(ctx, database, db); err != nil {
		return false, err
	}
	rows, err := db.rows(ctx, describeQueues)
	for _, r := range rows {
		q := capability.QueueName{Database: database, Name: r.text(0)}
		one := &pb.Queue{
			Name: q.String(), Workers: all[q].GetWorkers(), Dead: uint64(max(r[2].Int, 0)), SizeBytes: uint64(max(r[3].Int, 0)),
			Running: uint64(r[4].Int), Held: uint64(r[6].Int), Waiting: uint64(max(r[1].Int-r[2].Int-r[4].Int-r[6].Int, 0)),
		}
		if lag := time.Since(time.UnixMilli(r[5].Int)); r[5].Kind == capability.Integer && lag > 0 {
			one.Lag = durationpb.New(lag)
		}
		all[q] = one
	}
	return len(rows) > 0, err
}

// Jobs returns some jobs of a queue, as described for the RPC ListJobs.
func (qs *Queues) Jobs(ctx context.Context, q capability.QueueName, req *pb.ListJobsRequest) (*pb.ListJobsResponse, error) {
	all := qs.withWorkers()
	if _, err := qs.describe(ctx, q.Database, all); err != nil {
		return nil, err
	}
	resp := &pb.ListJobsResponse{Queue: all[q]}
	db := qs.open(q.Database)
	defer db.Close()
	limit := min(cmp.Or(int64(req.GetLimit()), usualListed), mostListed)
	for _, state := range []pb.JobState{
		pb.JobState_JOB_STATE_RUNNING, pb.JobState_JOB_STATE_WAITING, pb.JobState_JOB_STATE_HELD, pb.JobState_JOB_STATE_DEAD,
	} {
		if cmp.Or(req.GetState(), state) != state {
			continue
		}
		order := "due"
		if state == pb.JobState_JOB_STATE_DEAD {
			order = "due DESC"
		}
		rest, size, last := "ORDER BY "+order+" LIMIT ?", int64(listedData), any(limit)
		if req.GetId() != "" {
			rest, size, last = "AND id = ?", math.MaxInt32/2, req.GetId()
		}
		rows, err := db.rows(ctx, "SELECT "+jobColumns+", substr(data, 1, ?) FROM wasmatrix_jobs "+
			"WHERE queue = ? AND state = ? "+rest, size, q.Name, states[state], last)
		if err != nil {
			return nil, err
		}
		for _, r := range rows {
			resp.Jobs = append(resp.Jobs, r.job(state))
		}
	}
	return resp, nil
}

// Change retries, releases or purges jobs, as described for the RPC ChangeJobs.
func (qs *Queues) Change(ctx context.Context, q capability.QueueName, req *pb.ChangeJobsRequest) (*pb.ChangeJobsResponse, error) {
	chosen, args := "queue = ?", []any{q.Name}
	switch ids, state := req.GetIds(), states[req.GetState()]; {
	case len(ids) > mostChanged:
		return nil, capability.Errorf(capability.InvalidRequest, "%d ids of jobs are too many; the limit is %d", len(ids), mostChanged)
	case len(ids) > 0:
		list, _ := json.Marshal(ids) //nolint:errchkjson // strings
		chosen, args = "+queue = ? AND id IN (SELECT value FROM json_each(?))", append(args, string(list))
	case state != "":
		chosen, args = "queue = ? AND state = ?", append(args, state)
	case req.GetState() != pb.JobState_JOB_STATE_UNSPECIFIED:
		return nil, capability.Errorf(capability.InvalidRequest, "unknown state %d of jobs", req.GetState())
	}
	var change string
	switch req.GetAction() {
	case pb.ChangeJobsRequest_ACTION_RETRY: // a newer job may have the key of a dead one
		change = "UPDATE wasmatrix_jobs SET state = 'waiting', failures = 0, key = iif(state = 'dead', NULL, key), due = " + now
		chosen += " AND (+state IN ('dead', 'held') OR +state = 'waiting' AND +due > " + now + ")"
	case pb.ChangeJobsRequest_ACTION_RELEASE:
		change = "UPDATE wasmatrix_jobs SET state = 'waiting'"
		chosen += " AND +state = 'held'"
	case pb.ChangeJobsRequest_ACTION_PURGE:
		change = "DELETE FROM wasmatrix_jobs"
	default:
		return nil, capability.Errorf(capability.InvalidRequest, "the request must retry, release or purge the jobs")
	}
	db := qs.open(q.Database)
	defer db.Close()
	r, err := db.do(ctx, change+" WHERE rowid IN (SELECT rowid FROM wasmatrix_jobs WHERE "+chosen+" LIMIT ?)",
		append(args, int64(mostChanged))...)
	if err != nil && !isMissing(err) {
		return nil, err
	}
	return &pb.ChangeJobsResponse{Changed: uint64(r.Changes), More: r.Changes == mostChanged && len(req.GetIds()) == 0}, nil
}

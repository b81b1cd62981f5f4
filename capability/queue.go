package capability

import (
	"cmp"
	"context"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Limits of jobs.
const (
	MaxJob      = 256 << 10 // bytes of its data
	MaxJobKey   = 512       // bytes
	MaxJobDelay = 365 * 24 * time.Hour
	MaxNextJobs = 99 // that follow a job in one call
)

// Times that workers and the leader of the databases agree on.
const (
	// ClaimWait is how long a claim waits for jobs.
	ClaimWait = 2 * time.Second
	// ReportEvery is how often a worker must report the jobs that it runs.
	ReportEvery = time.Second
	// JobLease is how long a job stays with a worker that doesn't report it.
	JobLease = 5 * time.Second
)

// QueueDatabases is the id of the provider whose replicated databases hold all jobs.
const QueueDatabases = TypeSQL

// Queues stores jobs, and gives them to workers. Errors are [*Error].
type Queues interface {
	// Send adds a job durably. It returns the job's id, or that of another job with the same key.
	Send(ctx context.Context, q QueueName, j Job) (id string, err error)
	// SendWith is like Send, but runs its statements in an open transaction of the queue's database.
	SendWith(run func(Statement) (Result, error), q QueueName, j Job) (id string, err error)
	// Claim waits for jobs for up to [ClaimWait].
	Claim(ctx context.Context, q QueueName, c *pb.ClaimJobs) (*pb.ClaimedJobs, error)
	// Report renews the leases of running jobs, and returns when the outcomes are durable.
	Report(ctx context.Context, q QueueName, r *pb.ReportJobs) (*pb.ReportedJobs, error)
}

// QueueName identifies a queue.
type QueueName struct {
	// Database stores the jobs. It has the name of the queue's app, or else of the queue.
	Database string
	Name     string
}

// ParseQueue parses APP/NAME or NAME. The latter belongs to app, which is empty outside of apps.
func ParseQueue(app, text string) (QueueName, error) {
	q := QueueName{Database: cmp.Or(app, text), Name: text}
	if database, name, ok := strings.Cut(text, "/"); ok {
		q = QueueName{Database: database, Name: name}
	}
	if !bucketPattern.MatchString(q.Database) || !bucketPattern.MatchString(q.Name) {
		return q, Errorf(InvalidRequest,
			"invalid queue %q; want NAME or APP/NAME, each with 1 to 64 letters, digits, dots, dashes or underscores", clip(text))
	}
	return q, nil
}

// String returns the name as people write it outside of apps.
func (q QueueName) String() string {
	if q.Database == q.Name {
		return q.Name
	}
	return q.Full()
}

// Full returns the name that means this queue everywhere.
func (q QueueName) Full() string { return q.Database + "/" + q.Name }

// Job is a job that is being sent.
type Job struct {
	// ID is a UUID, by which a repeated call is recognized. The session fills in an empty one.
	ID   string
	Data []byte
	// Key prevents duplicates: while a job with the same key waits or runs, this one isn't added.
	Key   string
	Delay time.Duration
	// Next has further jobs for the same queue, if none has a key. To save round trips, [Queues.Send]
	// may add all of them, too. It then returns the id of the last one.
	Next []Job
	// Guest is the sender, as in [Connection]. Only the session uses it.
	Guest int
}

// complete gives a job an id. It returns an error if the job is malformed or exceeds a limit.
func (j *Job) complete() error {
	if j.ID == "" {
		j.ID = uuid.Must(uuid.NewV7()).String() // crypto/rand never fails
	}
	switch id, err := uuid.Parse(j.ID); {
	case err != nil || id.String() != j.ID:
		return Errorf(InvalidRequest, "invalid id %q of a job; want a UUID in lower case", clip(j.ID))
	case len(j.Data) > MaxJob:
		return JobTooLarge(len(j.Data))
	case len(j.Key) > MaxJobKey:
		return Errorf(Exhausted, "the key of the job has %d bytes; the limit is %d", len(j.Key), MaxJobKey)
	case !utf8.ValidString(j.Key) || strings.ContainsRune(j.Key, 0):
		return Errorf(InvalidRequest, "the key of the job is not text in UTF-8; encode binary data in hex")
	case j.Delay < 0 || j.Delay > MaxJobDelay:
		return Errorf(InvalidRequest, "invalid delay %s of a job; want from 0s to %s", j.Delay, shortDuration(MaxJobDelay))
	case len(j.Next) > MaxNextJobs:
		return Errorf(Exhausted, "%d jobs follow in the same call; the limit is %d", len(j.Next), MaxNextJobs)
	}
	for n := range j.Next {
		if j.Key != "" || j.Next[n].Key != "" {
			return Errorf(InvalidRequest, "a job with a key needs a call of its own")
		}
		if err := j.Next[n].complete(); err != nil {
			return err
		}
	}
	return nil
}

// JobTooLarge returns the error for a job with more than [MaxJob] bytes.
func JobTooLarge(size int) error {
	return Errorf(Exhausted, "the job has %d bytes; the limit is %d: store the data elsewhere, and send its name", size, MaxJob)
}

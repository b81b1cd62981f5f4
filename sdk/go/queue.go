package wasmatrix

import (
	"io"
	"os"
	"strconv"
	"time"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// Jobs is a queue of jobs.
type Jobs struct {
	// Capability is the id of the provider, and Name that of the queue.
	Capability, Name string
}

// Queue returns a queue of the instance's app. Others are named APP/NAME, and need the permission
// queue:send:APP/NAME.
func Queue(capability, name string) Jobs { return Jobs{capability, name} }

// JobOption is an option of a job: [Delay] or [Key].
type JobOption func(*abi.JobOptions)

// Delay lets a job start only after this time.
func Delay(d time.Duration) JobOption {
	return func(o *abi.JobOptions) { o.Delay = abi.Milliseconds(d) }
}

// Key prevents duplicates. While a job with this key waits or runs, sending another one adds
// nothing, and returns the id of the first.
func Key(key string) JobOption { return func(o *abi.JobOptions) { o.Key = key } }

// Send adds a job and returns its id. The job is durable then, and runs at least once. After
// [ErrTimeout], it may exist. To send a job in a transaction, use wasmsql.SendJob.
func (q Jobs) Send(data []byte, options ...JobOption) (id string, err error) {
	var o abi.JobOptions
	for _, option := range options {
		option(&o)
	}
	return abi.Queue(q).Send(abi.NoConnection, data, o)
}

// Job is the job for which a guest runs.
type Job struct {
	ID      string // the same in all attempts
	Queue   string
	Attempt int // 1 for the first
	Data    []byte
}

// Work is the main function of a guest that runs with --queue. If do returns nil, the job is
// finished when the guest ends. An error ends the guest with exit code 1, and the job is retried.
func Work(do func(Job) error) {
	job := Job{ID: os.Getenv("WASMATRIX_JOB_ID"), Queue: os.Getenv("WASMATRIX_QUEUE")}
	job.Attempt, _ = strconv.Atoi(os.Getenv("WASMATRIX_JOB_ATTEMPT")) // the node sets it with the id
	withInput(job.ID, "job; run it with --queue NAME", func(data []byte) error {
		job.Data = data
		return do(job)
	})
}

// OnMessage is the main function of a guest that runs with --on-message. An error ends the guest
// with exit code 1.
func OnMessage(do func(subject string, data []byte) error) {
	subject := os.Getenv("WASMATRIX_SUBJECT")
	withInput(subject, "message; run it with --on-message SUBJECT", func(data []byte) error { return do(subject, data) })
}

// withInput passes standard input to do, unless the variable that describes the input is empty.
func withInput(variable, missing string, do func([]byte) error) {
	var data []byte
	err := error(&Error{Status: ErrInvalidRequest.Status, Message: "this guest has no " + missing})
	if variable != "" {
		data, err = io.ReadAll(os.Stdin)
	}
	if err == nil {
		err = do(data)
	}
	if err != nil {
		_, _ = os.Stderr.WriteString(err.Error() + "\n") // the exit code tells of the failure in any case
		os.Exit(1)                                       //nolint:forbidigo // this is the guest's main
	}
}

package api

import (
	"strings"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Queue is a queue of jobs.
type Queue struct {
	// APP/NAME, or NAME outside of apps.
	Name string `json:"name"`
	// Waiting jobs include those with a delay.
	Waiting uint64 `json:"waiting"`
	Running uint64 `json:"running"`
	Dead    uint64 `json:"dead"`
	// Held jobs have come with a restore or a load, and run only when they are released.
	Held uint64 `json:"held"`
	// What its jobs count against the quota.
	SizeBytes uint64 `json:"size_bytes"`
	// For how long the next job has been due.
	LagSeconds float64 `json:"lag_seconds"`
	// The instances that ask for its jobs.
	Workers uint32 `json:"workers"`
}

// Job is a job that hasn't been finished.
type Job struct {
	ID string `json:"id"`
	// "waiting", "running", "held" or "dead".
	State string `json:"state"`
	// How often it was started, and how often it has failed since it was sent or retried.
	Attempt  uint32 `json:"attempt"`
	Failures uint32 `json:"failures"`
	// The first 256 bytes of its data, as text. It and the key are empty for viewers.
	Data      string     `json:"data"`
	SizeBytes uint64     `json:"size_bytes"`
	Key       string     `json:"key"`
	LastError string     `json:"last_error"`
	SentAt    *time.Time `json:"sent_at"`
	// When it may start, or when it died.
	DueAt *time.Time `json:"due_at"`
}

// FromQueues converts a list of queues.
func FromQueues(all []*pb.Queue) []Queue {
	list := make([]Queue, 0, len(all))
	for _, q := range all {
		list = append(list, Queue{
			Name: q.GetName(), Waiting: q.GetWaiting(), Running: q.GetRunning(), Dead: q.GetDead(), SizeBytes: q.GetSizeBytes(),
			LagSeconds: q.GetLag().AsDuration().Seconds(), Workers: q.GetWorkers(), Held: q.GetHeld(),
		})
	}
	return list
}

// FromJobs converts a list of jobs.
func FromJobs(all []*pb.Job) []Job {
	list := make([]Job, 0, len(all))
	for _, j := range all {
		list = append(list, Job{
			ID: j.GetId(), State: word(j.GetState().String(), "JOB_STATE_"), Attempt: j.GetAttempt(), Failures: j.GetFailures(),
			Data: strings.ToValidUTF8(string(j.GetData()), "\uFFFD"), SizeBytes: j.GetSizeBytes(), Key: j.GetKey(),
			LastError: j.GetLastError(), SentAt: timeOf(j.GetSentAt()), DueAt: timeOf(j.GetDueAt()),
		})
	}
	return list
}

// Work describes the jobs or messages that start the guests of an instance. It may return "".
func Work(queue, subject string) string {
	switch {
	case queue != "":
		return "jobs of " + queue
	case subject != "":
		return "messages to " + subject
	}
	return ""
}

package bindings

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// contentTypes are those of messages. A job's data is just the content, so that any guest can read
// it. Its id has the index of the type: it is a UUID of version 8 that is laid out like one of
// version 7, with the index as its last byte.
var contentTypes = []string{"json", "text", "bytes", "v8"}

const typedID = 8

// queueSend takes a queue, and a list with the content, its type and the delay in seconds of each
// message.
func queueSend(c *native.Call) (any, error) {
	name, list := c.Text(0), c.List(1)
	var jobs []capability.Job
	for fields := range slices.Chunk(list, 3) {
		c.Yield()
		job, err := jobOf(&native.Call{Run: c.Run, Args: fields})
		if err != nil {
			return nil, err
		}
		jobs = append(jobs, job)
	}
	p, err := providerOf(c, capability.TypeQueue)
	if err != nil {
		return nil, err
	}
	caller := p.session.Caller()
	o := &outbox{provider: p, queue: cmp.Or(name, caller.Database()), jobs: jobs}
	last, from := native.State[lastOutbox](c.Run), 0
	return c.Overlap(native.Request{
		Store: native.Jobs, Writes: true, Size: native.SizeOfAll(list),
		Keep: func() {
			if q := c.LastGathered(); q != nil && q.Store == native.Jobs && last.queue == o.queue {
				o, from = last.outbox, len(last.jobs)
				o.jobs = append(o.jobs, jobs...)
			}
			last.outbox = o
		},
		Do: func(ctx context.Context, _ int) (any, error) {
			last.outbox = nil
			if err := c.AwaitFiles(ctx); err != nil {
				return nil, err
			}
			return nil, o.send(ctx, from, from+len(jobs))
		},
	})
}

// pendingJob is a job that is sent in a transaction.
type pendingJob struct {
	capability.Job
	provider

	queue string
}

// pendingJobOf reads the arguments of [queueSendWithin].
func pendingJobOf(c *native.Call) (j *pendingJob, err error) {
	j = &pendingJob{queue: c.Text(3)}
	if j.Job, err = jobOf(c); err == nil {
		j.Key = c.Text(4)
		j.provider, err = providerOf(c, capability.TypeQueue)
	}
	return j, err
}

// queueSendWithin sends a job in the open transaction of node:sqlite. It takes the fields of a
// message, a queue and a key.
func queueSendWithin(c *native.Call) (any, error) {
	j, err := pendingJobOf(c)
	if err != nil {
		return nil, err
	}
	return blocking(c, func(ctx context.Context) (any, error) {
		return j.session.SendJobInTransaction(ctx, j.id, j.queue, j.Job)
	})
}

func jobOf(message *native.Call) (job capability.Job, err error) {
	data, ok := wholeBody(message, 0)
	contentType := slices.Index(contentTypes, message.Text(1))
	delay, err := delayOf(message.Number(2))
	switch {
	case !ok || contentType < 0:
		return job, native.TypeError("a message needs text or bytes, and a content type")
	case len(data) > capability.MaxJob:
		return job, capability.JobTooLarge(len(data))
	case err != nil:
		return job, err
	}
	id, err := uuid.NewV7()
	id[6], id[15] = typedID<<4|id[6]&0x0f, byte(contentType)
	return capability.Job{ID: id.String(), Data: bytes.Clone(data), Delay: delay, Guest: message.GuestOfSession()}, err
}

func delayOf(seconds float64) (time.Duration, error) {
	if !(seconds >= 0 && seconds <= capability.MaxJobDelay.Seconds()) {
		return 0, native.RangeError("delaySeconds is %v: want from 0 to %.0f", seconds, capability.MaxJobDelay.Seconds())
	}
	return time.Duration(seconds * float64(time.Second)), nil
}

// queueBatch returns each Job of queue.ts that the run is for.
func queueBatch(c *native.Call) (any, error) {
	if c.Stdin == nil {
		return nil, native.TypeError("this guest has no job")
	}
	if c.Batch == nil {
		data, err := blocking(c, func(context.Context) ([]byte, error) {
			return io.ReadAll(io.LimitReader(c.Stdin, int64(c.MemoryLimit)))
		})
		if err != nil {
			return nil, err
		}
		attempt, _ := strconv.Atoi(c.Env["WASMATRIX_JOB_ATTEMPT"]) // messages of a subject have none
		c.Batch = []*native.Job{{ID: c.Env["WASMATRIX_JOB_ID"], Attempt: max(attempt, 1), Data: data}}
	}
	queue, all := cmp.Or(c.Env["WASMATRIX_QUEUE"], c.Env["WASMATRIX_SUBJECT"]), make([]any, len(c.Batch))
	for n, job := range c.Batch {
		id, err := uuid.Parse(job.ID)
		if err != nil { // nor do they have an id
			id = uuid.Must(uuid.NewV7())
		}
		sent := int64(binary.BigEndian.Uint64(id[:]) >> 16)
		all[n] = []any{queue, id.String(), job.Attempt, sent, contentTypeOf(id, job.Data), job.Data}
	}
	return all, nil
}

func queueVerdict(c *native.Call) (any, error) {
	n := c.Int(0)
	if n < 0 || n >= len(c.Batch) {
		return nil, native.RangeError("the batch has no job %d", n)
	}
	if c.Batch[n].Done = c.Bool(1); !c.Has(2) {
		return nil, nil
	}
	delay, err := delayOf(c.Number(2))
	if err == nil {
		c.Batch[n].Delay = &delay
	}
	return nil, err
}

// contentTypeOf guesses the type of a job that no script has sent. Only objects and arrays count as
// JSON, because a number may be a name, or have too many digits.
func contentTypeOf(id uuid.UUID, data []byte) string {
	switch start := bytes.TrimSpace(data); {
	case id.Version() == typedID && int(id[15]) < len(contentTypes):
		return contentTypes[id[15]]
	case !utf8.Valid(data):
		return "bytes"
	case bytes.IndexAny(start, "{[") == 0 && json.Valid(data):
		return "json"
	}
	return "text"
}

package agent

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// sweepEvery is the interval between searches for expired records.
	sweepEvery = 10 * time.Second
	// keepAtLeast is how long a record is kept even if there are more than maxRecords. A client
	// that retries a start must find its instances, however many it started.
	keepAtLeast = time.Minute
	// hardFactor times maxRecords is the absolute maximum number of records.
	hardFactor = 10
)

// retention tracks the ended instances whose records are still kept, oldest first. It also tracks
// instances that have moved to other nodes, of which only the output is left.
type retention struct {
	maxAge     time.Duration
	maxRecords int
	maxLogs    int

	ended []endedInstance
	logs  int // how many of the newest still have their output
	moved []endedInstance
}

// endedInstance identifies an ended instance and its output.
type endedInstance struct {
	id         string
	generation uint64
	at         time.Time
	out        *output // nil if it was dropped
}

// add adds an ended instance. It returns the instance whose output must be dropped, if any.
func (r *retention) add(t endedInstance) (dropped endedInstance, ok bool) {
	r.ended = append(r.ended, t)
	r.logs++
	if r.logs <= r.maxLogs {
		return endedInstance{}, false
	}
	r.logs--
	oldest := &r.ended[len(r.ended)-1-r.maxLogs]
	dropped = *oldest
	oldest.out = nil
	return dropped, true
}

// expired removes and returns the instances whose records have expired.
func (r *retention) expired(now time.Time) []endedInstance {
	n := 0
	for n < len(r.ended) {
		age := now.Sub(r.ended[n].at)
		left := len(r.ended) - n
		tooMany := left > r.maxRecords && age >= keepAtLeast || left > hardFactor*r.maxRecords
		if age < r.maxAge && !tooMany {
			break
		}
		n++
	}
	gone := r.ended[:n:n]
	r.ended = append([]endedInstance(nil), r.ended[n:]...)
	r.logs = min(r.logs, len(r.ended))
	return gone
}

// withdraw removes an instance that could not be started, without a trace.
func (a *Agent) withdraw(i *instance) {
	a.mu.Lock()
	if a.live[i.id] == i {
		delete(a.live, i.id)
		delete(a.outputs, i.id)
	}
	a.recorder.forget(i.id, i.generation, false, nil)
	a.mu.Unlock()
}

// retire removes an instance that has ended, and publishes its last record in the same step.
func (a *Agent) retire(i *instance, rec *pb.Instance, event *pb.Event) {
	a.mu.Lock()
	i.mu.Lock()
	i.followLocked(rec)
	if a.live[i.id] == i { // otherwise a higher generation has replaced it
		delete(a.live, i.id)
	}
	if i.moved {
		a.recorder.forget(i.id, i.generation, true, event)
		a.retainMovedLocked(endedInstance{id: i.id, generation: i.generation, at: time.Now(), out: i.out})
	} else if a.recorder.put(rec, event) && fact.Ended(rec.GetStatus()) {
		a.retainLocked(endedInstance{id: i.id, generation: i.generation, at: time.Now(), out: i.out})
	}
	i.mu.Unlock()
	a.mu.Unlock()
}

// sweep removes expired records until ctx ends.
func (a *Agent) sweep(ctx context.Context) error {
	for retry.Pause(ctx, sweepEvery) {
		a.mu.Lock()
		a.forgetLocked(time.Now())
		a.mu.Unlock()
	}
	return ctx.Err()
}

func (a *Agent) forgetLocked(now time.Time) {
	for moved := &a.retention.moved; len(*moved) > 0 && now.Sub((*moved)[0].at) >= a.retention.maxAge; *moved = (*moved)[1:] {
		a.dropOutputLocked((*moved)[0])
	}
	if len(a.retention.ended) == 0 {
		return
	}
	for _, t := range a.retention.expired(now) {
		a.dropOutputLocked(t)
		if a.live[t.id] == nil { // otherwise a higher generation runs here
			a.recorder.forget(t.id, t.generation, false, nil)
		}
	}
}

func (a *Agent) retainLocked(t endedInstance) {
	if dropped, ok := a.retention.add(t); ok {
		a.dropOutputLocked(dropped)
	}
	if len(a.retention.ended) > hardFactor*a.retention.maxRecords {
		a.forgetLocked(t.at)
	}
}

// retainMovedLocked keeps the output of an instance that now runs elsewhere or was given up. If its
// next node is lost, or this node was only unreachable, no other output is left.
func (a *Agent) retainMovedLocked(t endedInstance) {
	r := &a.retention
	if r.moved = append(r.moved, t); len(r.moved) > max(r.maxLogs/10, 1) {
		a.dropOutputLocked(r.moved[0])
		r.moved = r.moved[1:]
	}
}

// dropOutputLocked drops the output of an ended instance, unless a later generation has replaced
// it.
func (a *Agent) dropOutputLocked(t endedInstance) {
	if t.out != nil && a.outputs[t.id] == t.out {
		delete(a.outputs, t.id)
	}
}

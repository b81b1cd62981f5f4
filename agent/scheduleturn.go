package agent

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// runTurn tracks whether a schedule is in a run, from its claim until the record of its end. A move
// or a shutdown delays the next run and looks at the current one in one step. So it finds the gap
// between two runs, however short that is.
type runTurn struct {
	leaving *atomic.Bool // set when the node shuts down

	mu        sync.Mutex
	notBefore time.Time
	ended     chan struct{} // closed at the end of the run; nil between runs
}

// begin reports whether a run may begin. If so, the caller must call end after the run.
func (t *runTurn) begin() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leaving.Load() || time.Now().Before(t.notBefore) {
		return false
	}
	t.ended = make(chan struct{})
	return true
}

func (t *runTurn) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.ended)
	t.ended = nil
}

// delay lets no run begin for some time. It returns a channel that is closed at the end of the
// current run, or nil if there is none.
func (t *runTurn) delay(d time.Duration) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.notBefore = time.Now().Add(d)
	return t.ended
}

// delayRuns carries out the field delay_runs of a query, and reports whether a run is in progress.
func (a *Agent) delayRuns(ctx context.Context, req *pb.NodeAgentServiceQueryInstanceRequest) (inRun bool, _ error) {
	if req.GetDelayRuns() == nil {
		return false, nil
	}
	if err := a.obey(ctx, req.GetFence(), nil); err != nil {
		return false, err
	}
	i := a.find(req.GetInstanceId())
	if i == nil || i.schedule.Load() == nil {
		return false, nil
	}
	return i.schedule.Load().turn.delay(req.GetDelayRuns().AsDuration()) != nil, nil
}

// EndSchedules is the first step of an orderly exit. No scheduled run begins after it. await waits
// for the runs in progress, and takes at most within, which is 0 if there are none.
func (a *Agent) EndSchedules() (within time.Duration, await func()) {
	a.leaving.Store(true)
	a.mu.Lock()
	defer a.mu.Unlock()
	deadlines := map[<-chan struct{}]time.Time{}
	for _, i := range a.live {
		s := i.schedule.Load()
		if s == nil {
			continue
		}
		if ended := s.turn.delay(0); ended != nil {
			limit := fact.RunWithin(i.rec.Load().GetSpec())
			deadlines[ended], within = time.Now().Add(limit), max(within, limit)
		}
	}
	return within, func() {
		for ended, deadline := range deadlines {
			select {
			case <-ended:
			case <-time.After(time.Until(deadline)):
			}
		}
	}
}

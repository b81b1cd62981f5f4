package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// The ingress holds new requests while a process stops, so a long poll must not delay the stop.
// But many programs exit or close their database at SIGTERM, so the signal must wait for ordinary
// requests. No header tells the two apart. What the process does tells more: during a long poll, it
// sleeps, and nothing is about to wake it.

const (
	// exitWithin is how long the requests of a stopping process have to finish.
	exitWithin = 10 * time.Second
	// leaveWithin is what a leaving node needs after its processes have ended.
	leaveWithin = 5 * time.Second
	// answerWithin is how long a busy process has after SIGTERM to answer its last requests.
	answerWithin = 2 * time.Second
	// A process rests if it does so at restingLooks looks in a row. A single look may come just
	// before a message arrives.
	restingLooks, lookEvery = 3, 20 * time.Millisecond
	// shortTimers is how long all timers of a stopping process count. Runtimes have some of their own.
	shortTimers = 400 * time.Millisecond
	// sameTimer is how much the time of one timer may differ between two sleeps.
	sameTimer = 100 * time.Millisecond
)

var (
	errStreamEnds = errors.New("its process stops")
	errUnanswered = rpc.Errorf(rpc.Timeout, "its process has stopped before it finished the response")
)

// terminate lets the ordinary requests finish, sends SIGTERM, and waits for the end of the guest.
func (p *process) terminate() {
	var finishing sync.WaitGroup
	defer finishing.Wait()
	finished := make(chan struct{})
	discarded := p.trial != nil && !errors.Is(context.Cause(p.asked), errClosed) // a step's files must be stored
	if discarded {
		p.kill(errClosed)
	}
	if p.served != nil {
		p.requests.Store(nil)
		p.served.close()
		p.served.endStreams()
		finishing.Go(func() {
			defer close(finished)
			p.handlers.finishRequests(p.served, exitWithin+2*answerWithin)
		})
	}
	if discarded || errors.As(context.Cause(p.asked), new(*selfRestart)) {
		finishing.Wait()
		p.kill(errClosed) // Exec sends no signal
		return
	}
	if p.served != nil {
		d := &drain{began: time.Now(), holdsOthers: p.ctx.Err() == nil}
		p.awaitRest(finished, exitWithin, func(rest live.Rest) bool { return d.isDone(p.served, rest, p.mount.guest.Activity()) })
		if !errors.Is(context.Cause(p.asked), errHangs) { // one of them may hang the next process, too
			p.served.markSignaled()
		}
	}
	signal, number := fact.StopSignalOf(p.rec.Load().GetSpec())
	p.guest.Post(live.Terminate, number)
	signaled := time.Now()
	if p.served != nil {
		p.awaitRest(finished, answerWithin, p.served.areOwed)
		p.served.endUnanswered()
	}
	p.awaitExit(signal, signaled)
}

// awaitExit kills a process that doesn't exit in time. A node that leaves grants more than the
// usual time only while it has that time itself.
func (p *process) awaitExit(signal string, signaled time.Time) {
	within := fact.StopTimeoutOf(p.rec.Load().GetSpec())
	select {
	case <-p.ended:
		return
	case <-time.After(time.Until(signaled.Add(min(within, fact.UsualStop)))):
	}
	why := fmt.Sprintf("the process was killed, because it has not exited within %s after %s", within, signal)
	select {
	case <-p.ended:
		return
	case <-time.After(time.Until(signaled.Add(within))):
	case <-p.handlers.overtime.Done():
		if within > fact.UsualStop {
			why = "the process was killed, because its node is shutting down, and has used up its --drain-timeout"
		}
	}
	p.out.remark("%s", why)
	p.kill(errClosed)
}

// awaitRest waits until the requests have finished, until the way the process rests is enough,
// or until the time is over.
func (p *process) awaitRest(finished <-chan struct{}, within time.Duration, enough func(live.Rest) bool) {
	began, over, tick := time.Now(), time.After(within), time.Tick(lookEvery)
	for looks := 0; looks < restingLooks; {
		select {
		case <-finished:
			return
		case <-over:
			return
		case <-tick:
		}
		if rest, rests := p.guest.Rests(); rests && enough(rest) {
			looks++
			continue
		}
		looks = 0
		p.guest.CloseIdle()
		if time.Since(began) < shortTimers/2 {
			p.guest.Probe() // a Go program then drops its stopped timers
		}
	}
}

// drain decides when only long polls are left of the requests of a stopping process.
type drain struct {
	began time.Time
	// holdsOthers is set if the instance's next run, or its successor, has to wait for this one.
	holdsOthers bool
	lastTimer   time.Time // the last one that a repeatable request may then wait for
}

// isDone reports whether nothing in a resting process is likely to finish one of its requests.
func (d *drain) isDone(r *requests, rest live.Rest, outside capability.Activity) bool {
	if d.lastTimer.IsZero() || time.Since(d.began) < shortTimers {
		d.lastTimer = rest.NextTimer
	}
	if !r.areOwed(rest) {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for x := range r.active {
		if d.mayFinish(x, rest.NextTimer, outside) {
			return false
		}
	}
	return true
}

// mayFinish reports whether a timer or a server may soon continue a request. The node doesn't know
// for which request they are, so it is the more patient, the more a mistake would cost.
func (d *drain) mayFinish(x *exchange, nextTimer time.Time, outside capability.Activity) bool {
	if !x.isSafe() {
		return x.upload != nil || outside.Listens || nextTimer.Before(d.began.Add(exitWithin))
	}
	if outside.AwaitsReply {
		return true
	}
	if d.holdsOthers && x.isRepeatable() && nextTimer.After(d.lastTimer.Add(sameTimer)) {
		return false // a timer that repeats would never end the wait
	}
	return nextTimer.Before(x.started.Add(exitWithin))
}

// areOwed reports whether all requests wait for a resting process, and none for its client or for
// the gate.
func (r *requests) areOwed(rest live.Rest) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return rest.Owed >= len(r.active)
}

// endStreams ends the WebSockets and event streams of a process. They never end by themselves, and
// their clients connect again.
func (r *requests) endStreams() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for x := range r.active {
		if x.webSocket != nil {
			x.webSocket.End(instanceStops)
		}
		if x.webSocket != nil || x.streams.Load() {
			x.cancel(errStreamEnds)
		}
	}
}

// markSignaled marks the requests that are still open at SIGTERM. The next process gets those that
// are repeatable, unless this one answers them.
func (r *requests) markSignaled() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for x := range r.active {
		x.signaled.Store(true)
	}
}

// endUnanswered ends the requests that a process has not finished after SIGTERM. A graceful
// shutdown would wait for them.
func (r *requests) endUnanswered() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for x := range r.active {
		if x.isRepeatable() {
			x.cancel(errUnanswered) // its client's connection is needed for the next process
		} else {
			x.interruptLocked(errUnanswered)
		}
	}
}

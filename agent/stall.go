package agent

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Visitors wait while a process starts. So if there is something to go back to, a start fails as
// soon as it has stalled, long before its time is over. The times below leave a few seconds for the
// start of the old version, which should serve again within 15 seconds. They are counted in looks
// at the process, so that a frozen host blames no guest.

const (
	// idleWithin is how long a server may neither listen nor answer without making progress.
	idleWithin = 8 * time.Second
	// failWithin is how long its check may fail without progress between the requests.
	failWithin = 5 * time.Second
	// After quietAfter, the rest of failWithin passes without requests. They hide the progress of a
	// server whose timer keeps step with them.
	quietAfter = 2 * time.Second
	// stalledExitWithin is how long it then has to exit.
	stalledExitWithin = time.Second
	// startLook is the time between two looks at a starting process.
	startLook = checkEvery / 5
	// A process computes if it gets more than 1/busyShare of a core. A mere timer needs less.
	busyShare = 20
)

// mayGiveUpEarly reports whether a start that has stalled should fail before its time is over.
// Nothing would be gained without an older version or older secrets, and settings that have served
// before are what the cluster goes back to.
func (p *process) mayGiveUpEarly(first bool, secrets *secretsTrial) bool {
	spec := p.rec.Load().GetSpec()
	replaces := first && !p.resumes && len(spec.GetReplaces()) > 0 && !spec.GetHasServed()
	return (replaces || secrets != nil) && !fact.HasStartTimeout(spec)
}

// watchStart asks the process to stop if its start stalls. The caller must call pause between two
// requests for the check path, and stop when the start has ended.
func (p *process) watchStart() (pause checkPause, stop func()) {
	ctx, cancel := context.WithCancel(p.asked)
	var watching sync.WaitGroup
	watching.Go(func() { p.endIfIdle(ctx) })
	var failing time.Duration
	pause = func(status int, failure error) {
		late := isLate(failure)
		if !late { // an answer shows that it doesn't hang
			p.guest.Progress.Add(1)
		}
		excused := late || asksForPatience(status)
		if failing >= failWithin && !excused {
			p.giveUp(fmt.Errorf("GET %s (--http-check) has failed for %s, while the server made no progress: %w",
				p.rec.Load().GetSpec().GetHttpCheck(), failWithin, failure))
		}
		retry.Pause(ctx, startLook) // what the request itself causes is no progress
		works := p.advances(ctx, checkEvery-startLook) || excused
		for failing += checkEvery; !works && failing >= quietAfter && failing < failWithin; failing += checkEvery {
			works = p.advances(ctx, checkEvery)
		}
		if works {
			failing = 0
		}
	}
	return pause, func() {
		cancel()
		watching.Wait()
	}
}

// asksForPatience reports whether a status says that the server, or one behind it, isn't ready yet.
func asksForPatience(status int) bool {
	return status == http.StatusTooEarly || status == http.StatusTooManyRequests ||
		status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout
}

// endIfIdle asks the process to stop when it has made no progress for idleWithin.
func (p *process) endIfIdle(ctx context.Context) {
	for idle := time.Duration(0); idle < idleWithin; {
		if idle += checkEvery; p.advances(ctx, checkEvery) {
			idle = 0
		}
		if ctx.Err() != nil {
			return
		}
	}
	what := "has not listened on a TCP port"
	if wake.Closed(p.guest.Listening()) {
		what = "does not answer a request"
	}
	p.giveUp(fmt.Errorf("the server %s, and has made no progress for %s", what, idleWithin))
}

// giveUp ends a start that has stalled.
func (p *process) giveUp(why error) {
	p.ask(rpc.Errorf(rpc.InvalidRequest, "%v; if the start needs longer, set --start-timeout", why))
	time.AfterFunc(stalledExitWithin, func() { p.kill(errClosed) })
}

// advances reports whether a starting process works during some time, or waits for somebody else.
// Calls count even if they fail, because servers retry until their services are up.
func (p *process) advances(ctx context.Context, d time.Duration) bool {
	cpu, work, rested, waited := p.running.Usage().CPU, p.workDone(), false, false
	for range d / startLook {
		if !retry.Pause(ctx, startLook) {
			return true
		}
		_, rests := p.guest.Rests()
		rested = rested || rests
		waited = waited || p.awaitsSharedFiles() || p.mount.guest.Activity().AwaitsReply || !p.guest.Gate.IsOpen()
	}
	return !rested || waited || p.workDone() != work || p.running.Usage().CPU-cpu > d/busyShare
}

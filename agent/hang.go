package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A process is restarted after it has failed this many checks in a row, within hangsAfter.
const failedChecks, hangsAfter = 3, 30 * time.Second

var errHangs = errors.New("it hangs")

// behavior is what a process has done during some time.
type behavior struct {
	blocked  bool // it has taken no events
	computed bool // and has not only waited for its share or its disk
	worked   bool // it has made calls, used files or needed more memory
	printed  bool
}

// isInLongTask reports whether one task has kept all others waiting, but has made progress.
func (b behavior) isInLongTask() bool { return b.blocked && (b.worked || b.printed) }

// observe returns what the process does during some time. ok is false if it must stop before that.
func (p *process) observe(d time.Duration) (_ behavior, ok bool) {
	cpu, work, lines := p.running.Usage().CPU, p.workDone(), p.out.written()
	p.guest.Probe()
	ok = retry.Pause(p.asked, d)
	inStatement := p.mount.guest.Activity().Statements || p.memory.Activity().Statements
	return behavior{
		blocked:  !p.guest.Responds(),
		computed: p.running.Usage().CPU > cpu,
		worked:   p.workDone() != work || p.awaitsSharedFiles() || inStatement,
		printed:  p.out.written() != lines,
	}, ok
}

// workDone returns a number that grows when the process makes progress.
func (p *process) workDone() uint64 {
	done := p.guest.Progress.Load() + p.running.Usage().PeakMemory
	if v := p.mount.disk.volume; v != nil && len(p.mount.disk.mounted()) == 1 {
		done += uint64(v.Batch())
	}
	return done
}

// awaitsSharedFiles stands in for the progress of the volume, which may be that of other guests.
func (p *process) awaitsSharedFiles() bool {
	return p.guest.AwaitingFiles.Load() > 0 && len(p.mount.disk.mounted()) > 1
}

// longestTask is how long progress excuses a process that doesn't answer. An endless loop may make
// calls, too.
func (p *process) longestTask() time.Duration { return max(p.startTimeout(0), listenWithin) }

// watch ends a server that hangs: one task keeps the others from running, or its check fails.
func (p *process) watch() {
	if p.served == nil {
		return
	}
	within, path := cmp.Or(min(p.served.limit, hangsAfter), hangsAfter), p.rec.Load().GetSpec().GetHttpCheck()
	began, responded := time.Now(), time.Now()
	for spins, fails := 0, 0; ; {
		seen, ok := p.observe(max(within/failedChecks, time.Second))
		switch {
		case !ok:
			return
		case !seen.blocked:
			spins, responded = 0, time.Now()
		case seen.isInLongTask() && time.Since(responded) > p.longestTask():
			p.kill(fmt.Errorf("%w: one task has kept all others waiting for %s; if it needs longer, raise --start-timeout",
				errHangs, p.longestTask()))
		case seen.isInLongTask():
			spins, fails = 0, 0
			p.out.remarkOnce("requests wait, because the program is busy with one long task")
			continue
		case seen.computed:
			if spins++; spins == failedChecks {
				p.kill(fmt.Errorf("%w: a loop without calls has kept all other tasks waiting for %s", errHangs, within))
			}
		}
		if path == "" {
			continue
		}
		suspensions, wasOpen := p.suspensions.Load(), p.guest.Gate.IsOpen()
		status, err := p.handlers.ask(p.asked, p.instance, p.served, http.MethodGet, path)
		switch {
		case !wasOpen || !p.guest.Gate.IsOpen() || p.suspensions.Load() != suspensions: // a suspended process can't answer
		case err == nil && status < 400:
			fails = 0
		case isLate(err) && seen.worked && time.Since(began) < p.longestTask(): // it may wait for a migration's lock
		default:
			if fails++; fails == failedChecks {
				p.ask(fmt.Errorf("%w: GET %s (--http-check) has failed %d times in a row", errHangs, path, fails))
			}
		}
	}
}

// isLate reports whether a request of the node has got no response in time.
func isLate(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || rpc.CodeOf(err) == rpc.Timeout
}

// isMigrating reports whether a process that doesn't answer makes progress.
func (p *process) isMigrating() bool {
	seen, ok := p.observe(2 * time.Second)
	return ok && (seen.worked || seen.isInLongTask())
}

package agent

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

const (
	// finishBeforeRestart is how long requests may go on after Exec. One of them may have called it,
	// and never ends.
	finishBeforeRestart = time.Second
	// A process fails after this many restarts in a row, if each run was shorter than quickRestart,
	// or was that of a server and never listened.
	quickRestarts, quickRestart = 10, time.Second
)

// selfRestart is why a run ends whose program has called Exec for itself.
type selfRestart struct {
	args []string
	env  map[string]string

	neverListened bool // although it has routes
}

func (*selfRestart) Error() string { return "the process restarts itself" }

// restartItself implements [wasm.Process.Restart].
func (p *process) restartItself(args []string, env map[string]string) {
	p.restarting.Do(func() {
		p.ask(&selfRestart{args, env, p.served != nil && !wake.Closed(p.guest.Listening())})
		time.AfterFunc(finishBeforeRestart, func() { p.kill(errClosed) })
	})
}

// apply gives the next run its arguments and variables. r is nil for the first run.
func (r *selfRestart) apply(s *wasm.Spec) {
	if r != nil {
		s.Args, s.Env = r.args, map[string]string{"GOMEMLIMIT": s.Env["GOMEMLIMIT"]}
		maps.Copy(s.Env, r.env)
	}
}

// throughSelfRestarts runs a process until it ends for another reason than Exec. The instance
// stays running meanwhile, so neither its restart policy nor an alert takes notice.
func (i *instance) throughSelfRestarts(ctx context.Context, run func(r *selfRestart, fuel uint64) end, fuel uint64) end {
	e, quick := run(nil, fuel), 0
	for total := e.ran; ; total += e.ran {
		r, restarts := errors.AsType[*selfRestart](e.err)
		if quick++; restarts && e.ran >= quickRestart && !r.neverListened {
			quick = 0
		}
		fuel, some := i.fuelLeft()
		switch e.ran = total; {
		case !restarts:
			return e
		case !some:
			return i.notBegun(wasm.ErrOutOfFuel)
		case quick == quickRestarts:
			e.err = rpc.Errorf(rpc.InvalidRequest, "it has restarted itself with Exec %d times in a row, while it was starting", quick)
		case !retry.Pause(ctx, minBackoff):
			e.err = context.Cause(ctx)
		default:
			i.out.remark("%s", r)
			began := e.began
			e = run(r, fuel)
			e.began = e.began || began
			continue
		}
		e.why = e.err.Error()
		return e
	}
}

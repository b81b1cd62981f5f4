package data

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	sql "github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// earlyProcess is a copy of the process that commits early. Its answers count only after its gate.
type earlyProcess struct {
	sim     *sim
	fence   sql.Fence
	commits *sql.EarlyCommits
	// redoDelay returns how long a redo takes to reach the leader.
	redoDelay func() time.Duration

	killed atomic.Bool
	resent atomic.Int64

	mu  sync.Mutex // guards own
	own moment     // with the last position that it has written
}

func newEarlyProcess(s *sim, fence sql.Fence) *earlyProcess {
	p := &earlyProcess{sim: s, fence: fence, redoDelay: func() time.Duration {
		return []time.Duration{0, 0, rand.N(second), rand.N(40 * second)}[rand.IntN(4)]
	}}
	p.commits = sql.NewEarlyCommits(func(err error) {
		p.killed.Store(true)
		s.note("copy %d of the process is killed: %v", fence.Writer, err)
	}, func(commits int) {
		p.resent.Add(int64(commits))
		s.note("copy %d of the process has sent %d commits again", fence.Writer, commits)
	})
	return p
}

// redo implements [sql.Redo]. Some arrive twice.
func (p *earlyProcess) redo(ctx context.Context, s capability.Statement) error {
	retry.Pause(ctx, p.redoDelay())
	for {
		limits := sql.Limits{Quota: leaderQuota, Patience: guestPatience, Fence: p.fence}
		if _, err := p.sim.runOnLeader(ctx, newCall(), s, limits); err != nil || rand.IntN(4) > 0 {
			return err
		}
	}
}

// pass waits until the early commits so far are stored. p may be nil.
func (p *earlyProcess) pass(ctx context.Context) error {
	if p == nil {
		return nil
	}
	return p.commits.AwaitStored(ctx, p.commits.Unstored(), false)
}

// lives reports whether the process has lost no commit. p may be nil.
func (p *earlyProcess) lives() bool { return p == nil || !p.killed.Load() }

// knowing adds the process's own writes to what is known when its call begins. p may be nil.
func (p *earlyProcess) knowing(now moment) moment {
	if p == nil {
		return now
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.own.era == now.era {
		now.newest = max(now.newest, p.own.newest)
	}
	return now
}

// wrote records the position of a write that has returned. p may be nil.
func (p *earlyProcess) wrote(began moment, position int64) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if began.era > p.own.era || began.era == p.own.era && position > p.own.newest {
		p.own = moment{began.era, position}
	}
}

// tell checks an answer. With early commits, it keeps most checks for later, so that the process
// continues meanwhile.
func (g *guest) tell(ctx context.Context, check func() error) error {
	g.untold = append(g.untold, check)
	if g.early != nil && rand.IntN(5) > 0 {
		return nil
	}
	return g.tellAll(ctx)
}

// tellAll checks the answers so far, unless the gate withholds them.
func (g *guest) tellAll(ctx context.Context) error {
	checks := g.untold
	g.untold = nil
	if withheld := g.early.pass(ctx); withheld != nil {
		checks = nil
	}
	for _, check := range checks {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

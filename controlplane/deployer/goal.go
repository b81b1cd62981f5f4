package deployer

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// Patience is how long a rollout goes on without progress, for example while a node can't be
	// reached.
	Patience = time.Minute
	// The pause before the next look at the instances grows while nothing changes. It is also the
	// delay before a batch is retried.
	shortestPause, longestPause, longestBatchPause = 10 * time.Millisecond, 50 * time.Millisecond, 250 * time.Millisecond
)

// Goal is what a rollout wants for the instances with one name.
type Goal interface {
	// Look sets the next step of the part from the records. It returns a failure if the goal can't be
	// reached.
	Look(*rollout.Part) *pb.StartFailure
	// Send starts and stops instances, and waits for that. ctx ends when the rollout fails.
	Send(context.Context, rollout.Orders) *pb.StartFailure
	// Stalled returns the failure of a goal that has been at a step for too long.
	Stalled(rollout.Step) *pb.StartFailure
}

// part is a goal with its state.
type part struct {
	rollout.Part

	name   string
	goal   Goal
	answer chan *pb.StartFailure // receives the result of the orders while the part is busy
	// overtime is the longest one of its steps. The wait for a process isn't over when it has exited.
	overtime time.Duration
}

// reach starts and stops instances until all goals are reached, or the term ends. It returns the
// failures by goal. It stops at the first one, but an undo goes on with the other goals.
func reach(ctx context.Context, l Leader, goals map[string]Goal, undo bool) map[string]*pb.StartFailure {
	var work sync.WaitGroup
	defer work.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var parts []*part
	for _, name := range slices.Sorted(maps.Keys(goals)) {
		parts = append(parts, &part{name: name, goal: goals[name], answer: make(chan *pb.StartFailure, 1)})
	}
	failures, progress := map[string]*pb.StartFailure{}, &rollout.Progress{Trial: ledger.ProvenAfter}
	failed := func(p *part) bool { return failures[p.name] != nil }
	for l.MayDecide() {
		var states []*rollout.Part
		for _, p := range parts {
			if failure := p.look(); failure != nil {
				failures[p.name] = failure
			} else {
				states = append(states, &p.Part)
			}
		}
		parts = slices.DeleteFunc(parts, failed)
		orders, done := progress.Next(states, time.Now())
		if done || len(failures) > 0 && !undo {
			break
		}
		if p := stalled(l, progress, parts); p != nil {
			failures[p.name] = cmp.Or(p.Last, p.goal.Stalled(p.Step))
			parts = slices.DeleteFunc(parts, failed)
			continue
		}
		idle, longest := progress.Stalled(time.Now()), longestPause
		for n, p := range parts {
			if o := orders[n]; len(o.Starts)+len(o.Stops) > 0 {
				p.Busy = true
				work.Go(func() { p.answer <- p.goal.Send(ctx, o) })
			}
			if p.Batch {
				work.Wait()
				longest = longestBatchPause
			}
		}
		retry.Pause(ctx, min(shortestPause+idle/8, longest))
	}
	return failures
}

func (p *part) look() *pb.StartFailure {
	select {
	case p.Last = <-p.answer:
		p.Busy = false
	default:
	}
	return p.goal.Look(&p.Part)
}

// stalled returns the part that is to blame if there has been no progress for too long, or nil.
func stalled(l Leader, progress *rollout.Progress, parts []*part) *part {
	var jobs, overtime time.Duration
	for _, p := range parts {
		p.overtime = max(p.overtime, p.Step.Overtime)
		overtime = max(overtime, p.overtime)
		if p.Left() > 0 && len(p.Step.Starts)+len(p.Step.Starting) == 0 { // it only waits for old instances to end
			jobs = max(jobs, p.Step.JobsWithin)
		}
	}
	if progress.Stalled(time.Now()) < Patience+max(jobs, overtime) {
		return nil
	}
	var starting []*pb.Instance
	for _, p := range parts {
		starting = append(starting, p.Step.Starting...)
	}
	if l.Preparing(starting) || slices.ContainsFunc(parts, func(p *part) bool { return len(p.Step.Awaited) > 0 }) {
		progress.Advanced(time.Now())
		return nil
	}
	return slices.MaxFunc(parts, func(a, b *part) int { return a.blame() - b.blame() })
}

// blame is highest for the parts that hold up the others.
func (p *part) blame() int {
	switch {
	case p.Left() == 0:
		return 0
	case p.Last != nil || len(p.Step.Starting) > 0:
		return 2
	}
	return 1
}

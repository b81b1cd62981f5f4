package deployer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// script is a leader with one rollout. It notes what the deployer stores, and when.
type script struct {
	goals, undo map[string]Goal // without undo, it is not undone
	undoing     bool
	prepares    time.Duration // how long nodes compile

	term   context.Context
	began  time.Time
	stored []string
}

func (s *script) InProgress() (map[string]Rollout, <-chan struct{}) {
	changed := make(chan struct{})
	time.AfterFunc(time.Second, func() { close(changed) })
	return map[string]Rollout{"only": s}, changed
}

func (s *script) MayDecide() bool               { return s.term.Err() == nil }
func (s *script) Preparing([]*pb.Instance) bool { return time.Since(s.began) < s.prepares }
func (s *script) Begin() bool                   { return s.undoing }

func (s *script) Goals() map[string]Goal {
	if s.undoing {
		return s.undo
	}
	return s.goals
}

func (s *script) Fail(goal string, why *pb.StartFailure) bool {
	s.note(goal + " " + why.GetMessage())
	s.undoing = s.undo != nil
	return s.undoing
}

func (s *script) End(state pb.UpdateState, notUndone map[string]*pb.StartFailure) {
	s.note(fmt.Sprint(state, slices.Sorted(maps.Keys(notUndone))))
}

func (s *script) note(what string) {
	s.stored = append(s.stored, fmt.Sprintf("%s: %s", time.Since(s.began).Truncate(time.Second), what))
}

// oneStart is a goal with one instance, whose start takes some time.
type oneStart struct {
	takes time.Duration
	fails bool
	batch bool
	// overtime is that of the old process. Only the first look sees it.
	overtime time.Duration

	sent bool
}

func (g *oneStart) Look(p *rollout.Part) *pb.StartFailure {
	p.Step, p.Batch = rollout.Step{}, g.batch
	if !g.sent {
		p.Step.Overtime = g.overtime
	}
	if !g.sent || p.Busy {
		p.Step.Starts = []rollout.Start{{ID: "new"}}
	}
	g.sent = true
	return p.Last
}

func (g *oneStart) Send(ctx context.Context, _ rollout.Orders) *pb.StartFailure {
	select {
	case <-time.After(g.takes):
	case <-ctx.Done():
	}
	if g.fails {
		return &pb.StartFailure{Message: "failed"}
	}
	return nil
}

func (*oneStart) Stalled(rollout.Step) *pb.StartFailure { return &pb.StartFailure{Message: "stalled"} }

func TestHowARolloutEnds(t *testing.T) {
	type goals = map[string]Goal
	takes := func(d time.Duration) Goal { return &oneStart{takes: d} }
	fails := func() Goal { return &oneStart{takes: time.Second, fails: true} }
	for name, c := range map[string]struct {
		script script
		want   []string
	}{
		"it waits for the slowest goal": {
			script{goals: goals{"a": takes(time.Second), "b": takes(5 * time.Second)}},
			[]string{"5s: UPDATE_STATE_SUCCEEDED []"},
		},
		"a failure cancels the other goals": {
			script{goals: goals{"a": takes(time.Hour), "b": fails()}, undo: goals{"a": takes(2 * time.Second)}},
			[]string{"1s: b failed", "3s: UPDATE_STATE_FAILED []"},
		},
		"an undo goes on after a failure": {
			script{undoing: true, undo: goals{"a": fails(), "b": takes(5 * time.Second)}},
			[]string{"5s: UPDATE_STATE_FAILED [a]"},
		},
		"the goal that stalls is blamed": {
			script{goals: goals{"a": takes(0), "b": takes(time.Hour)}},
			[]string{"1m0s: b stalled", "1m0s: UPDATE_STATE_FAILED []"},
		},
		"a node that compiles is progress": {
			script{goals: goals{"a": takes(90 * time.Second)}, prepares: 90 * time.Second},
			[]string{"1m30s: UPDATE_STATE_SUCCEEDED []"},
		},
		"a start waits for a process with a long stop timeout": {
			script{goals: goals{"a": &oneStart{takes: 150 * time.Second, overtime: 100 * time.Second}}},
			[]string{"2m30s: UPDATE_STATE_SUCCEEDED []"},
		},
		// An update was once undone because its starts had succeeded after more than a minute.
		"a slow batch doesn't stall": {
			script{goals: goals{"a": &oneStart{takes: 90 * time.Second, batch: true}}},
			[]string{"1m30s: UPDATE_STATE_SUCCEEDED []"},
		},
		"the end of the term stores nothing": {
			script{goals: goals{"a": takes(time.Hour)}, prepares: time.Hour},
			nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				term, end := context.WithTimeout(t.Context(), 3*time.Minute)
				defer end()
				s := &c.script
				s.term, s.began = term, time.Now()
				if Run(term, s); !slices.Equal(s.stored, c.want) {
					t.Errorf("the deployer stored %q, want %q", s.stored, c.want)
				}
			})
		})
	}
}

package raftgroup

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
)

func TestLeadershipGoesOnlyToANodeThatCanKeepIt(t *testing.T) {
	t.Parallel()
	a, s := elect(t)
	b := newNode(t, "b")
	for _, n := range []testNode{a, b} {
		n.join(t, founding(1, a.at, b.at))
	}
	must(t, a.takeStep(t.Context(), s, change{Promote: "b"}))
	a.makeReady(t.Context(), s)
	var fault string
	a.cfg.Unfit = func(string) bool { return fault == "unfit" }
	a.cfg.Cramped = func(string) bool { return fault == "cramped" }
	for _, fault = range []string{"unfit", "cramped"} {
		if err := a.HandOver(t.Context(), "b"); !errors.Is(err, raftcopy.ErrUnfit) || !s.Leads() {
			t.Fatalf("a handover to a node that is %s returns %v", fault, err)
		}
	}
	fault = ""
	must(t, a.HandOver(t.Context(), "b"))
}

func TestLeaveFailsIfNoNodeCanTakeTheVote(t *testing.T) {
	t.Parallel()
	a, _ := elect(t)
	a.timing.Election = 0
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := a.Leave(ctx); err == nil || ctx.Err() != nil {
		t.Errorf("got %v", err)
	}
}

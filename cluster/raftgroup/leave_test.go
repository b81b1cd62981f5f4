package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"strings"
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

func TestLeavingLeaderTakesAnUnfitHeirOnlyAsTheLastResort(t *testing.T) {
	t.Parallel()
	for unfit, want := range map[string]string{"b": "c", "c": "b", "bc": "bc"} {
		a, s := elect(t)
		b, c := newNode(t, "b"), newNode(t, "c")
		for _, n := range []testNode{a, b, c} {
			n.join(t, founding(1, a.at, b.at, c.at))
		}
		for _, id := range []string{"b", "c"} {
			must(t, a.takeStep(t.Context(), s, change{Promote: id}))
		}
		a.makeReady(t.Context(), s)
		eventually(t, func() error {
			if s.Raft.LastIndex() > min(b.Current().Raft.LastIndex(), c.Current().Raft.LastIndex()) {
				return errors.New("an heir is behind")
			}
			return nil
		})
		a.cfg.Unfit = func(id string) bool { return strings.Contains(unfit, id) }
		must(t, a.Resign(t.Context()))
		eventually(t, func() error {
			if leader := s.copy.Leader(); leader == "" || !strings.Contains(want, leader) {
				return fmt.Errorf("with %s unfit, %q leads", unfit, leader)
			}
			return nil
		})
	}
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

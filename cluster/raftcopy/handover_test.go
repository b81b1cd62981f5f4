package raftcopy

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/succession"
)

// withLeader runs a test with a leader and its two followers.
func withLeader(t *testing.T, test func(g *hosts, leader, b, c *host)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		g := startHosts(t, 3)
		defer g.stop()
		leader := g.leader()
		var followers []*host
		for _, h := range g.all {
			if h != leader {
				followers = append(followers, h)
			}
		}
		test(g, leader, followers[0], followers[1])
	})
}

// expect fails unless a host leads some looks later, after so many transfers in all.
func (g *hosts) expect(leader *host, transfers int32) {
	g.t.Helper()
	time.Sleep(20 * succession.LookEvery)
	if got := g.leader(); got != leader || g.transfers.Load() != transfers {
		g.t.Errorf("host %s leads after %d transfers, want host %s after %d", got.id, g.transfers.Load(), leader.id, transfers)
	}
}

func TestSickLeaderHandsOverOnceToAVoterThatIsWell(t *testing.T) {
	withLeader(t, func(g *hosts, leader, b, c *host) {
		g.expect(leader, 0)
		g.evidence.Store(b.id, succession.Voter{Flaw: succession.Unfit})
		g.evidence.Store(leader.id, succession.Voter{Flaw: succession.Unfit})
		g.expect(c, 1)
	})
}

func TestFarLeaderStaysForTheTermInWhichItWasChosen(t *testing.T) {
	withLeader(t, func(g *hosts, leader, b, _ *host) {
		leader.seat.MarkChosen(leader.seat.Raft.CurrentTerm())
		g.evidence.Store(leader.id, succession.Voter{Distance: time.Second})
		g.evidence.Store(b.id, succession.Voter{Distance: time.Millisecond})
		g.expect(leader, 0)
		must(g.t, leader.seat.HandOverTo(g.t.Context(), b.id))
		must(g.t, g.leader().seat.HandOverTo(g.t.Context(), leader.id))
		g.expect(b, 3)
		must(g.t, b.seat.HandOverTo(g.t.Context(), leader.id))
		g.expect(leader, 4) // it has handed over within the hour
	})
}

func TestLeaderMakesWayOnlyInTheTermOfThatPlan(t *testing.T) {
	withLeader(t, func(g *hosts, leader, b, c *host) {
		g.evidence.Store(b.id, succession.Voter{Flaw: succession.Replaced})
		leader.seat.MakeWay(true)
		time.Sleep(succession.LookEvery / 10)
		if leader.seat.Leads() {
			g.t.Error("the leader waits for its next look")
		}
		g.expect(c, 1)
		must(g.t, c.seat.HandOverTo(g.t.Context(), leader.id))
		g.expect(leader, 2)
	})
}

func TestNodeThatHasResignedHandsOverWhenItIsElectedAgain(t *testing.T) {
	withLeader(t, func(g *hosts, leader, b, c *host) {
		g.evidence.Store(c.id, succession.Voter{FaultyLinks: 1})
		b.seat.guard.Resign()
		must(g.t, leader.seat.HandOverTo(g.t.Context(), b.id))
		g.expect(leader, 2)
	})
}

func TestDamagedLeaderHandsOverBeforeItGivesUpItsCopy(t *testing.T) {
	withLeader(t, func(g *hosts, leader, b, c *host) {
		g.evidence.Store(b.id, succession.Voter{Flaw: succession.Unfit})
		leader.seat.Suspect(damage.Errorf("log", "it has no intact entry 1"))
		g.expect(c, 1)
		if len(leader.seat.Unfit()) == 0 {
			g.t.Error("the node keeps its copy")
		}
	})
}

func TestLeaderWhoseHandshakesFailStepsDown(t *testing.T) {
	withLeader(t, func(g *hosts, leader, b, c *host) {
		term := leader.seat.Raft.CurrentTerm()
		g.evidence.Store(b.id, succession.Voter{NoHandshake: true})
		g.expect(leader, 0)
		g.evidence.Store(c.id, succession.Voter{NoHandshake: true})
		time.Sleep(2 * succession.LookEvery)
		if leader.seat.Leads() && leader.seat.Raft.CurrentTerm() == term {
			g.t.Error("it still leads")
		}
	})
}

func TestHeirThatDoesNotAnswerIsPassedOver(t *testing.T) {
	withLeader(t, func(g *hosts, leader, b, c *host) {
		g.evidence.Store(c.id, succession.Voter{Flaw: succession.Cramped})
		must(g.t, b.seat.Stop())
		must(g.t, leader.seat.HandOver(g.t.Context()))
		g.evidence.Clear()
		g.expect(c, 1)
	})
}

// Owners hold up transactions before each transfer.
func TestHandoversAtTheSameTimeMakeOneTransfer(t *testing.T) {
	withLeader(t, func(g *hosts, leader, b, _ *host) {
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() {
				if err := leader.seat.HandOverTo(context.Background(), b.id); err != nil && !errors.Is(err, raft.ErrNotLeader) {
					g.t.Error(err)
				}
			})
		}
		all.Wait()
		g.expect(b, 1)
	})
}

func TestOperatorCannotChooseAVoterWithAFlaw(t *testing.T) {
	withLeader(t, func(g *hosts, leader, b, _ *host) {
		g.evidence.Store(b.id, succession.Voter{Flaw: succession.Cramped})
		if err := leader.seat.HandOverTo(g.t.Context(), b.id); !errors.Is(err, ErrUnfit) {
			g.t.Errorf("got %v", err)
		}
		g.expect(leader, 0)
	})
}

func TestDeposedLeaderTriesNoFurtherHeir(t *testing.T) {
	withLeader(t, func(g *hosts, leader, b, _ *host) {
		leader.seat.BeforeHandOver = func(context.Context) {
			g.transfers.Add(1)
			_ = leader.seat.transferTo(b.id) // stands in for an election
		}
		if leader.seat.HandOver(g.t.Context()) == nil {
			g.t.Error("a node that doesn't lead has handed over")
		}
		g.expect(b, 1)
	})
}

package raftcopy

import (
	"context"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

const slowSync = 100 * time.Millisecond

// withHosts runs a test with a new group, and gives it the leader.
func withHosts(t *testing.T, count int, test func(g *hosts, leader *host)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		g := startHosts(t, count)
		defer g.stop()
		leader := g.leader()
		synctest.Wait()
		test(g, leader)
	})
}

func TestCommitTakesOneSync(t *testing.T) {
	for _, c := range []struct {
		voters            int
		leader, followers time.Duration
	}{{1, slowSync, 0}, {2, slowSync, slowSync}, {3, slowSync, slowSync}, {3, slowSync, 0}, {3, 0, slowSync}} {
		withHosts(t, c.voters, func(g *hosts, leader *host) {
			t := g.t
			for _, h := range g.all {
				h.syncTime.Store(int64(c.followers))
			}
			leader.syncTime.Store(int64(c.leader))
			began := time.Now()
			must(t, leader.seat.Raft.Apply(nil, 0).Error())
			if took := time.Since(began); took != slowSync {
				t.Errorf("%+v: the commit takes %s", c, took)
			}
		})
	}
}

func TestLeaderThatBecomesTheOnlyVoterCommitsOnlyWhatItHasSynced(t *testing.T) {
	withHosts(t, 2, func(g *hosts, leader *host) {
		t := g.t
		leader.syncTime.Store(int64(slowSync))
		written := leader.seat.Raft.Apply(nil, 0)
		synctest.Wait()
		leader.syncTime.Store(0) // the next write could overtake this one
		must(t, leader.seat.Raft.DemoteVoter("1", 0, 0).Error())
		must(t, written.Error())
	})
}

func TestFormerLeaderAnswersTheNextOneOnlyWhenItsQueueIsSynced(t *testing.T) {
	withHosts(t, 3, func(g *hosts, leader *host) {
		t := g.t
		leader.syncTime.Store(int64(time.Minute))
		leader.seat.Raft.Apply(nil, 0)
		synctest.Wait()
		leader.syncTime.Store(0)
		term, index := leader.seat.Raft.CurrentTerm(), leader.seat.Raft.LastIndex()
		leader.seat.transport.Abandon(term)
		g.leader()
		for leader.seat.Raft.CurrentTerm() == term {
			time.Sleep(time.Second)
		}
		if !leader.has(index) {
			t.Error("it is in the next term with an entry that it can lose")
		}
	})
}

func TestSlowDiskOfTheLeaderKeepsFollowersReadyAndAllowsATransfer(t *testing.T) {
	withHosts(t, 2, func(g *hosts, leader *host) {
		t := g.t
		leader.syncTime.Store(int64(4 * time.Second))
		synced := leader.seat.Raft.LastIndex()
		for range 2 {
			leader.seat.Raft.Apply(nil, 0)
			synctest.Wait()
		}
		must(t, g.all[1].seat.Ready(t.Context()))
		if got := leader.seat.guard.Describe(leader.seat).GetLastIndex(); got != synced {
			t.Errorf("the leader reports %d entries, and has synced %d", got, synced)
		}
		time.AfterFunc(5*time.Second, func() { leader.seat.Raft.Apply(nil, 0) })
		must(t, leader.seat.HandOver(t.Context()))
	})
}

// syncing is a leader that has synced another entry after each question.
type syncing struct {
	*raft.Raft

	asked atomic.Uint64
}

func (s *syncing) LastIndex() uint64 { return s.Raft.LastIndex() + s.asked.Add(1) - 1 }

func TestLostLogIsNotRegainedWithoutTheEntryThatTheLeaderWasSyncing(t *testing.T) {
	withHosts(t, 2, func(g *hosts, leader *host) {
		t := g.t
		follower := g.all[1].seat
		before := follower.hasRegainedLog(t.Context())
		leader.seat.Gate.Answer(&syncing{Raft: leader.seat.Raft})
		if after := follower.hasRegainedLog(t.Context()); !before || after {
			t.Errorf("got %t with an idle leader, and %t with one that syncs", before, after)
		}
	})
}

// aheadOnce is a leader that has another entry at the first question.
type aheadOnce struct {
	*raft.Raft

	asked atomic.Bool
}

func (a *aheadOnce) LastIndex() uint64 {
	if a.asked.Swap(true) {
		return a.Raft.LastIndex()
	}
	return a.Raft.LastIndex() + 1
}

func TestLostLogIsRegainedOnlyAfterTwoGoodAnswers(t *testing.T) {
	withHosts(t, 2, func(g *hosts, leader *host) {
		t := g.t
		leader.seat.Gate.Answer(&aheadOnce{Raft: leader.seat.Raft})
		for _, want := range []bool{false, true} {
			if got := g.all[1].seat.hasRegainedLog(t.Context()); got != want {
				t.Errorf("got %t, want %t", got, want)
			}
		}
	})
}

func TestRaftWaitsForAFullQueue(t *testing.T) {
	withHosts(t, 2, func(g *hosts, leader *host) {
		t := g.t
		leader.syncTime.Store(int64(slowSync))
		before := leader.seat.Raft.LastIndex()
		for range mostQueued + 1 {
			leader.seat.Raft.Apply(nil, 0)
			synctest.Wait()
		}
		if last, err := leader.seat.overlapped.LastIndex(); err != nil || last-before != mostQueued {
			t.Errorf("%d entries are queued: %v", last-before, err)
		}
	})
}

func TestLogEndsWithACommandBeforeAndAfterItsSync(t *testing.T) {
	withHosts(t, 2, func(g *hosts, leader *host) {
		t := g.t
		leader.syncTime.Store(int64(slowSync))
		check := func(written raft.Future, want bool) {
			synctest.Wait()
			before := leader.seat.EndsWithCommand()
			must(t, written.Error())
			if after := leader.seat.EndsWithCommand(); before != want || after != want {
				t.Errorf("got %t and %t, want %t", before, after, want)
			}
		}
		check(leader.seat.Raft.Apply(nil, 0), true)
		check(leader.seat.Raft.Barrier(0), false)
	})
}

//test:later
func TestPowerFailuresLoseNoCommittedEntry(t *testing.T) {
	for _, count := range []int{2, 3, 5} {
		withHosts(t, count, func(g *hosts, leader *host) {
			t := g.t
			for round := 0; round < 30 && !t.Failed(); round++ {
				for _, h := range g.all {
					h.syncTime.Store(int64(rand.N(slowSync)))
				}
				var calls sync.WaitGroup
				for range rand.N(30) {
					seat, other := leader.seat, g.all[rand.N(count)].id
					calls.Go(func() { callAtRandom(t.Context(), seat, other) })
					time.Sleep(rand.N(slowSync / 2))
				}
				g.cutPower(func(h *host) bool { return h == leader || rand.N(2) == 0 })
				calls.Wait()
				leader = g.leader()
			}
		})
	}
}

// callAtRandom begins a change. Any result is right, because the power may fail meanwhile.
func callAtRandom(ctx context.Context, s *Seat, other string) {
	switch id, addr := raft.ServerID(other), raft.ServerAddress(other); rand.N(25) {
	case 0, 1:
		_ = s.Snapshot(ctx, rand.Uint64N(3))
	case 2, 3:
		s.Raft.AddVoter(id, addr, 0, 0)
	case 4:
		if id != s.Config.LocalID { // a leader hands over first
			s.Raft.DemoteVoter(id, 0, 0)
		}
	case 5:
		_ = s.HandOver(ctx)
	default:
		s.Raft.Apply(make([]byte, 700), 0)
	}
}

func TestRaftCountsCopiesOnlyInKnownPlaces(t *testing.T) {
	dir, err := exec.CommandContext(t.Context(), "go", "list", "-f", "{{.Dir}}", "github.com/hashicorp/raft").Output()
	must(t, err)
	files, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(dir)), "*.go"))
	must(t, err)
	var got []string
	for _, file := range slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") }) {
		source, err := os.ReadFile(file)
		must(t, err)
		for line := range strings.Lines(string(source)) {
			if strings.Contains(line, ".match(") || strings.Contains(line, "\tupdateLastAppended(") {
				got = append(got, strings.TrimSpace(line))
			}
		}
	}
	want := []string{
		"r.leaderState.commitment.match(r.localID, lastIndex)", // the leader's own copy
		"updateLastAppended(s, &req)",                          // after an answer that was held back
		"s.commitment.match(peer.ID, meta.Index)",              // a snapshot has only committed entries
		"updateLastAppended(s, req)",                           // in the pipeline, which is refused
		"s.commitment.match(s.peer.ID, last.Index)",            // in updateLastAppended
	}
	if !slices.Equal(got, want) {
		t.Errorf("the library has changed, so check the rules in docs/internals/decisions/036-one-sync.md; "+
			"it counts copies here: %q", got)
	}
}

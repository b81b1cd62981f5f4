package raftcopy

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// With syncs of 150 ms on all hosts, each round of an election ended before its votes were stored.
func TestHostsWithSlowDisksElectALeader(t *testing.T) {
	for _, write := range []time.Duration{0, 500 * time.Millisecond, 800 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			g := startHosts(t, 3)
			defer g.stop()
			g.loseLeader(write)
			next := g.leader()
			next.seat.KeepPace()
			if got := next.seat.Raft.ReloadableConfig().ElectionTimeout; (got == time.Second) != (write == 0) {
				t.Errorf("with writes of %s, the timeout is %s", write, got)
			}
		})
	}
}

func TestTimeoutFollowsWhatARoundNeeds(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	type answers = map[raft.ServerID][]time.Duration
	for name, c := range map[string]struct {
		writes        []time.Duration
		answers       answers
		votes, rounds int
		age, want     time.Duration
	}{
		"fast hosts":               {writes: []time.Duration{ms, ms, ms}, answers: answers{"a": {9 * ms}}, votes: 1, want: s},
		"slow disks":               {writes: []time.Duration{300 * ms, 400 * ms, 300 * ms}, want: 2100 * ms},
		"a large write":            {writes: []time.Duration{ms, ms, 3 * s}, want: s},
		"disks that were slow":     {writes: []time.Duration{s, s, s}, age: measuredFor + 1, want: s},
		"a very slow disk":         {writes: []time.Duration{4 * s, 4 * s, 4 * s}, want: 10 * s},
		"a slow voter":             {answers: answers{"a": {ms, 2 * s}}, votes: 1, want: 2 * s},
		"a voter that was slow":    {answers: answers{"a": {2 * s, ms}}, votes: 1, want: s},
		"a slow voter and a spare": {answers: answers{"a": {2 * s}, "b": {ms}}, votes: 1, want: s},
		"a slow voter of five":     {answers: answers{"a": {2 * s}, "b": {ms}}, votes: 2, want: 2 * s},
		"too few answers":          {answers: answers{"a": {2 * s}}, votes: 2, want: s},
		"a round without a winner": {rounds: 1, want: 1500 * ms},
		"many rounds without one":  {rounds: 100, want: 4 * s},
	} {
		synctest.Test(t, func(t *testing.T) {
			var e elections
			for _, took := range c.writes {
				e.wrote(took)
			}
			for id, all := range c.answers {
				for _, took := range all {
					e.answered(id, took)
				}
			}
			for term := range uint64(c.rounds) {
				e.stands(term + 1)
				e.stands(term + 1) // for the second voter
			}
			time.Sleep(c.age)
			if got := e.timeout(Timing{Election: s, DiskHang: 5 * s}, c.votes); got != c.want {
				t.Errorf("%s: the timeout is %s, want %s", name, got, c.want)
			}
		})
	}
}

// One answer that was late during a fault delayed the next failover by seconds.
func TestLeaderEndsTheMemoryOfAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startHosts(t, 3)
		defer g.stop()
		s := g.leader().seat
		s.elections.stands(99)
		s.elections.answered("0", time.Minute)
		s.elections.answered("1", time.Minute)
		s.elections.answered("2", time.Minute)
		s.KeepPace()
		if got := s.Raft.ReloadableConfig().ElectionTimeout; got != time.Second {
			t.Errorf("the timeout is %s", got)
		}
	})
}

// A candidate that was still storing its own vote granted the other's pre-vote, and both stood.
func TestSlowCandidateGetsNoRival(t *testing.T) {
	for range 20 {
		synctest.Test(t, func(t *testing.T) {
			g := startHosts(t, 3)
			defer g.stop()
			term := g.loseLeader(800 * time.Millisecond)
			if rounds := g.leader().seat.Raft.CurrentTerm() - term; rounds > 2 { // the first one measures the disk
				t.Errorf("the election has taken %d rounds", rounds)
			}
		})
	}
}

// loseLeader makes all writes slow, and stops the leader. It returns the leader's term.
func (g *hosts) loseLeader(write time.Duration) uint64 {
	first := g.leader()
	for _, h := range g.all {
		h.syncTime.Store(int64(write))
		h.voteTime.Store(int64(write))
	}
	first.stop()
	g.all = slices.DeleteFunc(g.all, func(h *host) bool { return h == first })
	return first.seat.Raft.CurrentTerm()
}

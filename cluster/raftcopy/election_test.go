package raftcopy

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
)

// With syncs of 1.5 s on one of two remaining hosts, each request for its vote timed out. With
// syncs of 150 ms on all hosts, each round ended before its votes were stored.
func TestMajorityWithSlowDisksElectsALeader(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct{ voters, lost, slow int }{{3, 1, 1}, {3, 1, 2}, {5, 2, 1}, {5, 1, 4}} {
		for _, write := range []time.Duration{300 * ms, 3000 * ms, 11_000 * ms} {
			synctest.Test(t, func(t *testing.T) {
				g := startHosts(t, c.voters)
				defer g.stop()
				g.loseLeader(0)
				for range c.lost - 1 {
					g.lose(g.all[0])
				}
				for _, h := range g.all[:c.slow] {
					h.voteTime.Store(int64(write))
				}
				began := time.Now()
				g.leader()
				// The candidate and the voters store the term. A split vote may need a second round.
				if took := time.Since(began); took > 4*write+6*time.Second {
					t.Errorf("%+v: with writes of %s, the election has taken %s", c, write, took)
				}
			})
		}
	}
}

// The heir of a leader that shut down lost its lease while the third voter stored the new term.
func TestHeirKeepsItsTermBesideASlowVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startHosts(t, 3)
		defer g.stop()
		first := g.leader()
		others := slices.DeleteFunc(slices.Clone(g.all), func(h *host) bool { return h == first })
		heir, slow := others[0], others[1]
		time.Sleep(time.Second) // until all hosts have the entries
		slow.voteTime.Store(int64(3 * time.Second))
		term := first.seat.Raft.CurrentTerm()
		must(t, first.seat.HandOverTo(t.Context(), heir.id))
		time.Sleep(time.Millisecond) // for its vote
		g.lose(first)
		time.Sleep(10 * time.Second)
		if now := heir.seat.Raft.CurrentTerm(); g.leader() != heir || now != term+1 {
			t.Errorf("the term has gone from %d to %d", term, now)
		}
	})
}

// A voter whose disk hangs must not keep a candidate from asking one that returns.
func TestOpenRoundReachesAVoterThatReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startHosts(t, 3)
		defer g.stop()
		absent := g.leader()
		g.lose(absent)
		candidate, hanging := g.all[0], g.all[1]
		hanging.voteTime.Store(int64(time.Minute))
		candidate.bars.Store(&hanging.id)
		for !candidate.seat.round.isOpen() {
			time.Sleep(time.Second)
		}
		// Its empty log keeps it from standing itself.
		back := &host{of: g, id: absent.id, markDir: disktest.WithoutSyncs(t), StableStore: absent.StableStore}
		back.snapshots = absent.snapshots
		back.start(t.TempDir())
		g.all = append(g.all, back)
		time.Sleep(time.Second)
		if !candidate.seat.Leads() {
			t.Error("the candidate still waits for the hanging voter")
		}
	})
}

// The voter that has died never answers, and must not delay the round after a split vote.
func TestRoundEndsWhenAMajorityHasAnswered(t *testing.T) {
	var r round
	request, earlier := new(raft.RequestVoteRequest), new(raft.RequestVoteRequest)
	r.ask(earlier, 2, true)
	r.ask(request, 2, true)
	r.count(earlier, false)
	r.count(request, false)
	r.ask(request, 2, true) // the next voter
	if !r.isOpen() || !r.awaits(request) || r.awaits(earlier) {
		t.Error("one answer of two has ended the round")
	}
	r.count(request, false)
	if r.isOpen() || r.awaits(request) {
		t.Error("the round is still open")
	}
}

// A candidate that was still storing its own vote granted the other's pre-vote, and both stood.
func TestSlowCandidateGetsNoRival(t *testing.T) {
	const elections = 20
	var rounds uint64
	for range elections {
		synctest.Test(t, func(t *testing.T) {
			g := startHosts(t, 3)
			defer g.stop()
			term := g.loseLeader(2400 * time.Millisecond)
			rounds += g.leader().seat.Raft.CurrentTerm() - term
		})
	}
	if rounds > elections+2 { // two may stand in the same millisecond
		t.Errorf("%d elections have taken %d rounds", elections, rounds)
	}
}

func TestNodeVotesOnceInATermAlsoAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startHosts(t, 3)
		defer g.stop()
		g.loseLeader(0)
		g.lose(g.all[1]) // nobody can be elected
		time.Sleep(5 * time.Second)
		term := g.all[0].seat.Raft.CurrentTerm() + 1
		others := slices.DeleteFunc([]string{"0", "1", "2"}, func(id string) bool { return id == g.all[0].id })
		caller := &host{of: g, id: "caller", markDir: disktest.WithoutSyncs(t), StableStore: raft.NewInmemStore()}
		caller.snapshots = raft.NewInmemSnapshotStore()
		caller.start(t.TempDir())
		defer caller.stop()
		want := func(candidate string, term uint64, granted bool) {
			t.Helper()
			header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(candidate), Addr: []byte(candidate)}
			req := &raft.RequestVoteRequest{RPCHeader: header, Term: term, LastLogTerm: term, LeadershipTransfer: true}
			var resp raft.RequestVoteResponse
			must(t, caller.seat.transport.RequestVote(raft.ServerID(g.all[0].id), raft.ServerAddress(g.all[0].id), req, &resp))
			if resp.Granted != granted {
				t.Errorf("the vote for %s in term %d: got %t, want %t", candidate, term, resp.Granted, granted)
			}
		}
		want(others[0], term, true)
		want(others[0], term, true) // the first answer was lost
		want(others[1], term, false)
		g.cutPower(func(*host) bool { return true })
		want(others[1], term, false)
		want(others[1], term+1, true)
		must(t, g.all[0].seat.Stop())
		if stored, err := g.all[0].GetUint64(keyVoteTerm); stored != term+1 {
			t.Errorf("an older version would find a vote in term %d, want %d: %v", stored, term+1, err)
		}
	})
}

func TestTimeOfATransferFollowsTheDisk(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	for name, c := range map[string]struct {
		writes    []time.Duration
		age, want time.Duration
	}{
		"a slow disk":          {writes: []time.Duration{300 * ms, 400 * ms, 300 * ms}, want: 2100 * ms},
		"a large write":        {writes: []time.Duration{ms, ms, 3 * s}, want: s},
		"a disk that was slow": {writes: []time.Duration{s, s, s}, age: measuredFor + 1, want: s},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := startHosts(t, 1)
			defer g.stop()
			seat := g.leader().seat
			for _, took := range c.writes {
				seat.wrote(took)
			}
			time.Sleep(c.age)
			seat.KeepPace()
			if got := seat.Raft.ReloadableConfig().ElectionTimeout; got != c.want {
				t.Errorf("%s: the timeout is %s, want %s", name, got, c.want)
			}
		})
	}
}

// loseLeader makes all writes slow, and stops the leader. It returns the leader's term.
func (g *hosts) loseLeader(write time.Duration) uint64 {
	first := g.leader()
	time.Sleep(time.Second) // until all hosts have its entries
	for _, h := range g.all {
		h.syncTime.Store(int64(write))
		h.voteTime.Store(int64(write))
	}
	g.lose(first)
	return first.seat.Raft.CurrentTerm()
}

func (g *hosts) lose(lost *host) {
	lost.stop()
	g.all = slices.DeleteFunc(g.all, func(h *host) bool { return h == lost })
}

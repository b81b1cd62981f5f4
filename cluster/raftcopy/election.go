package raftcopy

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A candidate stores its term and its vote, and then a voter does the same. If that takes longer
// than the election timeout, each round ends before its votes count, and no leader is ever elected.
// So the timeout follows what a round needs. The timeout for heartbeats stays, and no lease depends
// on the length of a round.

const (
	// writesPerVote is how many writes to its store a node needs for a vote.
	writesPerVote = 3
	// measuredFor is how long the time of a write counts. An idle group has no newer ones.
	measuredFor = 30 * time.Second
	// Each round without a winner makes the next one longer, up to mostGrowth times.
	growth, mostGrowth = 1.5, 4.0
)

type measurement struct {
	took time.Duration
	at   time.Time
}

// current returns the duration, or 0 if it is too old.
func (m measurement) current() time.Duration {
	if time.Since(m.at) > measuredFor {
		return 0
	}
	return m.took
}

// elections holds what a seat knows about the time that an election needs.
type elections struct {
	mu     sync.Mutex                 // guards the fields below
	writes [writesPerVote]measurement // the latest ones
	term   uint64                     // the last one for which this node has asked for votes
	// These count since the node last knew a leader, so a late answer can't slow the next failover.
	rounds  int
	answers map[raft.ServerID]time.Duration
}

func (e *elections) wrote(took time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	copy(e.writes[1:], e.writes[:])
	e.writes[0] = measurement{took, time.Now()}
}

// answered records how long a voter has needed for a vote.
func (e *elections) answered(id raft.ServerID, took time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.answers == nil {
		e.answers = map[raft.ServerID]time.Duration{}
	}
	e.answers[id] = took
}

// stands records that this node asks for votes. Pre-votes don't count, because a node that is cut
// off fails them however long it waits, and must be quick when it returns.
func (e *elections) stands(term uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if term != e.term {
		e.term, e.rounds = term, e.rounds+1
	}
}

func (e *elections) foundLeader() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.rounds, e.answers = 0, nil
}

// timeout returns the least time of the next round, which needs so many votes of other nodes.
func (e *elections) timeout(t Timing, votes int) time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	write := e.writes[0].current()
	for _, m := range e.writes { // one large or late write says nothing about the disk
		write = min(write, m.current())
	}
	answers := slices.Sorted(maps.Values(e.answers))
	answer := writesPerVote * write // the voters' disks are probably like this one
	if votes > 0 && len(answers) >= votes {
		answer = max(answer, answers[votes-1])
	}
	factor := 1.0
	for range e.rounds {
		factor = min(factor*growth, mostGrowth)
	}
	needed := max(t.Election, (writesPerVote+1)*write+answer)
	return max(t.Election, min(time.Duration(float64(needed)*factor), 2*t.DiskHang))
}

// RequestPreVote holds an answer back for a quarter of its time. A voter that answers late has
// probably been storing its own vote, and grants a pre-vote for that term all the same. Its request
// for a vote must arrive first, or this node votes for itself, and neither wins.
func (t holdingTransport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	began := time.Now()
	if err := t.Transport.RequestPreVote(id, target, req, resp); err != nil {
		return err
	}
	select {
	case <-time.After(time.Since(began) / 4):
	case <-t.seat.done:
	}
	return nil
}

// RequestVote counts the round, and measures the answer. Both set the timeout of the next round,
// which may begin before or after that answer.
func (t holdingTransport) RequestVote(
	id raft.ServerID, target raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	s, began := t.seat, time.Now()
	if s.started() == nil {
		return t.Transport.RequestVote(id, target, req, resp)
	}
	s.elections.stands(req.Term)
	s.KeepPace()
	if err := t.Transport.RequestVote(id, target, req, resp); err != nil {
		return err
	}
	s.elections.answered(id, time.Since(began))
	s.KeepPace()
	return nil
}

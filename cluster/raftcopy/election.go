package raftcopy

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// A candidate stores its term, and then each voter does. Raft ends a round after a fixed time and
// forgets its votes, so with a slow disk among the majority, no leader is ever elected. But another
// round is of no use before a majority has answered. So a candidate that has won the pre-votes
// keeps its round open until then, and repeats the requests that fail. The timeout for heartbeats
// stays, and no lease depends on the length of a round.

const (
	// openRoundTimeout ends a round in which no majority answers.
	openRoundTimeout = 2 * time.Minute
	// noticeWithin is the time that Raft's loop gets to notice a new timeout before the next answer.
	// If it takes longer, a slow candidate may need another round.
	noticeWithin = time.Millisecond
)

// round counts the answers to the request that this node has last sent to the other voters.
type round struct {
	mu      sync.Mutex // guards the fields below
	request any        // Raft sends the same one to all voters
	missing int        // answers until a majority has given one
	open    bool       // Raft's timeout must not end the round
}

// ask starts to count for a request, unless it is the current one.
func (r *round) ask(request any, answers int, open bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.request != request {
		r.request, r.missing, r.open = request, answers, open
	}
}

// count records an answer. The one that completes the majority opens or closes the round.
func (r *round) count(request any, open bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.request != request {
		return
	}
	r.missing--
	if r.missing == 0 {
		r.open = open
	}
}

// awaits reports whether a request is the current one, and no majority has answered it.
func (r *round) awaits(request any) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.request == request && r.missing > 0
}

func (r *round) isOpen() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.open
}

// stands reports whether this node is a candidate. The heir of a transfer stays one until its round
// ends, even if another node has won.
func (s *Seat) stands() bool { return s.Raft.State() == raft.Candidate && s.leader() == "" }

// votesNeeded returns how many other voters make a majority with this node.
func (s *Seat) votesNeeded() int { return len(raftlink.Voters(s.Raft)) / 2 }

// RequestPreVote opens the round before Raft learns that it has won the pre-votes, since Raft can't
// change its timer while it stores the term.
//
// It holds an answer back for a quarter of its time. A voter that answers late has probably been
// storing its own term, and grants a pre-vote all the same. Its request for a vote must arrive
// first, or this node votes for itself, and neither wins.
func (t holdingTransport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	s, began := t.seat, time.Now()
	if s.started() == nil {
		return t.Transport.RequestPreVote(id, target, req, resp)
	}
	s.round.ask(req, s.votesNeeded(), false)
	s.KeepPace()
	if err := t.Transport.RequestPreVote(id, target, req, resp); err != nil {
		return err
	}
	if resp.Granted {
		s.round.count(req, true)
		s.KeepPace()
	}
	select {
	case <-time.After(max(time.Since(began)/4, noticeWithin)):
	case <-s.done:
	}
	return nil
}

// RequestVote asks until the voter or a majority has answered. A voter that has stored the term
// after the first request timed out answers the next one at once.
func (t holdingTransport) RequestVote(
	id raft.ServerID, target raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	s := t.seat
	if s.started() == nil {
		return t.Transport.RequestVote(id, target, req, resp)
	}
	s.round.ask(req, s.votesNeeded(), true)
	s.KeepPace()
	again := *req
	again.LeadershipTransfer = false // the leader has offered its place only for the moment
	for err := t.Transport.RequestVote(id, target, req, resp); err != nil; err = t.Transport.RequestVote(id, target, &again, resp) {
		select {
		case <-time.After(s.Timing.Election / 5):
		case <-s.done:
			return err
		}
		if !s.stands() || !s.round.awaits(req) {
			return err
		}
		*resp = raft.RequestVoteResponse{}
	}
	s.round.count(req, false)
	s.KeepPace()
	return nil
}

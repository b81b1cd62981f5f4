package raftlink

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Raft keeps a leader whose heartbeats are answered, even if none of its entries arrive, as on a
// link that drops large packets. Such a leader can't transfer its leadership either, since no other
// voter has its log. So the transport stops its heartbeats, and the other voters elect a leader.

var errStuck = errors.New("this node has given up its leadership, because its entries didn't reach the other voters")

// stuckWatch finds out that a leader can't replicate.
type stuckWatch struct {
	timeout   time.Duration // of a request
	abandoned atomic.Uint64 // a term; see [Transport.Abandon]

	mu       sync.Mutex // guards the fields below
	term     uint64     // the newest one in which this node has led
	waiting  map[raft.ServerID]*unanswered
	gaveUpIn uint64 // a term
	gaveUpAt time.Time
}

// unanswered describes the requests with entries since a follower last answered one.
type unanswered struct {
	failures int
	lastBeat time.Time
	// For how long the follower has answered heartbeats meanwhile. Pauses of either host don't count.
	reachable time.Duration
	stuck     bool
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

// appendWatched sends a request once, unless this node has given up the request's term.
func (t *Transport) appendWatched(
	id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if t.Abandoned(req.Term) {
		return errStuck
	}
	if err := t.mayLead(t.member.NodeID); err != nil {
		return err
	}
	if err := t.stuck.begin(id, req); err != nil {
		return err
	}
	err := t.NetworkTransport.AppendEntries(id, target, req, resp)
	if t.stuck.end(id, req, err == nil) {
		t.giveUp(req.Term, t.stuck.isStuck, 0)
	}
	return err
}

// Abandon stops this node's heartbeats and entries of a term for good. If it leads in that term,
// Raft steps down as soon as it can.
func (t *Transport) Abandon(term uint64) { t.stuck.abandoned.Store(term) }

// Abandoned reports whether this node has abandoned a term.
func (t *Transport) Abandoned(term uint64) bool { return term > 0 && t.stuck.abandoned.Load() == term }

// faultyRest is the least time after which a node steps down again only because of its links. If
// all links are faulty, no other leader is better, and small writes still succeed.
const faultyRest = time.Hour

// StepDownIf makes a leader step down if its links to a majority are known to be faulty. Writes of
// other nodes don't reach such a leader, so it may have no entries that could fail.
func (t *Transport) StepDownIf(faulty func(nodeID string) bool) {
	if r := t.member.running(); r != nil && r.State() == raft.Leader {
		t.giveUp(r.CurrentTerm(), faulty, faultyRest)
	}
}

// giveUp ends a term if the voters that get no entries are enough to elect another leader.
func (t *Transport) giveUp(term uint64, unreached func(nodeID string) bool, rest time.Duration) {
	r := t.member.running()
	if r == nil {
		return
	}
	voters, count := Voters(r), 0
	for _, id := range voters {
		if id != t.member.NodeID && unreached(id) {
			count++
		}
	}
	if count > len(voters)/2 && t.stuck.endTerm(term, rest) && t.member.Stuck != nil {
		t.member.Stuck()
	}
}

func (w *stuckWatch) begin(id raft.ServerID, req *raft.AppendEntriesRequest) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if req.Term > w.term || w.waiting == nil {
		w.term, w.waiting = req.Term, map[raft.ServerID]*unanswered{}
	}
	if w.gaveUpIn > 0 && req.Term == w.gaveUpIn {
		return errStuck
	}
	if req.Term == w.term && len(req.Entries) > 0 && w.waiting[id] == nil {
		w.waiting[id] = &unanswered{lastBeat: time.Now()}
	}
	return nil
}

// end records the result of a request, and reports whether it shows that the follower gets no
// entries. Only failures can show that, so a request on a slow link may take any time.
func (w *stuckWatch) end(id raft.ServerID, req *raft.AppendEntriesRequest, answered bool) (stuck bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch u := w.waiting[id]; {
	case u == nil || req.Term != w.term:
	case isHeartbeat(req):
		if answered {
			u.reachable += min(time.Since(u.lastBeat), w.timeout/10)
		}
		u.lastBeat = time.Now()
	case answered:
		delete(w.waiting, id)
	default:
		u.failures++
		u.stuck = u.failures > 1 && u.reachable > w.timeout*3/2
		return u.stuck
	}
	return false
}

func (w *stuckWatch) isStuck(nodeID string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	u := w.waiting[raft.ServerID(nodeID)]
	return u != nil && u.stuck
}

// endTerm gives up a term, unless another one was given up within rest. It reports whether it did.
func (w *stuckWatch) endTerm(term uint64, rest time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if term != w.term || term == w.gaveUpIn || time.Since(w.gaveUpAt) < rest {
		return false
	}
	w.gaveUpIn, w.gaveUpAt = term, time.Now()
	return true
}

// mayStand returns an error while the other voters should elect one of themselves. This node has
// the longest log, so they would vote for it.
func (w *stuckWatch) mayStand() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.gaveUpAt) < w.timeout {
		return errStuck
	}
	return nil
}

package raftlink

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// After failures, Raft waits up to ten seconds before it sends entries to a follower again, also if
// that follower is back and needed for the quorum. Its heartbeats continue at their usual pace. So
// the transport holds a failed request back until a heartbeat succeeds, and Raft counts no
// failures.

// beatsEnded is how long a request waits for the next heartbeat. If there is none, this node has
// stopped leading, or the follower was removed.
const beatsEnded = 15 * time.Second

// beats passes the results of heartbeats on to requests that wait.
type beats struct {
	mu   sync.Mutex // guards next
	next map[raft.ServerID]*beat
}

// beat is the result of one heartbeat.
type beat struct {
	done     chan struct{} // closed when the fields below are set
	term     uint64
	answered bool
}

func (b *beats) await(id raft.ServerID) *beat {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == nil {
		b.next = map[raft.ServerID]*beat{}
	}
	if b.next[id] == nil {
		b.next[id] = &beat{done: make(chan struct{})}
	}
	return b.next[id]
}

func (b *beats) ended(id raft.ServerID, term uint64, answered bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if next := b.next[id]; next != nil {
		next.term, next.answered = term, answered
		close(next.done)
		delete(b.next, id)
	}
}

// AppendEntries implements [raft.Transport].
func (t *Transport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	send := func() error {
		*resp = raft.AppendEntriesResponse{}
		if err := t.appendWatched(id, target, req, resp); err != nil {
			return err
		}
		return answeredBy(id, resp.RPCHeader)
	}
	err := send()
	if isHeartbeat(req) {
		t.beats.ended(id, req.Term, err == nil)
		return err
	}
	// The first repetition may take another broken connection from the pool.
	for tries := 0; err != nil && tries < pooled && t.returns(id, req.Term); tries++ {
		err = send()
	}
	return err
}

// pooled is the most connections that a transport keeps to one peer.
const pooled = 3

// Tailored is a snapshot that can leave out what its receiver has.
type Tailored interface {
	// Tailor is called before the first read, and may change the size.
	Tailor(ctx context.Context, nodeID string, size *int64) error
}

// InstallSnapshot implements [raft.Transport].
func (t *Transport) InstallSnapshot(
	id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	if snapshot, ok := data.(Tailored); ok {
		if err := snapshot.Tailor(context.Background(), string(id), &req.Size); err != nil { // closing the gate ends its calls
			return err
		}
	}
	if err := t.NetworkTransport.InstallSnapshot(id, target, req, resp, data); err != nil {
		return err
	}
	return answeredBy(id, resp.RPCHeader)
}

// returns waits until a follower answers a heartbeat of a term, and reports whether it did.
func (t *Transport) returns(id raft.ServerID, term uint64) bool {
	for {
		next := t.beats.await(id)
		select {
		case <-next.done:
			if next.answered || next.term != term {
				return next.term == term
			}
		case <-time.After(beatsEnded):
			return false
		case <-t.member.Done:
			return false
		case <-t.done:
			return false
		}
	}
}

package raftcopy

import (
	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// holdingTransport tells a leader that a follower has entries only when it may commit them: the
// leader's own disk must have them, and its [Promiser] must agree.
type holdingTransport struct {
	*raftlink.Transport

	seat *Seat
}

// AppendEntries holds the follower's answer back. Heartbeats pass, so the leader stays.
func (t holdingTransport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if err := t.Transport.AppendEntries(id, target, req, resp); err != nil || !resp.Success || len(req.Entries) == 0 {
		return err
	}
	last := req.Entries[len(req.Entries)-1].Index
	if err := t.seat.overlapped.await(last); err != nil {
		return err
	}
	if p, ok := t.seat.State.(Promiser); ok && !p.BeforeCommit(t.seat.done, last) {
		return raft.ErrRaftShutdown
	}
	return nil
}

// AppendEntriesPipeline refuses, because the answers of a pipeline wouldn't wait.
func (holdingTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}
